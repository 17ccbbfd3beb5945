/** Records syncs instead of running them: `datasync` for a file, and `sync` for a folder. */
import { type FileHandle, open } from 'node:fs/promises'
import { onTestFinished, vi } from 'vitest'

export async function watchFiles() {
  const any = await open(new URL(import.meta.url))
  await any.close()
  const files: FileHandle = Object.getPrototypeOf(any)
  const steps: string[] = []
  const synced: FileHandle[] = []
  for (const step of ['sync', 'datasync'] as const)
    vi.spyOn(files, step).mockImplementation(async function (this: FileHandle) {
      steps.push(step)
      synced.push(this)
    })
  onTestFinished(() => void vi.restoreAllMocks())
  return { files, steps, synced }
}

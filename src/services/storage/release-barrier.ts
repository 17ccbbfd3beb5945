/**
 * Keeps releases before 0.4.0 from opening a store. They have no format version, but they read every entry that
 * is named like a log, and refuse to start if that fails. So the barrier is a folder with such a name. LevelDB
 * ignores it, because its number exceeds 64 bits.
 */
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { makeFolder, syncFolder, writeDurably } from './durable-file.js'

export const BARRIER = `${'9'.repeat(24)}.log`

const NOTE = `This store has saved changes that skein cannot read before 0.4.0, and this folder keeps such a release from starting.
Do not delete it. To roll back, run "skein compact <dataDir>" with 0.4.0 or later.
`

export async function setBarrier(store: string, isBarred: boolean): Promise<void> {
  const path = join(store, BARRIER)
  if (!isBarred) return rm(path, { recursive: true, force: true })
  await makeFolder(path)
  // Some backup tools skip an empty folder.
  await writeDurably(join(path, 'README'), [Buffer.from(NOTE)])
  await syncFolder(store)
}

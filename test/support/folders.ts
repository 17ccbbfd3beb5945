/** Temporary folders that remove themselves. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { onTestFinished } from 'vitest'

const create = () => mkdtempSync(join(tmpdir(), 'skein-test-'))
const remove = (folder: string) => rmSync(folder, { recursive: true, force: true, maxRetries: 3 })

const ofFile: string[] = []

/** Call it in a test or in `beforeEach`. The folder is removed after the test's `afterEach` hooks. */
export function folderForTest(): string {
  const folder = create()
  onTestFinished(() => remove(folder))
  return folder
}

/** Call it anywhere. The folder is removed after the `afterAll` hooks of the running test file. */
export function folderForFile(): string {
  const folder = create()
  ofFile.push(folder)
  return folder
}

/** False once the file that created the folder has ended. */
export const isFolderOfFile = (folder: string) => ofFile.includes(folder)

export function removeFoldersOfFile(): void {
  for (const folder of ofFile.splice(0)) remove(folder)
}

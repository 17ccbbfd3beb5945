/** Temporary folders that remove themselves. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, onTestFinished } from 'vitest'

function folderUntil(hook: (cleanUp: () => void) => void): string {
  const folder = mkdtempSync(join(tmpdir(), 'skein-test-'))
  hook(() => rmSync(folder, { recursive: true, force: true }))
  return folder
}

/** Call it in a test or in `beforeEach`. The folder is removed after the test's `afterEach` hooks. */
export const folderForTest = () => folderUntil(onTestFinished)

/** Call it at the top of a file or a `describe` block, before the hooks that use the folder. */
export const folderForSuite = () => folderUntil(afterAll)

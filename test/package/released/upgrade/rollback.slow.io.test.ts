/** A release must refuse the folder of a crashed node, and read all of it after `skein compact`. */
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { ROOT } from '../../../repo/source/tree.js'
import { folderForTest } from '../../../support/folders.js'
import { reservePorts } from '../../../support/ports.js'
import { buildRelease, hasCommit } from './build-release.js'

const node = (...args: string[]) => promisify(execFile)(process.execPath, args)

/** Saves three increments, prints the count, and exits without closing. */
const PROGRAM = `
const [library, dataDir, listen] = process.argv.slice(1)
const { joinCluster } = await import(library)
const cluster = await joinCluster({ name: 'rollback', nodeId: 'a', listen, dataDir, transport: 'net' })
const factory = (_id, context, [count] = [0]) => ({
  handle: async () => (count++, await context.save(), Uint8Array.of(count)),
  snapshot: () => Uint8Array.of(count),
})
const entity = cluster.sharded('counters', { shards: 1, remember: true, factory }).entity('one')
for (let i = 0; i < 3; i++) console.log(String(...(await entity.request('', { timeoutMs: 60_000 }))))
process.exit()`

test('0.3.0 refuses saved changes until they are compacted', { timeout: 300_000 }, async ({ skip }) => {
  skip(!hasCommit('d4e5976'), 'the git history lacks d4e5976: run "git fetch --unshallow"')
  const [released, folder, [port]] = [buildRelease('d4e5976'), folderForTest(), await reservePorts(1)]
  const run = (library: string) =>
    node('--input-type=module', '-e', PROGRAM, library, folder, `127.0.0.1:${port}`)
  await run(join(ROOT, 'dist/entries/index.js'))
  await expect(run(released)).rejects.toThrow('cannot be opened; nothing was changed: EISDIR')
  expect((await node(join(ROOT, 'dist/cli/main.js'), 'compact', folder)).stdout).toMatch('Compacted')
  expect((await run(released)).stdout).toBe('4\n5\n6\n')
})

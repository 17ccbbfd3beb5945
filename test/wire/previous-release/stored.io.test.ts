/** What 0.9.0 reads from the `dataDir` of this release. */
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { joinCluster, keepMajority } from '../../../src/node/index.js'

test('the file `authority` has both layers', async () => {
  const dataDir = await mkdtemp(join(tmpdir(), 'skein-'))
  onTestFinished(() => rm(dataDir, { recursive: true }))
  const node = await joinCluster({
    name: 'signs',
    listen: '127.0.0.1:0',
    downing: keepMajority(),
    dataDir,
  })
  try {
    await node.withLock('first', () => {})
  } finally {
    await node.shutdown()
  }
  expect(await readFile(join(dataDir, 'authority'), 'latin1')).toMatch(/"record":\{.*"full":\{/)
})

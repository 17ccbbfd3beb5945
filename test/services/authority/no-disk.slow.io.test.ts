/** D4: beyond loopback, exclusive work needs a memory. Each node is alone, so it dials no address. */
import { expect, test } from 'vitest'
import { type JoinOptions, joinCluster } from '../../../src/node/index.js'
import { folderForFile } from '../../support/folders.js'

const logger = { debug() {}, info() {}, warn() {}, error() {} }
const join = (options: Partial<JoinOptions>) =>
  joinCluster({
    name: 'memory',
    listen: '127.0.0.1:0',
    advertise: '192.0.2.1:7355',
    secret: false,
    logger,
    ...options,
  })

test.concurrent('a seed without one refuses locks and units, and names both remedies', async () => {
  await using node = await join({})
  const start = () => expect.unreachable()
  const job = node.singleton('job', start)
  const refusal = { code: 'ERR_SKEIN_INVALID_OPTION', message: expect.stringMatching(/`dataDir`.*`arbiter`/) }
  const calls = () => [job.request(''), node.shardedProxy('carts'), node.lock('stock')]
  // The first calls already wait when the refusal begins.
  expect(node.explain().authority?.wait?.cause).toBeUndefined()
  for (const _ of ['waiting', 'later'])
    await Promise.all(calls().map((call) => expect(call).rejects.toMatchObject(refusal)))
  expect(node.explain().authority?.wait).toMatchObject({ reason: 'seeds', cause: 'noDisk' })
})

test.concurrent.each<[string, () => Partial<JoinOptions>]>([
  ['a dataDir', () => ({ dataDir: folderForFile() })],
  ['dataDir: false', () => ({ dataDir: false })],
  ['a loopback address', () => ({ advertise: undefined })],
])('a seed with %s grants a lock', async (_, options) => {
  await using node = await join(options())
  expect(await node.withLock('stock', () => 'held')).toBe('held')
})

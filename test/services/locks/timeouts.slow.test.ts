import { expect, test } from 'vitest'
import { silent } from '../../../src/transport/network-options.js'
import { codeOf, errorOf } from '../../support/errors.js'
import { testCluster } from '../../support/test-cluster.js'

const SOON = { timeoutMs: 1000 }
const SMALL_MESSAGES = { messaging: { messageBytesMax: 65_536 } }
const LONG_NAMES = Array.from({ length: 140 }, (_, index) => `${index}`.padEnd(500, '.'))

test('a burst that no report can carry fails its latest callers at once, and grants the others', async () => {
  await using run = await testCluster({ nodes: 2, ...SMALL_MESSAGES })
  const outcomes = Promise.all(LONG_NAMES.map((name) => codeOf(run.nodes[1].lock(name))))
  const codes = await run.advanceUntil(outcomes, SOON)
  const granted = codes.indexOf('ERR_SKEIN_BUSY')
  expect(granted).toBeGreaterThan(120)
  expect(codes).toEqual(codes.map((_, index) => (index < granted ? 'resolved' : 'ERR_SKEIN_BUSY')))
})

test('a node whose held locks exceed a report says so, and continues after releases', async () => {
  const warnings: string[] = []
  const logger = { ...silent, warn: (_: unknown, text?: string) => void warnings.push(`${text}`) }
  await using run = await testCluster({ nodes: 2, logger, ...SMALL_MESSAGES })
  const [a, b] = run.nodes
  const locks = []
  for (const name of LONG_NAMES) locks.push(await run.advanceUntil(b.lock(name)))
  await run.advanceUntil(a.shutdown())
  const next = b.lock('next')
  const error = await run.advanceUntil(errorOf(b.lock('job', SOON)))
  expect(error).toMatchObject({
    code: 'ERR_SKEIN_TIMEOUT',
    message: expect.stringContaining('messageBytesMax'),
  })
  expect(warnings.filter((text) => text.includes('messageBytesMax'))).toHaveLength(1)
  for (const lock of locks) void lock.release()
  await run.advanceUntil(next, SOON)
})

test('a timeout tells a node to release the lock that it holds itself', async () => {
  await using run = await testCluster({ nodes: 2 })
  const [a, b] = run.nodes
  await run.advanceUntil(a.lock('job'))
  expect((await run.advanceUntil(errorOf(a.lock('job', SOON)))).message).toMatch(
    /held by this node.*release it/,
  )
  expect((await run.advanceUntil(errorOf(b.lock('job', SOON)))).message).toContain('held by node-0')
})

test('a timeout names the table that has not answered', async () => {
  await using run = await testCluster({ nodes: 3 })
  const [a, , c] = run.nodes
  await run.advanceUntil(c.lock('first'))
  run.network.blockLoop(a.self.address)
  const error = await run.advanceUntil(errorOf(c.lock('job', SOON)))
  run.network.unblockLoop(a.self.address)
  expect(error.message).toContain('the lock table on node-0 has not answered')
})

test('a timeout names the disks that cannot store the fencing tokens', async () => {
  await using run = await testCluster({ nodes: 3, dataDir: 'data' })
  const [a, b, c] = run.nodes
  a.singleton('poller', () => {})
  await run.advance(2000)
  for (const node of [b, c]) run.failDisk(node, 'full')
  const [own, other] = await run.advanceUntil(
    Promise.all([a, c].map((node) => errorOf(node.lock('job', SOON)))),
  )
  expect(own?.message).toContain('on node-0 waits for a quorum of voters to store its fencing tokens')
  expect(other?.message).toContain('the lock table on node-0 has not decided')
})

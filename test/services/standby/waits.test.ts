/** Each node can tell which units and locks wait, for what and for how long. All times are virtual. */
import { afterEach, expect, test, vi } from 'vitest'
import { Services } from '../../../src/services/assembly/services.js'
import { testCluster } from '../../../src/subpaths/testing.js'

afterEach(() => void vi.restoreAllMocks())

/** The oldest member runs the singleton `job`, and holds the lock `held`. */
async function atWork() {
  const load = vi.spyOn(Services.prototype, 'load')
  const cluster = await testCluster(5)
  for (const node of cluster.nodes) node.singleton('job', () => {})
  await cluster.advanceUntil(cluster.nodes[0].lock('held'))
  await cluster.advance(2000)
  const waitsOn = (index: number) => (load.mock.contexts[index] as Services).workWaits().waits
  return { cluster, waitsOn, [Symbol.asyncDispose]: () => cluster.close() }
}

test('the work of a crashed member waits for that member, until it has moved', async () => {
  await using run = await atWork()
  const { cluster, waitsOn } = run
  expect([0, 1, 2].flatMap(waitsOn)).toEqual([])
  cluster.crash(cluster.nodes[0])
  await cluster.advance(3000)
  const locks = [1, 2].map(() => cluster.nodes[2].lock('held').then((lock) => lock.release()))
  await cluster.advance(5000)
  expect(waitsOn(2)).toEqual([
    {
      kind: 'unit',
      name: 'job',
      count: 1,
      reason: 'owner',
      nodes: ['node-0'],
      forMs: expect.closeTo(7800, -3),
    },
    { kind: 'lock', name: 'held', count: 2, reason: 'holder', nodes: ['node-0'], forMs: 5000 },
  ])
  await cluster.advanceUntil(Promise.all(locks))
  await cluster.advance(2000)
  expect([1, 2].flatMap(waitsOn)).toEqual([])
})

test('a coordinator without a copy names the members whose reports are missing', async () => {
  await using run = await atWork()
  const { cluster, waitsOn } = run
  const [a, b, c, d] = cluster.nodes
  cluster.cut([a, b])
  for (const node of [c, d]) node.lock('free').catch(() => {})
  await cluster.advance(10_000)
  const lockWaitOn = (index: number) => waitsOn(index).find(({ kind }) => kind === 'lock')
  expect(lockWaitOn(2)).toMatchObject({ reason: 'reports', nodes: ['node-0', 'node-1'], forMs: 10_000 })
  expect(lockWaitOn(3)).toMatchObject({ reason: 'coordinator', nodes: ['node-2'] })
})

test('a node that is cut off waits for a lease', async () => {
  await using run = await atWork()
  const { cluster, waitsOn } = run
  const expired = new Promise((resolve) => cluster.nodes[0].on('leaseExpired', resolve))
  cluster.cut(cluster.nodes[0])
  await cluster.advanceUntil(expired)
  await cluster.advance(500)
  expect(waitsOn(0)).toMatchObject([{ name: 'job', reason: 'lease', forMs: expect.closeTo(500, -2) }])
})

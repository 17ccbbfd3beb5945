/** H1: the shards of a node stop in turns. */
import { expect, test } from 'vitest'
import type { Cluster, Sharded } from '../../../src/node/index.js'
import { testCluster } from '../../support/test-cluster.js'

interface Program {
  readonly nodes?: number
  readonly shards?: number
  /** The duration of the first node's `stop` hooks. */
  readonly stopMs?: number
}

/** Each shard has a running entity. The message `hang` never gets its response. */
async function shop({ nodes = 2, shards = 40, stopMs = 0 }: Program = {}) {
  const handles = new Map<Cluster, Sharded>()
  const closed = new Set<string>()
  const seen = { closedMax: 0, stops: [] as number[] }
  const test = await testCluster({
    nodes,
    latency: { minMs: 1, maxMs: 2 },
    setup(node, test) {
      const isFirst = handles.size === 0
      node.on('unitStarted', ({ unit }) => closed.delete(unit))
      node.on('unitStopped', ({ unit }) => {
        seen.closedMax = Math.max(seen.closedMax, closed.add(unit).size)
        seen.stops.push(test.nowMs)
      })
      const factory = () => ({
        handle: (bytes: Uint8Array) => (bytes.length > 0 ? new Promise<never>(() => {}) : node.self.nodeId),
        stop: () => (isFirst && stopMs > 0 ? test.sleep(stopMs) : undefined),
      })
      handles.set(node, node.sharded('carts', { shards, factory }))
    },
  })
  await test.advance(3000)
  const [first] = test.nodes as readonly Cluster[] as [Cluster]
  const carts = handles.get(test.nodes.at(-1)!)!
  const ids = Array.from({ length: 5 * shards }, (_, at) => `cart-${at}`)
  const owners = await test.advanceUntil(Promise.all(ids.map((id) => carts.entity(id).request(''))))
  const onFirst = ids.filter((_, at) => `${Buffer.from(owners[at]!)}` === first.self.nodeId)
  Object.assign(seen, { closedMax: 0, stops: [] })
  return { test, first, carts, onFirst, seen, handles, [Symbol.asyncDispose]: () => test.close() }
}

test.each([
  [20, 2],
  [80, 4],
])(
  'a leaver with half of %d shards closes %d at a time, and serves the others',
  async (shards, closedMax) => {
    await using all = await shop({ shards })
    const { test, first, carts, onFirst, seen } = all
    const left = first.shutdown()
    await test.advanceUntil(() => seen.stops.length > 0)
    const owners = await test.advanceUntil(Promise.all(onFirst.map((id) => carts.entity(id).request(''))))
    expect(new Set(owners.map((owner) => `${Buffer.from(owner)}`)).size).toBe(2)
    expect(await test.advanceUntil(left)).toMatchObject({ reason: 'left' })
    expect([seen.closedMax, seen.stops.length]).toEqual([closedMax, shards / 2])
  },
)

test('a join closes two shards at a time', async () => {
  await using all = await shop({ nodes: 1, shards: 64 })
  const joiner = await all.test.add()
  await all.test.advanceUntil(() => all.handles.get(joiner)!.shardsHere === 32, { timeoutMs: 2000 })
  expect(all.seen.closedMax).toBe(2)
})

test('a shard with a hung handler does not delay the others', async () => {
  await using all = await shop()
  const { test, first, carts, onFirst, seen } = all
  carts.entity(onFirst[0]!).send('hang')
  await test.advance(10)
  void first.shutdown()
  await test.advanceUntil(() => seen.stops.length === 19, { timeoutMs: 500 })
})

test.each([
  { stopMs: 200, timeoutMs: 1000 },
  { stopMs: 3000, timeoutMs: 6000 },
  { stopMs: 12_000, timeoutMs: 20_000 },
])('stop hooks of $stopMs ms fit into a shutdown of $timeoutMs ms', async ({ stopMs, timeoutMs }) => {
  await using all = await shop({ stopMs })
  const { test, first, seen } = all
  const sinceMs = test.nowMs
  expect(await test.advanceUntil(first.shutdown({ timeoutMs }))).toMatchObject({ reason: 'left' })
  expect(seen.stops).toHaveLength(20)
  expect(seen.stops.at(-1)! - sinceMs).toBeLessThan(Math.min(stopMs + 1000, 0.7 * timeoutMs))
})

test.each([1, 3])('%d nodes that all shut down wait for no turn', async (nodes) => {
  await using all = await shop({ nodes })
  const sinceMs = all.test.nowMs
  await all.test.advanceUntil(Promise.all(all.test.nodes.map((node) => node.shutdown())))
  expect(all.seen.stops.at(-1)! - sinceMs).toBeLessThan(200)
})

test('a leaver stops waiting when its successor leaves too', async () => {
  await using all = await shop({ shards: 160 })
  const { test, first, seen } = all
  const leaver = test.nodes[1]!
  // Meanwhile, the coordinator revokes some shards.
  leaver.beforeExit(() => test.sleep(100))
  void leaver.shutdown()
  await test.advanceUntil(() => seen.stops.length > 0)
  void first.shutdown()
  await test.advanceUntil(() => seen.stops.length >= 160, { timeoutMs: 500 })
})

test('shards wait at most 5 s for a successor that starts none', async () => {
  await using all = await shop()
  const { test, first, seen } = all
  test.pause(test.nodes[1]!)
  void all.handles.get(first)!.close()
  await test.advanceUntil(() => seen.stops.length === 20, { timeoutMs: 5100 })
  test.resume(test.nodes[1]!)
})

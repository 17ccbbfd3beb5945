/** Alarms, `context.now()` and cron follow the majority of the wall clocks. */
import { expect, test } from 'vitest'
import { type Cluster, dispatch, message, on } from '../../../src/node/index.js'
import { setClockError } from '../../../src/node/test-cluster/test-process.js'
import { cronCoordinator } from '../../../src/services/locks/index.js'
import { START_DATE_MS, testCluster } from '../../support/test-cluster.js'

const HOUR_MS = 3_600_000
const IDS = Array.from({ length: 16 }, (_, index) => `order-${index}`)
const place = message<void, void>('place')
const now = message<void, number>('now')

/** `errors`: how far each node's clock is ahead when it starts. Each order expires after half an hour. */
async function shop(errors: readonly number[], hosts: readonly string[] = []) {
  const orders = new Map<Cluster, ReturnType<Cluster['sharded']>>()
  const [expired, warnings] = [[] as string[], [] as string[]]
  const warn = (_: unknown, text = '') => void (text.includes('wall clock') && warnings.push(text))
  const optionsOf = (aheadMs: number, host?: string) => ({
    host,
    logger: { debug() {}, info() {}, warn, error: warn },
    setup(node: Cluster) {
      setClockError(node, aheadMs)
      const type = node.sharded('orders', {
        shards: 8,
        state: {},
        alarm: (_, { id }) => void expired.push(id),
        handle: dispatch(
          on(place, (_, __, context) => context.setAlarm({ afterMs: HOUR_MS / 2 })),
          on(now, (_, __, context) => context.now() - START_DATE_MS - cluster.nowMs),
        ),
      })
      orders.set(node, type)
    },
  })
  const cluster = await testCluster(errors.length, (index) => optionsOf(errors[index]!, hosts[index]))
  const entities = () => IDS.map((id) => orders.get(cluster.nodes[0]!)!.entity(id))
  await cluster.advanceUntil(Promise.all(entities().map((order) => order.request(place))))
  return Object.assign(cluster, {
    expired,
    warnings,
    join: (aheadMs: number) => cluster.add(optionsOf(aheadMs)),
    /** The distinct errors of `context.now()`, in whole seconds. */
    async errors() {
      const all = await cluster.advanceUntil(Promise.all(entities().map((order) => order.request(now))))
      return [...new Set(all.map((ms) => Math.trunc(ms / 1000) + 0))]
    },
    /** The nodes that the first one reports. */
    reported: () => cluster.nodes[0]!.explain().wrongClocks?.map(({ nodeId }) => nodeId) ?? [],
  })
}

test.each([
  [1, HOUR_MS],
  [2, HOUR_MS],
  [2, -HOUR_MS],
])('a node that joins %i others with an error of %i ms follows them, and is reported', async (count, ms) => {
  await using cluster = await shop(Array(count).fill(0))
  await cluster.join(ms)
  await cluster.advance(12_000)
  expect(await cluster.errors()).toEqual([0])
  expect(cluster.reported()).toEqual([`node-${count}`])
  expect(cluster.warnings[0]).toMatch(ms > 0 ? /60 min ahead of/ : /(59|60) min behind/)
  expect(cluster.expired).toEqual([])
  await cluster.advanceDate(HOUR_MS / 2)
  expect(cluster.expired).toHaveLength(IDS.length)
})

test.each([
  [2, [0]],
  [3, [0]],
  [4, [0, 1]],
])('of %i clocks, a step of %j changes no date, and is reported until it is undone', async (count, wrong) => {
  await using cluster = await shop(Array(count).fill(0))
  for (const index of wrong) setClockError(cluster.nodes[index]!, HOUR_MS)
  expect(await cluster.errors()).toEqual([0])
  await cluster.advance(8000)
  expect(await cluster.errors()).toEqual([0])
  expect(cluster.reported()).toEqual(wrong.map((index) => `node-${index}`))
  for (const index of wrong) setClockError(cluster.nodes[index]!, 0)
  await cluster.advance(8000)
  expect([cluster.reported(), cluster.expired]).toEqual([[], []])
})

test.each([1, 3])('if all of %i clocks step, the date follows, and due alarms fire', async (count) => {
  await using cluster = await shop(Array(count).fill(0))
  for (const node of cluster.nodes) setClockError(node, HOUR_MS)
  await cluster.advance(6000)
  expect(cluster.expired).toHaveLength(IDS.length)
  expect([await cluster.errors(), cluster.warnings]).toEqual([[3600], []])
})

test('later members outvote a founder, and the members of one machine have one vote', async () => {
  await using cluster = await shop([HOUR_MS, HOUR_MS, HOUR_MS, 0, 0], ['a', 'a', 'a', 'b', 'c'])
  await cluster.advance(15_000)
  expect(await cluster.errors()).toEqual([0])
  expect(cluster.reported().sort()).toEqual(['node-0', 'node-1', 'node-2'])
})

test('answers that are seconds late neither move the date nor blame a clock', async () => {
  await using cluster = await shop([0, 0, 0])
  const [asker, ...others] = cluster.nodes
  // A step within the tolerance starts a comparison.
  for (const node of others) cluster.network.blockLoop(node.self.address)
  setClockError(asker!, 1100)
  await cluster.advance(9000)
  for (const node of others) cluster.network.unblockLoop(node.self.address)
  await cluster.advance(12_000)
  expect((await cluster.errors()).sort()).toEqual([0, 1])
  expect(cluster.warnings).toEqual([])
})

test('a node whose clock has stepped leaves a cron run to the others', async () => {
  await using cluster = await shop([0, 0, 0])
  const [wrong, right] = cluster.nodes.map((node) => cronCoordinator(node))
  setClockError(cluster.nodes[0]!, HOUR_MS)
  const key = 'backup:2026-01-01T01:00:00.000Z'
  await expect(cluster.advanceUntil(wrong!.shouldRun(key, 1000))).rejects.toThrow(/wall clock of node-0/)
  expect(await cluster.advanceUntil(right!.shouldRun(key, 1000))).toBe(true)
  right!.onComplete(key)
})

test('members compare no clocks until they use the date, and then only they ask', async () => {
  await using cluster = await testCluster(3, () => ({ dataDir: false }))
  const askers = () => cluster.nodes.map((node) => Boolean(node.counters()['requestsOut']))
  setClockError(cluster.nodes[0]!, HOUR_MS)
  await cluster.advance(12_000)
  expect(askers()).toEqual([false, false, false])
  const cron = cronCoordinator(cluster.nodes[0]!)
  await expect(cluster.advanceUntil(cron.shouldRun('backup', 1000))).rejects.toThrow(/60 min ahead/)
  expect(askers()).toEqual([true, false, false])
})

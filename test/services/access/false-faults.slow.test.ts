/** Failures of the snapshot store that are no fault of one member (X1, X3). All times are virtual. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { TopicTable } from '../../../src/messaging/dispatch/topics.js'
import type { Cluster } from '../../../src/node/index.js'
import { objectSnapshots } from '../../../src/services/snapshots/object/object-snapshots.js'
import { testCluster } from '../../support/test-cluster.js'
import { makeObjects } from '../snapshots/objects.js'

type Gate = (request: { node: number; key: string; isWrite: boolean }) => unknown

function refuse(): never {
  throw new Error('access denied')
}

/** Each member hosts one unit. `gate` precedes each request to the store. */
async function start(nodes: number, gate: Gate) {
  const sound = makeObjects(new Map(), async () => {})
  const each = (node: number) => ({
    snapshots: objectSnapshots({
      ...sound,
      get: async (key) => {
        await gate({ node, key, isWrite: false })
        return sound.get(key)
      },
      put: async (key, ...rest) => {
        await gate({ node, key, isWrite: true })
        return sound.put(key, ...rest)
      },
    }),
  })
  const cluster = await testCluster(nodes, { each })
  onTestFinished(() => cluster.close())
  const unitOf = (node: Cluster) => `cart-${node.self.nodeId}`
  const handle = (state: { count: number }) => Uint8Array.of(++state.count)
  const host = async () => {
    for (const node of cluster.running) node.host(unitOf(node), { state: { count: 0 }, handle })
    await cluster.advance(3000)
  }
  const delayed: (() => void)[] = []
  const latency = () => new Promise<void>((resolve) => delayed.push(resolve))
  /** Calls all units each second, and returns the members that were ever not ready. */
  const unreadyWithin = async (seconds: number) => {
    const unready = new Set<string>()
    for (let second = 0; second < seconds; second++) {
      void Promise.allSettled(cluster.running.map((node) => node.unit(unitOf(node)).request('')))
      for (let half = 0; half < 2; half++) {
        await cluster.advance(500)
        for (const resolve of delayed.splice(0)) resolve()
      }
      for (const node of cluster.running) if (!node.health().ready) unready.add(node.self.nodeId)
    }
    return [...unready]
  }
  return { cluster, host, latency, unreadyWithin }
}

test('the probes of many members do not hold each other up', async () => {
  let isBroken = false
  const run = await start(6, async ({ key }) => {
    if (!isBroken) return
    await run.latency()
    if (key.includes('cart')) refuse()
  })
  await run.host()
  isBroken = true
  expect(await run.unreadyWithin(20)).toEqual([])
})

test('a store that fails some requests of all members leaves them ready', async () => {
  let requests = 0
  const run = await start(3, () => ++requests % 11 === 0 && refuse())
  await run.host()
  expect(await run.unreadyWithin(30)).toEqual([])
})

test('a member that may use only the keys of its units is ready, unless it loses those', async () => {
  let isBarred = false
  const run = await start(2, ({ node, key }) => node === 1 && (isBarred || !key.includes('cart')) && refuse())
  await run.host()
  expect(await run.unreadyWithin(3)).toEqual([])
  isBarred = true
  expect(await run.unreadyWithin(3)).toEqual(['node-1'])
  isBarred = false
  await run.cluster.advance(3000)
  expect(await run.unreadyWithin(3)).toEqual([])
})

test('a member that cannot be asked counts only against one whose store has never worked', async () => {
  const { handle } = TopicTable.prototype
  // A member without such a store lacks its handler.
  const spy = vi.spyOn(TopicTable.prototype, 'handle').mockImplementation(function (
    this: TopicTable,
    ...given
  ) {
    return given[0].startsWith('skein:access') ? () => {} : handle.apply(this, given)
  })
  onTestFinished(() => spy.mockRestore())
  let isOutage = false
  const run = await start(
    3,
    ({ node, isWrite }) => (isOutage || node === 1 || (node === 2 && isWrite)) && refuse(),
  )
  await run.host()
  isOutage = true
  expect(await run.unreadyWithin(5)).toEqual(['node-1', 'node-2'])
})

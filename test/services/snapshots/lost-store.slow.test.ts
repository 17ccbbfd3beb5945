/** A shared store that has lost its data is not a new store. */
import { expect, onTestFinished, test } from 'vitest'
import type { Cluster } from '../../../src/node/index.js'
import { objectSnapshots } from '../../../src/services/snapshots/object/object-snapshots.js'
import { testCluster } from '../../support/test-cluster.js'
import { makeObjects } from './objects.js'

async function shop() {
  const objects = new Map<string, { bytes: Uint8Array; etag: string }>()
  const bucket = makeObjects(objects, async () => {})
  const storeAt = (prefix?: string) => objectSnapshots(bucket, { prefix })
  const cluster = await testCluster({ nodes: 1, each: () => ({ snapshots: storeAt() }) })
  onTestFinished(() => cluster.close())
  /** Resolves with the new count, or with the reason why the unit waits. */
  const count = (node: Cluster, name = 'users') => {
    const users = node.sharded(name, { shards: 1, state: { n: 0 }, handle: (user) => `${++user.n}` })
    const response = users.entity('1').request('', { timeoutMs: 15_000 })
    return cluster.advanceUntil(response).then(
      (bytes) => Buffer.from(bytes).toString(),
      () => node.explain().waits?.listed[0]?.why,
    )
  }
  let [node] = cluster.nodes as readonly Cluster[] as [Cluster]
  const restart = async ({
    prefix,
    acceptOlderSnapshots,
  }: {
    prefix?: string
    acceptOlderSnapshots?: true
  } = {}) => {
    node = await cluster.restart(node, { snapshots: storeAt(prefix), acceptOlderSnapshots })
    return count(node)
  }
  expect(await count(node)).toBe('1')
  return { cluster, objects, count, restart, storeAt }
}

const WAITS = expect.stringMatching(/has lost the data.*acceptOlderSnapshots/)

test('units wait after a restart, until the data is back or given up', async () => {
  const { objects, restart } = await shop()
  const backup = new Map(objects)
  objects.clear()
  expect([await restart(), await restart()]).toEqual([WAITS, WAITS])
  for (const [key, object] of backup) objects.set(key, object)
  expect(await restart()).toBe('2')
  objects.clear()
  expect([await restart({ acceptOlderSnapshots: true }), await restart()]).toEqual(['1', '2'])
})

test('a new prefix and a new name start without state', async () => {
  const { cluster, count, restart } = await shop()
  expect(await count(cluster.nodes[0]!, 'carts')).toBe('1')
  expect([await restart({ prefix: 'other/' }), await restart()]).toEqual(['1', '2'])
})

test('a unit whose record exists starts without the marker, as from the backup of an earlier release', async () => {
  const { objects, restart } = await shop()
  expect(objects.delete('skein/in-use')).toBe(true)
  expect(await restart()).toBe('2')
})

test('a member that joins after the loss does not start a unit without its state', async () => {
  const { cluster, objects, count, storeAt } = await shop()
  objects.clear()
  const joiner = await cluster.add({ snapshots: storeAt() })
  await cluster.advanceUntil(cluster.nodes[0]!.shutdown())
  expect(await count(joiner)).toEqual(WAITS)
})

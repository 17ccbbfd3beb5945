/** A unit waits for a member that has just joined, if no other member can load its states. */
import { expect, test } from 'vitest'
import type { Cluster, Sharded } from '../../../../src/index.js'
import { diskOf } from '../../../../src/test-cluster/test-process.js'
import { testCluster } from '../../../support/test-cluster.js'

test('the successor of a canary gets its shard, even if the canary leaves as soon as it is up', async () => {
  const counters = new Map<Cluster, Sharded>()
  const startedOn: string[] = []
  const release = (version: number) => (node: Cluster) => {
    const handle = (state: { count: number }) => String(++state.count)
    const versioned = version > 0 && { version, migrate: (old: { count: number }) => old }
    counters.set(node, node.sharded('counters', { shards: 1, state: { count: 0 }, handle, ...versioned }))
    node.on('unitStarted', () => startedOn.push(node.self.nodeId))
  }
  await using test = await testCluster({ nodes: 3, snapshots: 'replicated' })
  const [coordinator, older, canary] = test.nodes
  release(1)(canary)
  await test.advanceUntil(counters.get(canary)!.entity('one').request(''))
  for (const node of [coordinator, older]) release(0)(node)
  await test.advance(3000)
  // The joiner's lease then takes longer than the handover.
  for (const node of [coordinator, older]) diskOf(node)!.writeDelay = () => test.sleep(100)
  const left = new Promise((resolve) => {
    const setup = (node: Cluster) => {
      release(1)(node)
      node.on('memberUp', ({ member }) => member.uid === node.self.uid && resolve(canary.shutdown()))
    }
    void test.add({ setup })
  })
  await test.advanceUntil(left)
  await test.advance(3000)
  expect(startedOn).toEqual(['node-2', 'node-3'])
})

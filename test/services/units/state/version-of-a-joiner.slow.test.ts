/** A unit waits for a member that has just joined, if no other member can load its states. */
import { expect, test } from 'vitest'
import type { Cluster, Sharded } from '../../../../src/node/index.js'
import { diskOf } from '../../../../src/node/test-cluster/test-process.js'
import { testCluster } from '../../../support/test-cluster.js'

/** A canary of version 1 leaves as soon as a joiner is up. Returns where its shard started, and how soon. */
async function replaceCanary(joinerVersion: number, writeMs: number, joinerShards = 1) {
  const counters = new Map<Cluster, Sharded>()
  const startedOn: string[] = []
  const gapsMs: number[] = []
  let stoppedMs = 0
  const release =
    (version: number, shards = 1) =>
    (node: Cluster) => {
      const handle = (state: { count: number }) => String(++state.count)
      const versioned = version > 0 && { version, migrate: (old: { count: number }) => old }
      counters.set(node, node.sharded('counters', { shards, state: { count: 0 }, handle, ...versioned }))
      node.on('unitStopped', () => {
        stoppedMs = test.nowMs
      })
      node.on('unitFailed', () => {})
      node.on('unitStarted', () => {
        startedOn.push(node.self.nodeId)
        gapsMs.push(test.nowMs - stoppedMs)
      })
    }
  await using test = await testCluster({ nodes: 3, snapshots: 'replicated' })
  const [coordinator, older, canary] = test.nodes
  release(1)(canary)
  await test.advanceUntil(counters.get(canary)!.entity('one').request(''))
  for (const node of [coordinator, older]) release(0)(node)
  await test.advance(3000)
  // The joiner's lease then takes longer than the handover.
  for (const node of [coordinator, older]) diskOf(node)!.writeDelay = () => test.sleep(writeMs)
  const left = new Promise((resolve) => {
    const setup = (node: Cluster) => {
      release(joinerVersion, joinerShards)(node)
      node.on('memberUp', ({ member }) => member.uid === node.self.uid && resolve(canary.shutdown()))
    }
    void test.add({ setup })
  })
  await test.advanceUntil(left)
  await test.advance(3000)
  return { startedOn, gapMs: gapsMs[1] }
}

test('the successor of a canary gets its shard, even if the canary leaves as soon as it is up', async () => {
  expect((await replaceCanary(1, 100)).startedOn).toEqual(['node-2', 'node-3'])
})

test('the wait ends when the joiner can take the shard', async () => {
  expect((await replaceCanary(1, 0)).gapMs).toBeLessThan(500)
})

test('the shard does not wait for a joiner that cannot load it', async () => {
  expect((await replaceCanary(0, 0)).gapMs).toBeLessThan(500)
})

test('the shard waits for at most 1 s for a joiner that never takes it', async () => {
  const { startedOn, gapMs } = await replaceCanary(1, 0, 2)
  expect(startedOn[1]).not.toBe('node-3')
  expect(gapMs).toBeLessThan(1100)
})

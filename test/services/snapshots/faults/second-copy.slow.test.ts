/** P6: a save waits for a second copy while a second disk is available. */
import { expect, test } from 'vitest'
import type { Cluster } from '../../../../src/node/index.js'
import type { TestCluster } from '../../../../src/node/subpaths/testing.js'
import { valuesOn } from './values.js'

type Outage = (test: TestCluster, owner: Cluster, others: readonly Cluster[]) => () => void

const partition: Outage = (test, owner) => {
  test.cut(owner)
  return () => test.heal()
}
const fullDisks: Outage = (test, _owner, others) => {
  for (const other of others) test.failDisk(other, 'full')
  return () => {
    for (const other of others) test.repairDisk(other)
  }
}

test.each([
  ['a partition', partition],
  ['full disks on both peers', fullDisks],
])('a save during %s survives the loss of its owner', async (_name, begin) => {
  await using all = await valuesOn(3, 1)
  const { test, set } = all
  const { owner } = await set(test.nodes[0]!, 'old')
  const others = test.nodes.filter((node) => node !== owner)
  void test.sleep(5000).then(begin(test, owner, others))
  const saved = await set(owner, 'new')
  expect(saved.ms).toBeGreaterThanOrEqual(5000)
  expect(owner.snapshots!.holders!('values#0')!.length).toBeGreaterThan(1)
  test.crash(owner)
  expect((await set(others[0]!, '')).value).toBe('new')
})

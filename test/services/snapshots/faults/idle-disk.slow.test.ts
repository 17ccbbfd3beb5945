/** A repaired disk ends its report without a further save. */
import { expect, test } from 'vitest'
import { valuesOn } from './values.js'

test('a full disk is reported for as long as it is full, even if nothing writes to it', async () => {
  await using all = await valuesOn(4, 1)
  const { test } = all
  const { owner } = await all.set(test.nodes[0]!, 'first')
  const holders = owner.snapshots!.holders!('values#0')!
  const bad = test.nodes.find((node) => node !== owner && holders.includes(node.self.nodeId))!
  test.failDisk(bad, 'full')
  await test.advanceUntil(owner.snapshots!.claim('job', owner.self, 1))
  await test.advance(70_000)
  expect(bad.explain().snapshots!.fault).toBeDefined()
  test.repairDisk(bad)
  await test.advance(70_000)
  expect([bad.explain().snapshots!.fault, owner.explain().badDisks ?? []]).toEqual([undefined, []])
})

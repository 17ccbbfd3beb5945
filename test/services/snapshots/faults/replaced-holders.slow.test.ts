/** The index follows the copies while the holders of an idle unit are replaced, whatever the writer's disk does. */
import { expect, test } from 'vitest'
import type { Cluster } from '../../../../src/node/index.js'
import { diskOf } from '../../../../src/node/test-cluster/test-process.js'
import { valuesOn } from './values.js'

const UNIT = 'values#0'

/** Among seven members, the owner has made its last save with a full disk. */
async function savedElsewhere() {
  const all = await valuesOn(7, 1)
  const { test } = all
  const { owner } = await all.set(test.nodes[0]!, 'first')
  test.failDisk(owner, 'full')
  await all.set(owner, 'last')
  const holders = () =>
    test.running.filter(({ self }) => owner.snapshots!.holders!(UNIT)!.includes(self.nodeId))
  expect(holders()).toHaveLength(3)
  expect(holders()).not.toContain(owner)
  const leave = (nodes: readonly Cluster[]) =>
    test.advanceUntil(Promise.all(nodes.map(async (node) => (await node.shutdown()).reason)))
  /** What the next owner has, after the writer is lost with its memory. */
  const valueWithoutOwner = async () => {
    test.crash(owner)
    return (await all.set(test.running[0]!, '')).value
  }
  return { ...all, owner, holders, leave, valueWithoutOwner }
}

test.each(['full', 'hung', 'repaired'] as const)(
  'a writer without a copy, whose disk is %s, indexes the successors of holders that leave in turn',
  async (disk) => {
    await using all = await savedElsewhere()
    if (disk === 'repaired') all.test.repairDisk(all.owner)
    else all.test.failDisk(all.owner, disk)
    for (const holder of all.holders()) {
      await all.test.advanceUntil(all.test.add())
      expect(await all.leave([holder])).toEqual(['left'])
    }
    expect(await all.valueWithoutOwner()).toBe('last')
  },
)

test('holders that leave together wait until the writer has indexed a member that stays', async () => {
  await using all = await savedElsewhere()
  expect(await all.leave(all.holders())).toEqual(['left', 'left', 'left'])
  expect(all.holders()).not.toEqual([])
  expect(await all.valueWithoutOwner()).toBe('last')
})

test('the last indexed holders name the unit as at risk if its writer cannot index their successors', async () => {
  await using all = await savedElsewhere()
  const leavers = all.holders()
  const results = leavers.map((node) => node.shutdown({ timeoutMs: 4000 }))
  await all.test.advance(100)
  all.test.pause(all.owner)
  for (const { unitsAtRisk } of await all.test.advanceUntil(Promise.all(results)))
    expect(unitsAtRisk).toEqual([UNIT])
})

test('a writer indexes the copies of holders that have left before it could', async () => {
  await using all = await savedElsewhere()
  const { test, owner } = all
  await test.advanceUntil(Promise.all(all.holders().map((node) => node.shutdown({ timeoutMs: 600 }))))
  await test.advance(5000)
  expect(all.holders()).not.toEqual([])
  expect(all.holders()).not.toContain(owner)
  expect(await all.valueWithoutOwner()).toBe('last')
})

test.each([0, 3000])(
  'a writer that alone stays indexes the copy that it gets after %i ms',
  async (delayMs) => {
    await using all = await savedElsewhere()
    const { test, owner } = all
    test.repairDisk(owner)
    const others = test.nodes.filter((node) => node !== owner)
    if (delayMs > 0) for (const node of all.holders()) node.beforeExit(() => test.sleep(delayMs))
    expect(await all.leave(others)).toEqual(others.map(() => 'left'))
    expect(all.holders()).toEqual([owner])
    expect((await all.set(await test.restart(owner), '')).value).toBe('last')
  },
)

test('a writer indexes new copies although its own disk has hung since the save', async () => {
  await using all = await valuesOn(5, 1)
  const { test } = all
  const { owner } = await all.set(test.nodes[0]!, 'last')
  const at = owner.snapshots!.holders!(UNIT)!
  test.failDisk(owner, 'hung')
  for (const holder of test.nodes.filter((node) => node !== owner && at.includes(node.self.nodeId))) {
    await test.advanceUntil(holder.shutdown())
    await test.advance(15_000)
  }
  test.crash(owner)
  diskOf(owner)!.erase()
  expect((await all.set(test.running[0]!, '')).value).toBe('last')
})

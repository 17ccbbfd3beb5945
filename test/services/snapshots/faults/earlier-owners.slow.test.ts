/** P1: what an earlier owner has left on a disk never overrides an acknowledged save or discard. */
import { expect, test } from 'vitest'
import type { Cluster } from '../../../../src/node/index.js'
import { valuesOn } from './values.js'

const BYTES = Uint8Array.of(1)

test.each(['entity', 'hosted'] as const)('an unchanged save outranks a rejected one: %s', async (kind) => {
  await using all = await valuesOn(3, 1)
  const { test } = all
  const set = (from: Cluster, value: string) => all.set(from, value, 'one', kind)
  const { owner: first } = await set(test.nodes[0]!, 'old')
  const other = test.nodes.find((node) => node !== first)!
  test.cut(first)
  void set(first, 'rejected').catch(() => {})
  await test.advanceUntil(() => other.state.members.length === 2)
  const { owner: second } = await set(other, 'old')
  test.crash(first)
  test.heal()
  const returned = await test.restart(first)
  await test.advanceUntil(second.shutdown())
  expect((await set(returned, '')).value).toBe('old')
})

test.each([3, 11])('a discard needs a quorum, which then remembers it: %i members', async (count) => {
  await using all = await valuesOn(count, 1)
  const { test } = all
  const [owner, next] = test.nodes.toReversed() as [Cluster, Cluster]
  const claimOn = (node: Cluster, unit: string, fence: number) =>
    test.advanceUntil(node.snapshots!.claim(unit, node.self, fence))
  const [done, open] = [await claimOn(owner, 'done', 1), await claimOn(owner, 'open', 1)]
  await test.advanceUntil(Promise.all([done.save(BYTES), open.save(BYTES)]))
  // All holders but the owner miss the tombstone, as far as a quorum of disks remains.
  const holders = test.nodes.filter((node) => owner.snapshots!.holders!('done')!.includes(node.self.nodeId))
  const missing = holders.filter((node) => node !== owner).slice(0, count === 3 ? 1 : 2)
  for (const node of missing) test.failDisk(node, 'full')
  await test.advanceUntil(done.discard())
  for (const node of missing) test.repairDisk(node)
  test.cut(owner)
  await expect(test.advanceUntil(open.discard())).rejects.toMatchObject({ code: 'ERR_SKEIN_STORAGE' })
  expect((await claimOn(missing[0]!, 'done', 2)).snapshot).toBeUndefined()
  expect((await claimOn(next, 'open', 2)).snapshot?.version).toBe(1)
})

test('a token that the store counts needs a quorum of disks', async () => {
  await using all = await valuesOn(3, 1)
  const { test } = all
  const [a, b, c] = test.nodes as [Cluster, Cluster, Cluster]
  await all.set(a, 'started')
  const claim = () => test.advanceUntil(a.snapshots!.claim('job', a.self))
  for (const node of [b, c]) test.failDisk(node, 'full')
  await expect(claim()).rejects.toThrow('too few members have stored the claim')
  test.repairDisk(b)
  expect((await claim()).fence).toBe(2)
})

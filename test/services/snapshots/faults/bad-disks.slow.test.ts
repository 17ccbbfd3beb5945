/** P2: a full or hung disk delays no save for long, and no deploy. */
import { describe, expect, test } from 'vitest'
import type { Cluster } from '../../../../src/node/index.js'
import { valuesOn } from './values.js'

const IDS = [...'abcdefghijkl']

async function deploy(count: number) {
  const all = await valuesOn(count, 6)
  let round = 0
  /** Saves all entities, and returns the longest time that one took. */
  const saveAll = async (from: Cluster) => {
    round += 1
    const saved = await Promise.all(IDS.map((id) => all.set(from, `${round}`, id)))
    return Math.max(...saved.map(({ ms }) => ms))
  }
  const expectLastValues = async (from: Cluster) => {
    const found = await Promise.all(IDS.map((id) => all.set(from, '', id)))
    expect(found.map(({ value }) => value)).toEqual(IDS.map(() => `${round}`))
  }
  await all.test.advance(5000)
  await saveAll(all.test.nodes[0]!)
  return { ...all, saveAll, expectLastValues }
}

describe.each(['full', 'hung'] as const)('a %s disk', (fault) => {
  test.each([
    [3, 0],
    [5, 4],
    [11, 0],
  ])(
    'among %i, on member %i, is avoided, reported, and used again after its repair',
    async (count, index) => {
      await using all = await deploy(count)
      const { test, saveAll } = all
      const [bad, other] = [test.nodes[index]!, test.nodes[1]!]
      const { nodeId } = bad.self
      const shards = [0, 1, 2, 3, 4, 5].map((shard) => `values#${shard}`)
      const isHolder = () => shards.some((shard) => other.snapshots!.holders!(shard)?.includes(nodeId))
      expect(isHolder()).toBe(true)
      test.failDisk(bad, fault)
      expect(await saveAll(other)).toBeLessThan(2000)
      for (let round = 0; round < 8; round += 1) {
        await test.advance(1500)
        expect(await saveAll(other)).toBeLessThan(100)
      }
      expect(isHolder()).toBe(false)
      expect(new Set(all.faults.map((text) => text.split(':')[0]))).toEqual(new Set([nodeId]))
      expect(bad.explain().snapshots?.fault).toBeDefined()
      expect(test.nodes.map((node) => node.explain().snapshots?.why).join()).toContain(`disk of ${nodeId}`)
      test.repairDisk(bad)
      await test.advance(30_000)
      await saveAll(other)
      // No save waits for the trial write, which also sends the changes that the disk has missed.
      await test.advance(100)
      await saveAll(other)
      expect([isHolder(), bad.explain().snapshots?.fault]).toEqual([true, undefined])
    },
  )

  test.each([
    [3, 0],
    [3, 1],
    [5, 0],
  ])('among %i, on member %i, lets all members be replaced one by one', async (count, index) => {
    await using all = await deploy(count)
    const { test, saveAll } = all
    // No call has revealed the fault when the first member leaves.
    test.failDisk(test.nodes[index]!, fault)
    const order = [...test.nodes.keys()].sort((a, b) => Number(a === index) - Number(b === index))
    for (const at of order) {
      const node = test.nodes[at]!
      await test.advanceUntil(node.shutdown())
      expect((await node.closed).unitsAtRisk).toBeUndefined()
      if (at === index) test.repairDisk(node)
      const next = await test.restart(node)
      await all.expectLastValues(next)
      await saveAll(next)
    }
  })

  test('takes over the units of a crashed member', async () => {
    await using all = await deploy(5)
    const { test } = all
    const [coordinator, next, other] = test.nodes as [Cluster, Cluster, Cluster]
    test.failDisk(next, fault)
    test.crash(coordinator)
    await all.expectLastValues(other)
    await all.saveAll(other)
  })
})

test('a sole disk that hangs fails a save, and does not keep its node from closing', async () => {
  await using all = await valuesOn(1, 1)
  const { test } = all
  const node = test.nodes[0]!
  const claim = await test.advanceUntil(node.snapshots!.claim('job', node.self))
  test.failDisk(node, 'hung')
  await expect(test.advanceUntil(claim.save(Uint8Array.of(1)))).rejects.toMatchObject({
    code: 'ERR_SKEIN_STORAGE',
    message: expect.stringContaining('hangs'),
  })
  await test.advanceUntil(node.close())
})

/** P7: repaired copies count for the indexed holders while the writer is unreachable. All times are virtual. */
import { expect, test } from 'vitest'
import { type Cluster, keepMajority } from '../../../../src/node/index.js'
import { valuesOn } from './values.js'

const UNIT = 'values#0'

/** A value on three of `count` nodes. */
async function savedValue(count: number) {
  // The owner's lease must outlast a repair and the restarts, which take almost 20 s.
  const all = await valuesOn(count, 1, { downing: keepMajority({ stableAfterMs: 25_000 }) })
  const { test, set } = all
  const { owner } = await set(test.nodes[1]!, 'old')
  await test.advance(2000)
  const indexed = owner.snapshots!.holders!(UNIT)!
  const isHolder = ({ self }: Cluster) => indexed.includes(self.nodeId)
  const others = test.nodes.filter((node) => !isHolder(node))
  return {
    ...all,
    owner,
    others,
    holders: test.nodes.filter((node) => node !== owner && isHolder(node)),
    /** A member that becomes reachable again starts a repair. */
    async repair() {
      const rest = test.nodes.filter((node) => node !== owner)
      test.cut(others.at(-1)!, rest)
      await test.advanceUntil(() => others[0]!.state.unreachable.length === 2)
      await test.advance(1000)
      test.heal(others.at(-1)!, rest)
      await test.advance(3000)
    },
  }
}

test.each([8, 13])(
  'of %i members, the three holders fail one by one before the owner is removed',
  async (count) => {
    await using all = await savedValue(count)
    const { test, set, owner, holders, others } = all
    test.crash(owner)
    await all.repair()
    for (const holder of holders) test.crash(holder)
    expect(others[0]!.state.members.map(({ uid }) => uid)).toContain(owner.self.uid)
    expect((await set(others[0]!, '')).value).toBe('old')

    // Appointments end with their processes, so the index must name the copies even without a save.
    await test.advance(30_000)
    for (const node of test.running) await test.restart(node)
    expect((await set(test.running[1]!, '')).value).toBe('old')
  },
)

test.each([
  ['stay up', false],
  ['have restarted', true],
])(
  'a stand-in misses the save of a returning owner, and does not count, if the holders %s',
  async (_, restarts) => {
    await using all = await savedValue(8)
    const { test, set, owner, others } = all
    test.cut(owner)
    await all.repair()
    const holders = restarts ? await Promise.all(all.holders.map((node) => test.restart(node))) : all.holders
    test.heal()
    await test.advanceUntil(() => test.running.every(({ state }) => state.unreachable.length === 0))
    await set(owner, 'new')
    expect(owner.snapshots!.holders!(UNIT)).toEqual([owner, ...holders].map(({ self }) => self.nodeId).sort())

    for (const node of [owner, ...holders]) test.crash(node)
    await expect(set(others[0]!, '')).rejects.toThrow(/waits for those holders/)
    await test.restart(holders[0]!)
    expect((await set(others[0]!, '')).value).toBe('new')
  },
)

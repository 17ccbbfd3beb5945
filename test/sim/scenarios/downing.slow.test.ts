/** Whole clusters under each strategy. */
import { describe, expect, it } from 'vitest'
import { type SimNode, Simulation, type SimulationOptions } from '../../../src/lab/sim/simulation.js'
import { downAll } from '../../../src/membership/downing/strategies/down-all.js'
import { keepMajority } from '../../../src/membership/downing/strategies/keep-majority.js'
import { keepOldest } from '../../../src/membership/downing/strategies/keep-oldest.js'
import { leaseMajorityRule } from '../../../src/membership/downing/strategies/lease-majority.js'
import { staticQuorum } from '../../../src/membership/downing/strategies/static-quorum.js'
import { unsafeAutoDown } from '../../../src/membership/downing/strategies/unsafe-auto-down.js'
import type { DowningStrategy } from '../../../src/membership/model/downing-strategy.js'

const ids = (nodes: readonly SimNode[]): string => nodes.map((n) => n.nodeId).join(' ')
const seenBy = (node: SimNode): string => node.state.members.map((m) => m.nodeId).join(' ')

function formed(size: number, options: Omit<SimulationOptions, 'seed'>) {
  const sim = new Simulation({ seed: size, ...options })
  const nodes = sim.form(size)
  const group = (...numbers: number[]) => numbers.map((n) => nodes[n - 1] as SimNode)
  return { sim, nodes, group }
}

/** Partitions the first `left` of `size` nodes from the rest, and returns the survivors. */
function survivors(downing: DowningStrategy, left: number, size: number): string {
  const { sim, nodes } = formed(size, { downing })
  sim.partition(nodes.slice(0, left), nodes.slice(left))
  sim.runFor(40_000)
  for (const node of sim.running) expect(seenBy(node)).toBe(ids(sim.running))
  return ids(sim.running)
}

describe('a bare timeout', () => {
  it('#64 splits a cluster into two that both survive', () => {
    const { sim, group } = formed(5, { downing: unsafeAutoDown({ afterMs: 1000 }) })
    const [left, right] = [group(1, 2), group(3, 4, 5)]
    sim.partition(left, right)
    sim.runFor(20_000)
    for (const side of [left, right])
      for (const node of side) {
        expect(seenBy(node)).toBe(ids(side))
        expect(node.state.leader?.nodeId).toBe(side[0]?.nodeId)
      }
    expect(left[0]?.eventsOf('downingWarning')[0]?.warning).toMatch(/causes permanent split brain/)
  })

  it('#73 lets the current leader down each member after its own delay, unless it recovers', () => {
    const { sim, group } = formed(5, { downing: unsafeAutoDown({ afterMs: 8000 }) })
    const [n1, n3, n4, n5] = group(1, 3, 4, 5) as [SimNode, SimNode, SimNode, SimNode]
    const others = (node: SimNode) => sim.running.filter((n) => n !== node)
    sim.partition([n5], others(n5))
    sim.runUntil(() => n3.state.unreachable.length === 1, 8000, 'the fifth is unreachable')
    sim.runFor(2000)
    sim.network.healAll()
    sim.runUntil(() => sim.agree(5), 4000, 'healed')
    sim.crash(n4)
    const crashedMs = sim.nowMs
    sim.runFor(4000)
    sim.crash(n1)
    sim.runUntil(() => sim.agree(3), 20_000, 'both are removed')
    const downed = sim.running.flatMap((n) => n.eventsOf('downingDecision'))
    expect(downed.map((e) => ids(e.down as unknown as SimNode[]))).toEqual(['n4', 'n1'])
    expect(ids(sim.running)).toBe('n2 n3 n5')
    const atMs = n3.events.find(({ event }) => event.type === 'memberDowned')?.atMs ?? 0
    expect(atMs - crashedMs).toBeGreaterThan(8000)
    expect(atMs - crashedMs).toBeLessThan(9000)
  })
})

describe("bad links under aggregation 'any'", () => {
  const any = { aggregation: 'any' } as const

  it('#67 both ends of one bad link of three go down, the third survives', () => {
    const { sim, group } = formed(3, { settings: any, downing: keepMajority({ stableAfterMs: 6000 }) })
    const [n2, n3] = group(2, 3) as [SimNode, SimNode]
    sim.network.cut(n2.address, n3.address)
    sim.runFor(30_000)
    expect(ids(sim.running)).toBe('n1')
  })

  it('#68 three against two, with a bad link among the three: the remaining member has no quorum', () => {
    const { sim, group } = formed(5, { settings: any, downing: keepMajority({ stableAfterMs: 6000 }) })
    const [n2, n3] = group(2, 3) as [SimNode, SimNode]
    sim.partition(group(1, 2, 3), group(4, 5))
    sim.network.cut(n2.address, n3.address)
    sim.runFor(40_000)
    expect(ids(sim.running)).toBe('')
  })

  it('a one-way link downs both the observer and its indirectly connected subject', () => {
    const { sim, group } = formed(5, { settings: any, downing: keepMajority({ stableAfterMs: 6000 }) })
    const [n4, n5] = group(4, 5) as [SimNode, SimNode]
    sim.network.cut(n4.address, n5.address, { oneWay: true })
    sim.runFor(40_000)
    const decisions = sim.nodes.flatMap((n) => n.eventsOf('downingDecision')).map((e) => e.decision)
    expect(decisions).toEqual(['downIndirectlyConnected'])
    expect(ids(sim.running)).toBe('n1 n2 n3')
  })

  it('two members that crash in turn cause no other member to be downed', () => {
    const { sim, group } = formed(6, { settings: any, downing: keepMajority({ stableAfterMs: 6000 }) })
    for (const node of group(6, 5)) {
      sim.crash(node)
      sim.runFor(2000)
    }
    sim.runFor(30_000)
    expect(ids(sim.running)).toBe('n1 n2 n3 n4')
    expect(sim.agree(4)).toBe(true)
  })
})

describe('unstable reachability', () => {
  function unstable(downAllWhenUnstableMs: number | false) {
    const downing = keepMajority({ stableAfterMs: 10_000, downAllWhenUnstableMs })
    const { sim, group } = formed(5, { downing })
    sim.partition(group(1, 2, 3), group(4, 5))
    const [n3] = group(3) as [SimNode]
    for (let round = 0; round < 4; round++) {
      sim.runFor(8000)
      sim.partition([n3], group(1, 2))
      sim.runFor(8000)
      sim.network.healAll()
      sim.partition(group(1, 2, 3), group(4, 5))
    }
    sim.runFor(40_000)
    return sim
  }

  it('#69 downs all members', () => {
    const sim = unstable(7000)
    expect(sim.running).toEqual([])
    const whys = sim.nodes.flatMap((n) => n.eventsOf('downingDecision')).map((e) => e.evidence['why'])
    expect(whys).toContainEqual(expect.stringMatching(/has been unstable for too long/))
  })

  it('only delays the decision if downAllWhenUnstableMs is off', () => {
    expect(ids(unstable(false).running)).toBe('n1 n2 n3')
  })
})

describe('#70 leaseMajority', () => {
  const downing = leaseMajorityRule({ stableAfterMs: 5000, acquireDelayMs: 2000, releaseAfterMs: 10_000 })

  it('lets the side that gets the lease survive, and gives it back', () => {
    const { sim, group } = formed(5, { downing })
    sim.partition(group(1, 2, 3), group(4, 5))
    sim.runFor(40_000)
    expect(ids(sim.running)).toBe('n1 n2 n3')
    expect(sim.lease.log).toEqual(['n1 granted', 'n4 refused', 'n5 refused', 'n1 released'])
    const [decision] = group(1)[0]?.eventsOf('downingDecision') ?? []
    expect(decision?.evidence['leaseToken']).toBe(1)
  })

  it('lets the minority survive if only it reaches the lease, also in a second partition', () => {
    const reached = new Set(['n4', 'n5'])
    const { sim, group } = formed(5, { downing, lease: { reaches: (node) => reached.has(node.nodeId) } })
    sim.partition(group(1, 2, 3), group(4, 5))
    sim.runFor(40_000)
    expect(ids(sim.running)).toBe('n4 n5')
    reached.delete('n4')
    sim.partition(group(4), group(5))
    sim.runFor(40_000)
    expect(ids(sim.running)).toBe('n5')
    expect(sim.lease.log).toEqual([
      'n1 refused',
      'n2 refused',
      'n3 refused',
      'n4 granted',
      'n4 released',
      'n4 refused',
      'n5 granted',
      'n5 released',
    ])
  })

  it('downs all members if none reaches the lease', () => {
    const { sim, group } = formed(5, { downing, lease: { reaches: () => false } })
    sim.partition(group(1, 2, 3), group(4, 5))
    sim.runFor(40_000)
    expect(sim.running).toEqual([])
  })

  it('lets the lease holder decide, even after a leader change', () => {
    const { sim, group } = formed(5, { downing })
    const [n1, n2, n4, n5] = group(1, 2, 4, 5) as [SimNode, SimNode, SimNode, SimNode]
    sim.blockLoop(n1)
    sim.crash(n5)
    sim.runUntil(() => sim.lease.log.length > 0, 20_000, 'the second decides, as the first does not answer')
    sim.unblockLoop(n1)
    sim.runUntil(() => sim.agree(4), 10_000, 'the first leads again')
    sim.crash(n4)
    sim.runFor(40_000)
    expect(ids(sim.running)).toBe('n1 n2 n3')
    // The first may ask for it before the second has decided.
    expect(sim.lease.log.filter((line) => line !== 'n1 refused')).toEqual(['n2 granted', 'n2 released'])
    expect(n2.eventsOf('downingDecision').map((e) => e.down.map((m) => m.nodeId))).toEqual([['n5'], ['n4']])
  })

  it('survives the crash of a holder: its lease has run out when the others need it', () => {
    const { sim, group } = formed(5, { downing })
    const [n1, , , , n5] = group(1, 2, 3, 4, 5) as SimNode[]
    sim.crash(n5 as SimNode)
    sim.runUntil(() => sim.agree(4), 10_000, 'removed')
    sim.crash(n1 as SimNode)
    sim.runFor(40_000)
    expect(ids(sim.running)).toBe('n2 n3 n4')
  })
})

describe('#71 the survivors of a clean partition', () => {
  const times = { stableAfterMs: 5000 }
  const quorum = staticQuorum({ ...times, quorumSize: 5 })
  const majority = keepMajority(times)
  const oldest = keepOldest(times)
  const cuts = [
    [quorum, 1, 2, ''],
    [quorum, 4, 4, ''],
    [quorum, 5, 4, 'left'],
    [quorum, 1, 5, 'right'],
    [quorum, 4, 5, 'right'],
    [majority, 2, 1, 'left'],
    [majority, 1, 2, 'right'],
    [majority, 4, 5, 'right'],
    [majority, 4, 4, 'left'],
    [oldest, 3, 3, 'left'],
    [oldest, 1, 1, 'left'],
    [oldest, 1, 2, 'right'],
    [downAll(times), 1, 2, ''],
    [leaseMajorityRule(times), 4, 5, 'right'],
  ] as const
  for (const [strategy, left, right, side] of cuts)
    it(`${strategy.name}, ${left} | ${right}: ${side === '' ? 'nobody' : `the ${side} side`}`, () => {
      const names = Array.from({ length: left + right }, (_, i) => `n${i + 1}`)
      const expected = side === 'left' ? names.slice(0, left) : side === 'right' ? names.slice(left) : []
      expect(survivors(strategy, left, left + right)).toBe(expected.join(' '))
    })
})

it('a removal after downing carries a margin, and a graceful one does not', () => {
  const downing = keepMajority({ stableAfterMs: 5000, downRemovalMarginMs: 7000 })
  const { sim, group } = formed(4, { downing })
  const [n1, , n3, n4] = group(1, 2, 3, 4) as [SimNode, SimNode, SimNode, SimNode]
  sim.crash(n4)
  sim.runUntil(() => sim.agree(3), 20_000, 'removed')
  sim.command(n3, { type: 'leave', uid: n3.uid })
  sim.runUntil(() => sim.agree(2), 20_000, 'left')
  const reported = n1.eventsOf('memberRemoved').map((e) => [e.member.nodeId, e.cause, e.downRemovalMarginMs])
  expect(reported).toEqual([
    ['n4', 'downed', 7000],
    ['n3', 'left', undefined],
  ])
})

import { describe, expect, it } from 'vitest'
import { decide } from '../../../src/membership/downing/decide.js'
import { downAll } from '../../../src/membership/downing/strategies/down-all.js'
import { indirectVerdict } from '../../../src/membership/downing/strategies/indirectly-connected.js'
import { keepMajority } from '../../../src/membership/downing/strategies/keep-majority.js'
import { keepOldest } from '../../../src/membership/downing/strategies/keep-oldest.js'
import { keepReferee } from '../../../src/membership/downing/strategies/keep-referee.js'
import { leaseMajorityRule } from '../../../src/membership/downing/strategies/lease-majority.js'
import { manual } from '../../../src/membership/downing/strategies/manual.js'
import { staticQuorum } from '../../../src/membership/downing/strategies/static-quorum.js'
import { unsafeAutoDown } from '../../../src/membership/downing/strategies/unsafe-auto-down.js'
import type { DowningStrategy, Verdict } from '../../../src/membership/model/downing-strategy.js'
import { mirrored, observe } from './partitions.js'

type Row = readonly [partition: string, here: string, there: string]

function agrees(strategy: DowningStrategy, rows: readonly Row[]): void {
  for (const [partition, here, there] of rows) {
    it(`{${partition}}: ${here} here, ${there} there`, () => {
      expect(strategy.decide(observe(partition)).decision).toBe(here)
      expect(strategy.decide(observe(mirrored(partition))).decision).toBe(there)
    })
  }
}

describe('keepMajority', () => {
  agrees(keepMajority(), [
    ['A B C | D E', 'downUnreachable', 'downReachable'],
    ['A B | C D', 'downUnreachable', 'downReachable'],
    ['B D | A C', 'downReachable', 'downUnreachable'],
    ['A | B C D E', 'downReachable', 'downUnreachable'],
    // The other side may have promoted its joiners, so this side may not be the majority.
    ['A B | C D? E?', 'downAll', 'downReachable'],
    // The member with the lowest address is leaving, and may already be removed.
    ['A* B | C D', 'downAll', 'downReachable'],
    ['C D E* | A B', 'downAll', 'downReachable'],
    ['A B C! | D', 'downUnreachable', 'downReachable'],
    ['A? | B?', 'downAll', 'downAll'],
  ])

  it('counts only the role asked for, and still downs whole sides', () => {
    const { decision, down } = decide(keepMajority({ role: 'core' }), observe('A B | C D E'))
    expect(decision).toBe('downUnreachable')
    expect(down.map((m) => m.nodeId)).toEqual(['C', 'D', 'E'])
    expect(keepMajority().decide(observe('A B | C D E')).decision).toBe('downReachable')
  })

  it('reports its counts as evidence', () => {
    expect(keepMajority().decide(observe('A B | C D')).evidence).toEqual({
      reachable: 2,
      unreachable: 2,
      tieBreaker: 'A',
      why: '2 on this side, 2 on the other: the side of A, the lowest address, survives',
    })
  })
})

describe('keepOldest', () => {
  agrees(keepOldest(), [
    ['A B | C D E', 'downUnreachable', 'downReachable'],
    ['A | B C', 'downReachable', 'downUnreachable'],
    // Of two, the oldest survives: it is alone, and so is the other.
    ['A | B', 'downUnreachable', 'downReachable'],
    ['A* B | C D', 'downAll', 'downReachable'],
  ])

  describe('without downIfAlone', () => {
    agrees(keepOldest({ downIfAlone: false }), [['A | B C', 'downUnreachable', 'downReachable']])
  })
})

describe('staticQuorum', () => {
  agrees(staticQuorum({ quorumSize: 3 }), [
    ['A B C | D E', 'downUnreachable', 'downReachable'],
    ['A B | C D', 'downReachable', 'downReachable'],
    ['A B C | D E F', 'downAll', 'downAll'],
  ])

  it('warns as soon as two sides could have a quorum', () => {
    const { caution } = staticQuorum({ quorumSize: 2, role: 'core' })
    expect(caution?.(observe('A B C D E |').members)).toBeUndefined()
    expect(staticQuorum({ quorumSize: 2 }).caution?.(observe('A B C D |').members)).toMatch(
      /4 members count and quorumSize 2 serves at most 3/,
    )
  })
})

describe('keepReferee', () => {
  agrees(keepReferee({ address: { host: 'b', port: 1 } }), [
    ['A B | C D E', 'downUnreachable', 'downReachable'],
    ['A | C', 'downReachable', 'downReachable'],
  ])

  it("downs all if the referee's side is too small", () => {
    const strategy = keepReferee({ address: 'b:1', downAllIfLessThanNodes: 3 })
    expect(strategy.decide(observe('A B | C D E')).decision).toBe('downAll')
    expect(strategy.decide(observe('A B C | D E')).decision).toBe('downUnreachable')
  })
})

describe('downAll, manual and unsafeAutoDown', () => {
  agrees(downAll(), [['A B | C', 'downAll', 'downAll']])
  agrees(manual(), [['A B | C', 'downNothing', 'downNothing']])
  // Both sides survive: split brain.
  agrees(unsafeAutoDown({ afterMs: 1000 }), [['A B | C', 'downUnreachable', 'downUnreachable']])
})

describe('leaseMajority', () => {
  it('lets the majority request the lease first', () => {
    const rule = leaseMajorityRule({ acquireDelayMs: 3000, releaseAfterMs: 9000 })
    const ask = (partition: string) => rule.decide(observe(partition)).lease
    expect(ask('A B C | D E')).toEqual({ acquireDelayMs: 0, releaseAfterMs: 9000 })
    expect(ask('D E | A B C')).toEqual({ acquireDelayMs: 3000, releaseAfterMs: 9000 })
  })
})

describe('times', () => {
  it('derive from stableAfterMs, and can be disabled', () => {
    const { stableAfterMs, downAllWhenUnstableMs, downRemovalMarginMs } = keepMajority()
    expect({ stableAfterMs, downAllWhenUnstableMs, downRemovalMarginMs }).toEqual({
      stableAfterMs: 20_000,
      downAllWhenUnstableMs: 15_000,
      downRemovalMarginMs: 20_000,
    })
    expect(keepMajority({ stableAfterMs: 5000 }).downAllWhenUnstableMs).toBe(4000)
    for (const off of [0, false] as const)
      expect(keepMajority({ downAllWhenUnstableMs: off }).downAllWhenUnstableMs).toBe(0)
    expect(keepMajority({ downRemovalMarginMs: 0 }).downRemovalMarginMs).toBe(0)
  })

  it('are not among the settings that members must share', () => {
    expect(staticQuorum({ quorumSize: 3, role: 'core', stableAfterMs: 7000 }).settings).toEqual({
      quorumSize: 3,
      role: 'core',
    })
    expect(keepReferee({ address: '[::1]:7' }).settings).toEqual({
      address: '[::1]:7',
      downAllIfLessThanNodes: 1,
    })
    expect(keepMajority().settings).toEqual({})
  })
})

describe('indirectly connected members', () => {
  it('downs all if the remaining members are indirectly connected too', () => {
    const chain = [
      { observer: 'A', subject: 'B' },
      { observer: 'B', subject: 'C' },
    ]
    const observation = { ...observe('A D | B C'), accusations: chain }
    const { decision, down, evidence } = decide(keepMajority(), observation)
    expect([decision, down.length, evidence['effective']]).toEqual(['downIndirectlyConnected', 4, 'downAll'])
  })
})

describe('a custom strategy', () => {
  const own = (decideOwn: () => unknown): DowningStrategy => ({
    name: 'own',
    stableAfterMs: 1000,
    decide: decideOwn as () => Verdict,
  })

  it('downs no member if it throws or returns an invalid decision', () => {
    const faults = [
      own(() => {
        throw new Error('oops')
      }),
      own(() => ({ decision: 'downEverything', evidence: {} })),
      own(() => undefined),
    ]
    for (const strategy of faults) {
      const { decision, down, evidence } = decide(strategy, observe('A | B'))
      expect({ decision, down }).toEqual({ decision: 'downNothing', down: [] })
      expect(evidence['why']).toMatch(/^the strategy (failed|returned)/)
    }
  })

  it('can delegate indirectly connected members to indirectVerdict', () => {
    const observation = {
      ...observe('A B C |'),
      accusations: [
        { observer: 'A', subject: 'B' },
        { observer: 'B', subject: 'A' },
      ],
    }
    const careful = own(() => indirectVerdict(observation) ?? { decision: 'downNothing', evidence: {} })
    expect(decide(careful, observation).down.map((m) => m.nodeId)).toEqual(['A', 'B'])
    expect(indirectVerdict(observe('A B | C'))).toBeUndefined()
  })
})

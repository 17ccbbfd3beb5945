import { expect, it } from 'vitest'
import { Simulation } from '../../../src/lab/sim/simulation.js'
import { strategyOf } from '../../../src/membership/downing/by-name.js'
import { cautionOf, decide, reverse } from '../../../src/membership/downing/decide.js'
import { decideAll } from '../../../src/membership/downing/decide-all.js'
import { decideForSide } from '../../../src/membership/downing/driver.js'
import { quorumObservation } from '../../../src/membership/downing/quorum-observation.js'
import { StableAfterTimer } from '../../../src/membership/downing/stable-after.js'
import { keepMajority } from '../../../src/membership/downing/strategies/keep-majority.js'
import { keepOldest } from '../../../src/membership/downing/strategies/keep-oldest.js'
import { keepReferee } from '../../../src/membership/downing/strategies/keep-referee.js'
import { leaseMajorityRule } from '../../../src/membership/downing/strategies/lease-majority.js'
import { staticQuorum } from '../../../src/membership/downing/strategies/static-quorum.js'
import type { DowningStrategy } from '../../../src/membership/model/downing-strategy.js'
import { DOWNING_DECISIONS } from '../../../src/membership/model/model.js'
import { Scene } from '../scene.js'
import { cleanPartition, observe } from './partitions.js'

it.each<[DowningStrategy, string[], string[]]>([
  [keepMajority(), ['A D | B C', 'B C | A'], ['B C | A D', 'A | B C']],
  [keepMajority({ role: 'core' }), ['B C | A D E'], ['A D E | B C', 'D E | F']],
  [keepOldest(), ['A | B', 'B C | A', 'A B | C D E'], ['B | A', 'A | B C', 'C D E | A B']],
  [keepOldest({ downIfAlone: false }), ['A | B C'], ['B C | A']],
  [keepOldest({ role: 'core' }), ['B C | A D'], ['A D | B C', 'D | E']],
  [staticQuorum({ quorumSize: 2 }), ['B C | A'], ['A | B', 'A B C | D']],
  [staticQuorum({ quorumSize: 2, role: 'core' }), ['A B | C D E'], ['A D | B']],
  [
    keepReferee({ address: 'b:1', downAllIfLessThanNodes: 2 }),
    ['B C | A D E'],
    ['B | A', 'A C | B', 'A C | D'],
  ],
])('determines which side has a quorum: %#', (strategy, enough, tooFew) => {
  const isEnough = (cut: string) => strategy.isEnough?.(observe(cut).members, observe(cut).seenBy)
  expect([...enough, ...tooFew].filter(isEnough)).toEqual(enough)
})

it("uses the referee's newest incarnation, and the first numbered member as the oldest", () => {
  const members = observe('A B C |').members.map((m) => ({
    ...m,
    address: { host: 'a', port: 1 },
    upNumber: m.uid === 'A' ? 0 : 1,
  }))
  const kept = ({ isEnough }: DowningStrategy) =>
    ['A', 'B', 'C'].filter((uid) => isEnough?.(members, new Set([uid])))
  expect([kept(keepReferee({ address: 'a:1' })), kept(keepOldest({ downIfAlone: false }))]).toEqual([
    ['C'],
    ['B'],
  ])
})

it.each([
  [keepOldest(), { oldest: 'A', alone: true }],
  [keepReferee({ address: 'b:1' }), { referee: 'b:1' }],
  [staticQuorum({ quorumSize: 2 }), { quorumSize: 2 }],
])('reports its counts as evidence: %#', (strategy, more) => {
  expect(decide(strategy, observe('B C D? | A')).evidence).toMatchObject({
    reachable: 2,
    unreachable: 1,
    ...more,
  })
})

it('reverses only decisions that would let this side survive', () => {
  expect(
    DOWNING_DECISIONS.map((decision) =>
      reverse({ decision, evidence: {}, down: [] }, observe('A B! | C'))
        .down.map((m) => m.uid)
        .join(''),
    ),
  ).toEqual(['', 'A', 'A', 'AC', 'A', 'A'])
})

it('requests the lease at once for indirectly connected members, and allows time for the answer', () => {
  const rule = leaseMajorityRule({ stableAfterMs: 1000, releaseAfterMs: 7, role: 'core' })
  for (const seen of [{ ...observe('A | B C'), seenBy: new Set('AB') }, observe('A B | C D E')])
    expect(decide(rule, seen).lease).toEqual({ acquireDelayMs: 0, releaseAfterMs: 7 })
  expect(rule.downAllWhenUnstableMs).toBe(8000)
})

it('passes each strategy its options', () => {
  const options = {
    stableAfterMs: 1234,
    role: 'r',
    quorumSize: 3,
    downIfAlone: false,
    referee: 'a:1',
    downAllIfLessThanNodes: 2,
  }
  for (const [name, settings] of [
    ['staticQuorum', { quorumSize: 3, role: 'r' }],
    ['keepMajority', { role: 'r' }],
    ['keepOldest', { downIfAlone: false, role: 'r' }],
    ['keepReferee', { address: 'a:1', downAllIfLessThanNodes: 2 }],
    ['leaseMajority', { role: 'r' }],
    ['downAll', {}],
    ['unsafeAutoDown', {}],
  ] as const)
    expect(strategyOf({ name, ...options })).toMatchObject({ name, settings, stableAfterMs: 1234 })
  expect(strategyOf({ name: 'unsafeAutoDown' })).toMatchObject({
    stableAfterMs: 20_000,
    downRemovalMarginMs: 0,
    perMember: true,
  })
  expect(decideAll(observe('A? B C D | E F?'), keepMajority()).map((w) => w.settings)).toMatchObject([
    {},
    { quorumSize: 3 },
    {},
    { address: 'b:1' },
    {},
    {},
  ])
})

it("warns if a strategy's caution() throws", () => {
  const caution = (): string => {
    throw new Error('broken')
  }
  expect(cautionOf({ ...keepMajority(), caution }, () => [])).toContain('broken')
})

it.each([
  ['downAll', [5], true, 'n1,n2,n3,n4'],
  ['downUnreachable', [4, 5], false, 'n4'],
  ['downNothing', [3, 4, 5], false, ''],
  ['downAll', [], false, ''],
] as const)(
  'with decision %s and %j unreachable, this side loses: %s',
  (decision, missing, hasLost, down) => {
    const s = new Scene(5, { downing: { ...keepMajority(), decide: () => ({ decision, evidence: {} }) } })
    s.move(5, 'exiting')
    s.setVerdicts(missing)
    const verdict = decideForSide(s.context, cleanPartition(quorumObservation(s.context).members), [], false)
    expect([verdict.hasLost, verdict.down.map((m) => m.nodeId).join()]).toEqual([hasLost, down])
  },
)

it('does not count a local pause against a joiner', () => {
  const timing = new StableAfterTimer({ stableAfterMs: 1000 })
  timing.observe([{ uid: 'A', status: 'joining' }], () => false, 100)
  timing.discountPause(300, 500)
  expect([timing.decideAtMs(), timing.isOverdue('A', 1400), timing.isOverdue('A', 1401)]).toEqual([
    1400,
    false,
    true,
  ])
})

it('warns once of a quorum rule that throws', () => {
  const isEnough = (): boolean => {
    throw new Error('broken')
  }
  const sim = new Simulation({ seed: 1, downing: { ...keepMajority({ stableAfterMs: 2000 }), isEnough } })
  const [first, , last] = sim.form(3)
  sim.crash(last!)
  sim.runFor(10_000)
  const warnings = first!.events.filter(
    ({ event }) => event.type === 'downingWarning' && event.warning.includes('isEnough(): Error: broken'),
  )
  expect(warnings).toHaveLength(1)
  expect(first!.state.members).toHaveLength(2)
})

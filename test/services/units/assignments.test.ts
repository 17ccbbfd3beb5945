/** The coordinator's report requests and assignments. */
import { describe, expect, test } from 'vitest'
import type { Member } from '../../../src/membership/model/model.js'
import { Coordinator } from '../../../src/services/units/allocation/coordinator.js'
import type {
  AllocationEffect,
  AllocationMessage,
} from '../../../src/services/units/allocation/machine-io.js'
import { type Offer, unitsOf } from '../../../src/services/units/allocation/offer.js'
import { RecentRemovals } from '../../../src/services/units/allocation/recent-removals.js'
import { UNIT_LIMITS } from '../../../src/services/units/limits.js'
import { member, ScriptedNode, uidOf } from './scripted-node.js'

type Message<T> = Extract<AllocationMessage, { type: T }>
const JOB: Offer = { group: 'job', placement: 'oldest', shards: 0, standBy: undefined }
const HOME: Offer = { ...JOB, placement: 'home' }
const SHARDS: Offer = { ...JOB, placement: 'spread', shards: 25 }
const NEVER = Number.POSITIVE_INFINITY
const standBy = (afterMs: number, handsBack = true): Offer => ({ ...HOME, standBy: { afterMs, handsBack } })

function coordinating(nodeIds = 'ab') {
  const node = new ScriptedNode(nodeIds)
  const removals = new RecentRemovals()
  const sent: string[] = []
  const assignment: Record<string, Message<'orders'>> = {}
  const emit = (effect: AllocationEffect) => {
    if (effect.type !== 'send') return
    sent.push(`${effect.message.type} ${effect.to.at(-1)}`)
    if (effect.message.type === 'orders') assignment[effect.to.slice(-1)] = effect.message
  }
  const coordinator = new Coordinator(uidOf('a'), emit, removals)
  const pass = (ms = 0) => {
    node.clock.runFor(ms)
    const holders = new Set(node.members.flatMap(({ uid, status }) => (status === 'joining' ? [] : uid)))
    const leases = { term: 5, holders, recovered: undefined, dateMs: 60_000 }
    coordinator.settle(node.state, node.clock.nowMs(), leases)
    return sent.splice(0)
  }
  let number = 0
  const report = (nodeId: string, offer?: Offer, given: Partial<Message<'report'>> = {}) => {
    const facts = {
      number: ++number,
      order: assignment[nodeId]?.number ?? 0,
      offers: offer ? [offer] : [],
      holds: [],
    }
    coordinator.receive(uidOf(nodeId), { type: 'report', term: coordinator.term!, ...facts, ...given })
    return pass()
  }
  const begin = (start = { number: 5, assignmentNumbers: 0 }) => {
    coordinator.begin(start)
    for (const nodeId of nodeIds) delete assignment[nodeId]
    return pass()
  }
  const markDowned = (name: string, nodeId: string) =>
    removals.note(
      { type: 'memberRemoved', member: member(name, { nodeId }), cause: 'downed' },
      undefined,
      node.clock.nowMs(),
    )
  const loads = () => [...nodeIds].map((nodeId) => assignment[nodeId]?.units.length ?? 0)
  begin()
  return { node, coordinator, assignment, pass, report, begin, markDowned, loads }
}

describe('a coordinator requests reports', () => {
  test('repeatedly from silent members, and at once from new ones or those that ignored it', () => {
    const { node, coordinator, pass, report } = coordinating()
    const earlier = { term: { number: 4, coordinator: uidOf('f') } }
    report('a')
    expect([coordinator.nextDeadline(), pass(499), pass(1)]).toEqual([500, [], ['ask b']])
    expect(report('a', JOB, earlier)).toEqual([])
    expect(report('b', JOB, { term: { ...earlier.term, number: 5 } })).toEqual([])
    expect(report('b', JOB, earlier)).toEqual(['ask b'])
    node.members = [...node.members, member('c')]
    expect(pass()).toEqual(['ask c'])
    expect(report('b', JOB, earlier)).toEqual(['ask b'])
    expect([...'ab'].map((one) => coordinator.unitsOf(uidOf(one)))).toEqual([new Set(), undefined])
    coordinator.end()
    expect([coordinator.unitsOf(uidOf('a')), coordinator.nextDeadline(), pass(500)]).toEqual([
      undefined,
      NEVER,
      [],
    ])
  })

  test.each([
    ['joining', 1],
    ['up', 0],
    ['leaving', 0],
    ['exiting', 0],
    ['down', 0],
  ] as const)('before it assigns: with a silent member that is %s it assigns %i', (status, count) => {
    const { node, report, loads } = coordinating()
    node.change('b', { status })
    report('a', JOB)
    expect(loads()).toEqual([count, 0])
  })
})

describe('assignments', () => {
  test('are repeated until applied, and a stale report is only acknowledged', () => {
    const { coordinator, report, pass, assignment } = coordinating('a')
    report('a', JOB)
    expect([coordinator.nextDeadline(), pass(499), pass(1)]).toEqual([500, [], ['orders a']])
    report('a', JOB, { holds: ['job'] })
    expect(report('a', undefined, { number: 2 })).toEqual(['orders a'])
    expect([assignment['a'], coordinator.nextDeadline()]).toMatchObject([
      { number: 1, report: 2, units: ['job'], assignmentNumbers: [1] },
      NEVER,
    ])
  })

  test('are numbered from the date up to the limit, and afresh in the next term', () => {
    const { coordinator, report, begin, assignment } = coordinating('a')
    const today = { number: 9, assignmentNumbers: 254 }
    const next = () => {
      report('a', JOB)
      return [coordinator.term?.number, assignment['a']?.assignmentNumbers, coordinator.isExhausted]
    }
    begin(today)
    expect([next(), next()]).toEqual([
      [9, [255], false],
      [9, [], true],
    ])
    report('a', { ...JOB, group: 'other' })
    expect(coordinator.isExhausted).toBe(true)
    expect(begin({ number: 10, assignmentNumbers: 0 })).toEqual(['ask a'])
    expect(next()).toEqual([10, [1], false])
  })

  test.each([HOME, { ...JOB, shards: 2 }])(
    'tell the younger member that %j conflicts, for as long as it does',
    (offer) => {
      const { node, report, assignment, pass } = coordinating()
      node.change('a', { upNumber: 9 })
      report('a', offer)
      report('b', JOB)
      expect([assignment['a']?.mismatched, pass()]).toEqual([['job'], []])
      report('b')
      expect(assignment['a']?.mismatched).toEqual([])
    },
  )

  test.each<Partial<Member>>([{ status: 'leaving' }, { reachability: 'stalled' }, { upNumber: 9 }])(
    'skip a member with %j',
    (changes) => {
      const { node, report, loads } = coordinating()
      node.change('a', changes)
      for (const one of 'ab') report(one, JOB)
      expect(loads()).toEqual([0, 1])
    },
  )

  test.each([
    [JOB, JOB, 0],
    [HOME, HOME, 1],
    [standBy(0), HOME, 0],
    [standBy(0, false), HOME, 1],
    [standBy(0), standBy(0), 1],
  ])('leave a holder of %j beside an older %j with %i', (held, older, count) => {
    const { report, loads } = coordinating()
    report('b', held, { holds: ['job'] })
    report('a', older)
    expect(loads()).toEqual([0, count])
  })

  test('revoke the unit of a leaving member only if another member or a standby can take it', () => {
    const { node, report, loads } = coordinating()
    node.change('b', { status: 'leaving' })
    report('b', HOME, { holds: ['job'] })
    expect(loads()).toEqual([0, 1])
    report('a', standBy(9000))
    expect(loads()).toEqual([0, 0])
  })

  test('prefer an owner to an older backup owner', () => {
    const { report, loads } = coordinating()
    report('a', standBy(0))
    report('b', HOME)
    expect(loads()).toEqual([0, 1])
  })

  test('let a backup owner wait its whole time in a new term', () => {
    const { coordinator, report, pass, begin } = coordinating('a')
    report('a', standBy(1000))
    pass(600)
    begin()
    report('a', standBy(1000))
    expect([coordinator.nextDeadline(), pass(999), pass(1)]).toEqual([1600, [], ['orders a']])
  })

  test.each(['up', 'leaving'] as const)(
    'move a tenth of the shards at once from a member that is %s',
    (status) => {
      const { node, report, pass, loads } = coordinating()
      node.change('a', { status })
      report('a', SHARDS, { holds: unitsOf(SHARDS) })
      report('b', SHARDS)
      pass()
      expect(loads()).toEqual([22, 0])
    },
  )

  test('do not rebalance mixed versions until the membership is stable', () => {
    const { node, coordinator, report, pass } = coordinating('abc')
    node.change('b', { appVersion: '2' })
    report('a', SHARDS, { holds: unitsOf(SHARDS) })
    report('b', SHARDS)
    node.members = node.members.slice(0, -1)
    pass(1000)
    const { rolloutMs } = UNIT_LIMITS
    expect([coordinator.nextDeadline(), pass(rolloutMs - 1), pass(1)]).toEqual([
      rolloutMs + 1000,
      [],
      ['orders a'],
    ])
  })
})

test('a unit returns to a node that crashed twice once the first crash is long ago', () => {
  const { coordinator, markDowned, report, pass } = coordinating()
  markDowned('e', 'a')
  pass(1000)
  markDowned('f', 'a')
  report('b', JOB, { holds: ['job'] })
  report('a', JOB)
  const { crashWindowMs } = UNIT_LIMITS
  expect([coordinator.nextDeadline(), pass(crashWindowMs - 1001), pass(1)]).toEqual([
    crashWindowMs,
    [],
    ['orders b'],
  ])
})

test('members release shards one at a time, and a hung one delays the others only briefly', () => {
  const { coordinator, assignment, pass, report, loads } = coordinating('abc')
  const offer = { ...SHARDS, shards: 40 }
  const all = unitsOf(offer)
  report('a', offer, { holds: all.slice(0, 20) })
  report('b', offer, { holds: all.slice(20) })
  report('c', offer)
  expect(loads()).toEqual([16, 20, 0])
  const follow = (nodeId: string, held: readonly string[] = []) =>
    report(nodeId, offer, { holds: [...(assignment[nodeId]?.units ?? []), ...held] })
  const hanging = all.slice(0, 20).filter((unit) => !assignment['a']?.units.includes(unit))
  for (const _ of [1, 2])
    for (const nodeId of 'abc') follow(nodeId, nodeId === 'a' ? hanging.slice(0, 1) : [])
  expect([loads(), coordinator.nextDeadline()]).toEqual([[14, 20, 5], UNIT_LIMITS.turnMs])
  pass(UNIT_LIMITS.turnMs)
  expect(loads()).toEqual([14, 17, 5])
})

/** One member's allocation machine. The test plays the other members. */
import { describe, expect, test } from 'vitest'
import { makeUid } from '../../../src/base/address.js'
import type { Member } from '../../../src/membership/model/model.js'
import { fencingToken } from '../../../src/services/units/allocation/fencing-token.js'
import { AllocationMachine } from '../../../src/services/units/allocation/machine.js'
import type { AllocationInput, AllocationMessage } from '../../../src/services/units/allocation/machine-io.js'
import type { Offer } from '../../../src/services/units/allocation/offer.js'
import { decodeAllocation } from '../../../src/services/units/io/codec.js'
import { UNIT_LIMITS } from '../../../src/services/units/limits.js'
import { ScriptedNode, uidOf } from './scripted-node.js'
import { wireJson } from './wire-json.js'

type Message<T> = Extract<AllocationMessage, { type: T }>
const JOB: Offer = { group: 'job', placement: 'oldest', shards: 0, standBy: undefined }
const NEVER = Number.POSITIVE_INFINITY
const term = { number: 5, coordinator: uidOf('a') }

function machineOf(self: string, offers = [JOB], isElected = true) {
  const node = new ScriptedNode('abc', self)
  const machine = new AllocationMachine(uidOf(self), 0)
  const submit = (...inputs: AllocationInput[]) => machine.handle(inputs, node.clock.nowMs())
  const receive = (message: AllocationMessage, from = 'a') =>
    submit({ type: 'message', from: uidOf(from), message })
  /** The oldest member that is up wins this term. */
  const elect = (number = 1) => {
    const coordinator = node.members.find(({ status }) => status === 'up')?.uid
    const holders = new Set(node.members.map(({ uid }) => uid))
    const elected = coordinator === uidOf(self) ? { term: number, holders, recovered: undefined } : undefined
    return submit({ type: 'coordination', view: { coordinator, elected, leaseTerm: 0 } })
  }
  const see = (nodeIds = '', changes: Partial<Member> = {}) => {
    for (const nodeId of nodeIds) node.change(nodeId, changes)
    return submit({ type: 'state', state: node.state })
  }
  const pass = (ms: number) => {
    node.clock.runFor(ms)
    return submit({ type: 'deadline' })
  }
  const ask = () => receive({ type: 'ask', term })
  const order = (number: number, units: string[], given: Partial<Message<'orders'>> = {}) =>
    receive({
      type: 'orders',
      term,
      number,
      report: 99,
      units,
      assignmentNumbers: [],
      mismatched: [],
      ...given,
    }).filter(({ type }) => type !== 'send')
  submit(...offers.map((offer) => ({ type: 'offer', offer }) as const))
  see()
  const first = isElected ? elect() : []
  return { node, machine, first, submit, receive, see, pass, ask, order, elect }
}
const asks = (number: number) => Array(2).fill({ message: { type: 'ask', term: { number } } })

describe('a member', () => {
  test('reports until acknowledged, and ignores a stale acknowledgement', () => {
    const { machine, pass, ask, order } = machineOf('b')
    ask()
    expect([499, 1, 499, 1].map((ms) => pass(ms).length)).toEqual([0, 1, 0, 1])
    order(0, [])
    order(0, [], { report: 0 })
    expect(machine.nextDeadline()).toBe(NEVER)
  })

  test('reports once to the requester, and then to its coordinator again', () => {
    const { receive, pass } = machineOf('b')
    expect(receive({ type: 'ask', term: { number: 1, coordinator: uidOf('c') } }, 'c')).toMatchObject([
      { to: uidOf('c') },
    ])
    expect(pass(500)).toMatchObject([{ to: uidOf('a') }])
  })

  test.each([
    [2, 5],
    [5, 6],
  ])('rejects term %i of another coordinator with term %i', (number, later) => {
    const { ask, receive } = machineOf('b')
    ask()
    expect(receive({ type: 'ask', term: { number, coordinator: uidOf('c') } }, 'c')).toMatchObject([
      { to: uidOf('c'), message: { type: 'stale', term: { number: later } } },
    ])
  })

  test.each([
    ['joining', 0],
    ['down', 0],
    ['leaving', 1],
    ['exiting', 1],
  ] as const)('that is %s applies %i assignments', (status, count) => {
    const { ask, see, order } = machineOf('b')
    ask()
    see('b', { status })
    expect([ask().length, order(1, ['job']).length]).toEqual([count, count])
  })

  test('does not answer a non-member', () => {
    expect(machineOf('b').receive({ type: 'ask', term }, 'f')).toEqual([])
  })

  test('applies only newer assignments of its term, with new numbering in each term', () => {
    const { ask, order, receive } = machineOf('b')
    const next = { ...term, number: 6 }
    ask()
    expect(order(2, ['other', 'job'], { assignmentNumbers: [1, 3] })).toEqual([
      { type: 'start', unit: 'job', group: 'job', fence: fencingToken(5, 3) },
    ])
    ask()
    expect(
      [
        order(2, []),
        order(3, [], { term: next }),
        order(3, [], { term: { ...term, coordinator: uidOf('c') } }),
      ].flat(),
    ).toEqual([])
    receive({ type: 'ask', term: next })
    expect(order(1, [], { term: next })).toEqual([{ type: 'stop', unit: 'job', reason: 'handedOver' }])
    expect(order(2, [], { term: next })).toEqual([])
  })

  test('does not match a unit to a group whose name is its prefix', () => {
    const { ask, order } = machineOf('b')
    ask()
    expect(order(1, ['jobs'])).toEqual([])
  })

  test('stops a withdrawn unit once, and does not restart it', () => {
    const { ask, order, submit } = machineOf('b')
    ask()
    for (const [at, units] of [['job'], [], ['job']].entries()) order(at + 1, units)
    order(3, [])
    expect(submit({ type: 'withdraw', group: 'job' })).toMatchObject([
      { message: { offers: [], holds: ['job'] } },
    ])
    expect(submit({ type: 'stopped', unit: 'job' })).toMatchObject([{ message: { holds: [] } }])
    expect(submit({ type: 'stopped', unit: 'job' }, { type: 'withdraw', group: 'job' })).toEqual([])
  })

  test('reports each new offer conflict once', () => {
    const { ask, order } = machineOf('b')
    ask()
    expect(
      [['job', 'other'], ['job'], [], ['job']].map(
        (mismatched, at) => order(at + 1, [], { mismatched }).length,
      ),
    ).toEqual([1, 0, 0, 1])
  })

  test.each(['offers', 'holds', 'nothing'])('with %s reports to a new coordinator if needed', (what) => {
    const { see, submit, elect } = machineOf('c', what === 'offers' ? [JOB] : [])
    if (what === 'holds') expect(submit({ type: 'held', unit: 'job' })).toHaveLength(1)
    expect(see()).toEqual([])
    see('a', { status: 'leaving' })
    expect(elect()).toMatchObject(what === 'nothing' ? [] : [{ to: uidOf('b') }])
  })

  test('without a coordinator needs no timer', () => {
    const { see, machine, elect } = machineOf('b')
    see('abc', { status: 'leaving' })
    elect()
    expect(machine.nextDeadline()).toBe(NEVER)
  })

  test('starts an assignment only under a lease of that term or an earlier one', () => {
    const { ask, order, submit } = machineOf('b')
    const lease = (leaseTerm: number | undefined) =>
      submit({ type: 'coordination', view: { coordinator: uidOf('a'), elected: undefined, leaseTerm } })
    lease(undefined)
    ask()
    expect([order(1, ['job'], { assignmentNumbers: [1] }), lease(6)]).toEqual([[], []])
    expect(lease(5)[0]).toMatchObject({ type: 'start', unit: 'job' })
  })
})

describe('a term', () => {
  const ends = (effects: readonly { type: string }[]) => effects.some(({ type }) => type === 'endTerm')

  test('begins with its election', () => {
    expect(machineOf('a', []).first.slice(0, 2)).toMatchObject(asks(1))
  })

  test('ends when a member has promised another one with the same number', () => {
    const { receive } = machineOf('a')
    expect(ends(receive({ type: 'stale', term: { number: 0, coordinator: '' } }, 'b'))).toBe(false)
    expect(ends(receive({ type: 'stale', term: { number: 1, coordinator: uidOf('b') } }, 'b'))).toBe(true)
  })

  test('ends when units have run in a later term, but not in the same term', () => {
    const { submit } = machineOf('a')
    expect([1, 2].map((number) => ends(submit({ type: 'termSeen', number })))).toEqual([false, true])
  })

  test('follows the latest clock', () => {
    const { see, machine } = machineOf('a')
    see('b', { uid: makeUid(70_000, 0) })
    expect(machine.termMin(3000)).toBe(73)
  })
})

describe('fencing tokens of the previous cluster', () => {
  function founder() {
    const made = machineOf('a', [], false)
    const { node, see, submit, elect } = made
    const all = node.members
    node.members = [node.self]
    see()
    submit({ type: 'event', event: { type: 'clusterFounded', why: '', returning: ['b'] } })
    submit({ type: 'offer', offer: JOB })
    expect(elect()).toEqual([])
    return { ...made, all }
  }

  test('delay assignments until the returning members are up', () => {
    const { node, see, all } = founder()
    node.members = all
    expect(see('b', { status: 'joining' })).toEqual([])
    expect(see('b', { status: 'up' }).slice(0, 2)).toMatchObject(asks(1))
  })

  test('stop delaying assignments if those members do not join', () => {
    const { machine, pass } = founder()
    expect(pass(UNIT_LIMITS.returningMs - 1)).toEqual([])
    expect(machine.nextDeadline()).toBe(UNIT_LIMITS.returningMs)
    expect(pass(1).at(-1)).toMatchObject({ message: { type: 'orders', units: ['job'] } })
  })

  test('are reported to a coordinator whose term is lower', () => {
    const { submit, ask } = machineOf('b')
    submit({ type: 'termSeen', number: 9 })
    expect(ask()).toMatchObject([{ message: { type: 'stale', term: { number: 9 } } }])
  })
})

describe('a message', () => {
  const standBy = { afterMs: 0, handsBack: false }
  const offer = { ...JOB, shards: 4096, standBy }
  const report = {
    type: 'report',
    term: { ...term, number: 2 ** 40 },
    number: 1,
    order: 0,
    offers: [offer],
    holds: ['x'.repeat(136)],
  }
  const assignment = {
    type: 'orders',
    term,
    number: 0,
    report: 0,
    units: ['x'],
    assignmentNumbers: [0],
    mismatched: ['y'],
  }
  const read = (value: unknown) => decodeAllocation(wireJson(value))

  test.each([
    ['offers', UNIT_LIMITS.offersMax, report],
    ['holds', UNIT_LIMITS.unitsMax, report],
    ['units', UNIT_LIMITS.unitsMax, assignment],
    ['assignmentNumbers', UNIT_LIMITS.unitsMax, assignment],
    ['mismatched', UNIT_LIMITS.offersMax, assignment],
  ])('limits %s to %i items', (key, max, message) => {
    const [item] = Reflect.get(message, key)
    const isRead = (count: number) => read({ ...message, [key]: Array(count).fill(item) }) !== undefined
    expect([isRead(max), isRead(max + 1)]).toEqual([true, false])
  })

  test.each([report, assignment])('$type is read at all its limits', (message) => {
    expect(read(message)).toEqual(message)
  })

  test.each<object>([
    { type: 'other' },
    { number: 0 },
    { number: 1.5 },
    { order: -1 },
    ...[
      null,
      { ...term, number: 2 ** 40 + 1 },
      { ...term, number: -1 },
      { number: 1, coordinator: '' },
      { number: 0, coordinator: 'x' },
    ].map((wrong) => ({ term: wrong })),
    ...['', 1, 'x'.repeat(137)].map((name) => ({ holds: [name] })),
    ...(['offers', 'holds'] as const).flatMap((key) => [{ [key]: [null] }, { [key]: 'x' }]),
    ...[
      { group: '' },
      { placement: 'x' },
      { shards: -1 },
      { shards: 4097 },
      { standBy: null },
      { standBy: { afterMs: 0 } },
      { standBy: { handsBack: true } },
    ].map((wrong) => ({ offers: [{ ...offer, ...wrong }] })),
    ...[{ report: -1 }, { assignmentNumbers: [-1] }].map((wrong) => ({ ...assignment, ...wrong })),
  ])('is rejected with %j', (wrong) => {
    expect(read({ ...report, ...wrong })).toBeUndefined()
  })
})

/** One member's allocation machine. The test plays the other members. */
import { describe, expect, test } from 'vitest'
import { makeUid } from '../../../src/core/model/address.js'
import type { Member } from '../../../src/core/model/model.js'
import { fencingToken } from '../../../src/services/units/allocation/fencing-token.js'
import { AllocationMachine } from '../../../src/services/units/allocation/machine.js'
import type {
  AllocationInput,
  AllocationMessage,
  DownedEntry,
} from '../../../src/services/units/allocation/machine-io.js'
import type { Offer } from '../../../src/services/units/allocation/offer.js'
import { decodeAllocation } from '../../../src/services/units/io/codec.js'
import { UNIT_LIMITS } from '../../../src/services/units/limits.js'
import { lower, member, ScriptedNode, uidOf } from './scripted-node.js'
import { wireJson } from './wire-json.js'

type Message<T> = Extract<AllocationMessage, { type: T }>
const JOB: Offer = { group: 'job', placement: 'oldest', shards: 0, standBy: undefined }
const NEVER = Number.POSITIVE_INFINITY
const term = { number: 5, coordinator: uidOf('a') }

function machineOf(self: string, offers = [JOB]) {
  const node = new ScriptedNode('abc', self)
  const machine = new AllocationMachine(uidOf(self), 0)
  const submit = (...inputs: AllocationInput[]) => machine.handle(inputs, node.clock.nowMs())
  const receive = (message: AllocationMessage, from = 'a') =>
    submit({ type: 'message', from: uidOf(from), message })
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
  const report = (downed: DownedEntry[] = []) =>
    receive({ type: 'report', term, number: 1, order: 0, offers: [], holds: [], downed }, 'c')
  const remove = (nodeId: string, cause: 'downed' | 'left' = 'downed', mayRunOn = cause === 'downed') =>
    submit({
      type: 'event',
      event: {
        type: 'memberRemoved',
        member: member(nodeId),
        cause,
        ...(mayRunOn && { downRemovalMarginMs: 1000 }),
      },
    })
  const ownReport = () => (ask()[0] as { message: Message<'report'> }).message
  submit(...offers.map((offer) => ({ type: 'offer', offer }) as const))
  const first = see()
  return { node, machine, first, submit, receive, see, pass, ask, order, report, remove, ownReport }
}
const asks = (number: number) => Array(2).fill({ message: { type: 'ask', term: { number } } })

describe('a member', () => {
  test('reports until acknowledged, and ignores a stale acknowledgement', () => {
    const { machine, pass, ask, order } = machineOf('b')
    ask()
    expect([499, 1, 499, 1].map((ms) => pass(ms).length)).toEqual([0, 1, 0, 1])
    expect(machine.isReleased).toBe(false)
    order(0, [])
    order(0, [], { report: 0 })
    expect([machine.isReleased, machine.nextDeadline()]).toEqual([true, NEVER])
  })

  test('reports once to the requester, and then to the oldest member again', () => {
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
    const { ask, order, submit, machine } = machineOf('b')
    ask()
    for (const [at, units] of [['job'], [], ['job']].entries()) order(at + 1, units)
    order(3, [])
    expect(machine.isReleased).toBe(false)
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
    const { see, submit } = machineOf('c', what === 'offers' ? [JOB] : [])
    if (what === 'holds') expect(submit({ type: 'held', unit: 'job' })).toHaveLength(1)
    expect(see()).toEqual([])
    expect(see('a', { status: 'leaving' })).toMatchObject(what === 'nothing' ? [] : [{ to: uidOf('b') }])
  })

  test('without a coordinator waits only for its own units', () => {
    const { see, machine, submit } = machineOf('b')
    see('abc', { status: 'leaving' })
    expect([machine.isReleased, machine.nextDeadline()]).toEqual([true, NEVER])
    submit({ type: 'held', unit: 'job' })
    expect(machine.isReleased).toBe(false)
  })
})

describe('a term', () => {
  test('begins only when a member uses units', () => {
    const { first, report } = machineOf('a', [])
    expect(first).toEqual([])
    expect(report()).toMatchObject(asks(6))
  })

  test('supersedes another with the same number, after a delay', () => {
    const { receive, pass } = machineOf('a')
    expect(receive({ type: 'stale', term: { number: 1, coordinator: uidOf('b') } }, 'b')).toEqual([])
    receive({ type: 'stale', term: { number: 0, coordinator: '' } }, 'b')
    expect([pass(499), pass(1)]).toMatchObject([[], asks(2)])
  })

  test('ends when units have run in a later term, but not in the same term', () => {
    const { node, see, submit, machine } = machineOf('a')
    node.members = [node.self]
    see()
    submit({ type: 'termSeen', number: 1 })
    expect(machine.nextDeadline()).toBe(NEVER)
    submit({ type: 'termSeen', number: 2 })
    expect(machine.nextDeadline()).toBe(500)
  })

  test('ends when its coordinator is fenced, and the next follows the latest clock', () => {
    const { node, see, machine, pass } = machineOf('a')
    node.fenced = true
    pass(2000)
    see('b', { uid: makeUid(70_000, 0) })
    expect(machine.nextDeadline()).toBe(NEVER)
    pass(3000)
    node.fenced = false
    expect(see()).toMatchObject(asks(73))
  })
})

describe('fencing tokens of the previous cluster', () => {
  function founder() {
    const made = machineOf('a', [])
    const { node, see, submit } = made
    const all = node.members
    node.members = [node.self]
    see()
    submit({ type: 'event', event: { type: 'clusterFounded', why: '', returning: ['b'] } })
    expect(submit({ type: 'offer', offer: JOB })).toEqual([])
    return { ...made, all }
  }

  test('delay assignments until the returning members are up', () => {
    const { node, see, all } = founder()
    node.members = all
    expect(see('b', { status: 'joining' })).toEqual([])
    expect(see('b', { status: 'up' })).toMatchObject(asks(1))
  })

  test('stop delaying assignments if those members do not join', () => {
    const { machine, pass } = founder()
    expect(pass(UNIT_LIMITS.returningMs - 1)).toEqual([])
    expect(machine.nextDeadline()).toBe(UNIT_LIMITS.returningMs)
    expect(pass(1)).toMatchObject([{ type: 'start', unit: 'job' }])
  })

  test('are reported to a coordinator whose term is lower', () => {
    const { submit, ask } = machineOf('b')
    submit({ type: 'termSeen', number: 9 })
    expect(ask()).toMatchObject([{ message: { type: 'stale', term: { number: 9 } } }])
  })
})

describe('the tracking of downed members', () => {
  test('includes a member that fell silent while leaving', () => {
    const { remove, ownReport } = machineOf('b')
    remove('e', 'left', true)
    expect(ownReport().downed).toMatchObject([{ nodeId: 'e', forMs: 11_000 }])
  })

  test('excludes local pauses from the margin, and leaves no deadline', () => {
    const { remove, pass, ownReport, order, machine } = machineOf('b')
    remove('e', 'left')
    remove('f')
    pass(2000)
    expect(ownReport().downed).toEqual([{ uid: uidOf('f'), nodeId: 'f', host: 'f', forMs: 9000 }])
    pass(2001)
    pass(0.5)
    expect(ownReport().downed).toMatchObject([{ forMs: 8000 }])
    order(0, [])
    expect(machine.nextDeadline()).toBe(5001.5)
    for (const ms of [2000, 2000, 2000, 1999.5]) pass(ms)
    expect([machine.nextDeadline(), ownReport().downed]).toEqual([NEVER, []])
  })

  test('accepts reports, except about current members and recently expired entries', () => {
    const { remove, pass, ownReport, report } = machineOf('b')
    const reminded = () => {
      remove('e', 'left')
      report([...'cf'].map((nodeId) => ({ uid: uidOf(nodeId), nodeId, host: 'h', forMs: 100 })))
      return ownReport().downed
    }
    expect(reminded()).toMatchObject([{ nodeId: 'f', host: 'h', forMs: 100 }])
    pass(100)
    pass(10_000)
    expect(reminded()).toEqual([])
    pass(1)
    expect(reminded()).toHaveLength(1)
  })

  test.each<Partial<Member>>([{ status: 'down' }, { reachability: 'unreachable' }])(
    'records refusals of a member with %j until it is reachable',
    (changes) => {
      const { see, submit, pass, ownReport } = machineOf('b')
      const refused = (nodeId: string) =>
        submit({ type: 'dialFailed', address: member(nodeId).address, isRefused: true }).length
      see('c', changes)
      expect([refused('a'), refused('c')]).toEqual([0, 1])
      pass(100.5)
      expect([refused('c'), see(), ownReport().refusals]).toEqual([0, [], [{ uid: uidOf('c'), forMs: 100 }]])
      pass(UNIT_LIMITS.downedMsMax)
      expect(ownReport().refusals).toMatchObject([{ forMs: UNIT_LIMITS.downedMsMax }])
      expect(see('c', member('c'))).toMatchObject([{ message: { refusals: [] } }])
    },
  )

  test('reports only the latest refusals, within the codec limit', () => {
    lower(UNIT_LIMITS, { downedMax: 1 })
    const { see, submit, ownReport } = machineOf('b')
    see('ac', { reachability: 'unreachable' })
    for (const nodeId of 'ac')
      submit({ type: 'dialFailed', address: member(nodeId).address, isRefused: true })
    expect(ownReport().refusals).toMatchObject([{ uid: uidOf('c') }])
  })
})

describe('a message', () => {
  const gone = { uid: uidOf('f'), forMs: UNIT_LIMITS.downedMsMax }
  const [dead, standBy] = [
    { ...gone, nodeId: 'f' },
    { afterMs: 0, handsBack: false },
  ]
  const offer = { ...JOB, shards: 4096, standBy }
  const report = {
    type: 'report',
    term: { ...term, number: 2 ** 40 },
    number: 1,
    order: 0,
    offers: [offer],
    holds: ['x'.repeat(136)],
    downed: [dead],
    refusals: [gone],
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
    ['downed', UNIT_LIMITS.downedMax, report],
    ['refusals', UNIT_LIMITS.downedMax, report],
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

  const wrongGone = [{ uid: 'f' }, { forMs: -1 }, { forMs: gone.forMs + 1 }]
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
    ...(['offers', 'holds', 'downed', 'refusals'] as const).flatMap((key) => [
      { [key]: [null] },
      { [key]: 'x' },
    ]),
    ...[
      { group: '' },
      { placement: 'x' },
      { shards: -1 },
      { shards: 4097 },
      { standBy: null },
      { standBy: { afterMs: 0 } },
      { standBy: { handsBack: true } },
    ].map((wrong) => ({ offers: [{ ...offer, ...wrong }] })),
    ...[...wrongGone, { nodeId: 1 }].map((wrong) => ({ downed: [{ ...dead, ...wrong }] })),
    ...wrongGone.map((wrong) => ({ refusals: [{ ...gone, ...wrong }] })),
    ...[{ report: -1 }, { assignmentNumbers: [-1] }].map((wrong) => ({ ...assignment, ...wrong })),
  ])('is rejected with %j', (wrong) => {
    expect(read({ ...report, ...wrong })).toBeUndefined()
  })
})

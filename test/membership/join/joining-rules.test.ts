import { expect, it } from 'vitest'
import { NO_UID } from '../../../src/base/address.js'
import { FormationTracker } from '../../../src/membership/founding/formation-facts.js'
import { Joining } from '../../../src/membership/join/joining.js'
import type { MemberStatus } from '../../../src/membership/model/model.js'
import { at, delta, entry, peer, range, Scene, type Setup, uid } from '../scene.js'

const WELCOME = delta({ members: [entry(1)] })

/** Linked to its seeds 2 and 3. */
function setUp(setup: Setup = {}) {
  const s = new Scene(0, { seeds: [at(2), at(3)], ...setup })
  const joining = new Joining(s.context, new FormationTracker(s.context))
  joining.start()
  joining.linkUp(peer(2))
  joining.linkUp(peer(3))
  s.effects()
  const ack = (n: number, founder = 2) => {
    joining.ack(uid(n), uid(founder))
    return s
  }
  const nack = (n: number, reason: 'closing' | 'notJoined' = 'notJoined') =>
    joining.nack(uid(n), { type: 'initJoinNack', reason, named: NO_UID })
  return { s, joining, ack, nack, step: s.stepper(() => joining.tick()) }
}

function admitted(status: MemberStatus = 'joining') {
  const all = setUp()
  all.s.admit(1, { status })
  all.s.add(2)
  all.joining.enter()
  return all
}

it('does nothing before it is started, and starts once', () => {
  const s = new Scene(0, { seeds: [at(2)] })
  const joining = new Joining(s.context, new FormationTracker(s.context))
  joining.linkUp(peer(2))
  joining.order()
  joining.removed()
  s.time(50_000)
  joining.tick()
  expect([s.effects(), joining.nextDeadline()]).toEqual([[], undefined])
  joining.start()
  joining.start()
  joining.tick()
  joining.releaseLinks()
  expect(s.effects()).toEqual(['connect 2', 'initJoin 2', 'disconnect 2'])
  expect(joining.nextDeadline()).toBe(50_500)
})

it('repeats its request to one member, and asks others if that one is silent', () => {
  const { s, joining, ack, step } = setUp()
  s.time(7000)
  ack(9)
  ack(2)
  expect(ack(3).effects()).toEqual(['join 2'])
  expect(step().effects()).toEqual(['join 2'])
  expect(step(7499).effects()).toEqual([])
  joining.linkUp(peer(2))
  joining.linkUp(peer(3))
  expect(s.effects()).toEqual(['join 2'])
  s.time(8000)
  joining.pending(uid(2))
  expect(step(13_500).effects()).toEqual(['join 2'])
  joining.pending(uid(3))
  expect(step(14_000).effects()).toEqual(['initJoin 2', 'initJoin 3'])
  expect(joining.expectsWelcome(uid(2), WELCOME)).toBe(true)
  joining.linkDown(uid(2))
  expect(joining.expectsWelcome(uid(2), WELCOME)).toBe(false)
  expect(step(14_500).effects()).toEqual(['probe 2', 'initJoin 3'])
})

it('extends the timeout once if removing the predecessor closes the link', () => {
  const { s, joining, ack, step } = setUp()
  const dueMs = [3000, 29_900, 30_300].map((ms) => {
    s.time(ms)
    joining.linkUp(peer(2))
    ack(2)
    joining.pending(uid(2))
    expect(joining.isPlaceHeld).toBe(true)
    joining.linkDown(uid(2))
    expect(joining.isPlaceHeld).toBe(false)
    return joining.answerDueMs
  })
  expect(dueMs).toEqual([3500, 30_400, 30_400])
  s.effects()
  expect(step(30_399).effects()).toEqual(['probe 2', 'initJoin 3'])
  expect(step(30_400).effects()).toEqual([expect.stringContaining('joinTimeout')])
})

it('accepts a welcome or refusal only from the asked member', () => {
  const { s, joining, ack } = setUp()
  ack(2).effects()
  expect(joining.expectsWelcome(uid(3), WELCOME)).toBe(false)
  expect(
    joining.expectsWelcome(uid(2), delta({ members: [entry(2), entry(1, { status: 'removed' })] })),
  ).toBe(false)
  for (const n of [3, 2]) joining.refused(uid(n), 'olderIncarnation', [], uid(7))
  expect(s.context.takeEffects()).toEqual([
    {
      type: 'terminate',
      reason: 'joinRefused',
      detail: 'olderIncarnation',
      next: { above: uid(7), seeds: [at(2)] },
    },
  ])
})

it('redials members, and only members, whose link closes', () => {
  const { s, joining, ack, nack } = setUp()
  for (const n of [6, 7, 8, 9]) joining.linkUp(peer(n))
  for (const n of [7, 6, 8]) ack(n)
  for (const n of [6, 8]) nack(n)
  joining.pending(uid(9))
  s.effects()
  for (const n of [6, 7, 8, 9]) joining.linkDown(uid(n))
  expect(ack(2).effects()).toEqual(['connect 7', 'connect 9', 'join 2'])
})

it.each([
  [3, uid(9), 0, true],
  [3, uid(2), 20_000, false],
  [2, uid(9), 0, false],
  [3, undefined, 9999, false],
  [3, undefined, 10_000, true],
])('does not ask a second cluster to admit the same incarnation: %#', (by, founder, ms, ends) => {
  const { s, joining, ack } = setUp()
  ack(2)
  joining.linkDown(uid(2))
  joining.linkUp(peer(2))
  s.time(ms)
  joining.ack(uid(by), founder)
  expect(s.context.ended).toBe(ends)
})

it('may join another cluster once the first has declined', () => {
  const { ack, nack } = setUp()
  ack(2)
  nack(2, 'closing')
  expect(ack(3, 9).effects()).toEqual(['join 2', 'join 3'])
})

it('retries without its configuration digest if a difference is allowed', () => {
  const { s, joining, ack } = setUp({ enforceConfiguration: false, configuration: ['a=1', 'b=1'] })
  const refuse = s.stepper(() =>
    joining.refused(uid(2), 'incompatibleConfiguration', ['a=2', 'b=1'], undefined),
  )
  ack(2).effects()
  expect(refuse().context.takeEffects()).toMatchObject([
    { event: { by: peer(2), here: ['a=1'], there: ['a=2'] } },
    { message: { request: { configuration: undefined } } },
  ])
})

it('ignores the refusal of a repeated request once it has dropped its digest', () => {
  const { s, joining, ack, step } = setUp({ enforceConfiguration: false, configuration: ['a=1'] })
  const refuse = s.stepper(() => joining.refused(uid(2), 'incompatibleConfiguration', ['a=2'], undefined))
  ack(2).effects()
  expect(step(s.context.settings.joinRetryMs).effects()).toEqual(['join 2'])
  refuse().effects()
  expect(refuse().effects()).toEqual([])
  expect(s.context.ended).toBe(false)
})

it('ends at a difference of the configuration that is not allowed', () => {
  const { s, joining, ack } = setUp({ configuration: ['a=1', 'b=1'] })
  ack(2).effects()
  joining.refused(uid(2), 'incompatibleConfiguration', ['a=2', 'b=1'], undefined)
  expect(s.context.takeEffects()).toMatchObject([
    { detail: 'incompatibleConfiguration: here a=1; there a=2' },
  ])
})

it.each([
  [4999, 30_000],
  [5000, 35_000],
  [50_000, 40_000],
])('after a pause of %i ms, times out at %i', (gapMs, endMs) => {
  const { s, joining, step } = setUp()
  s.time(10_000)
  joining.discountPause(gapMs)
  expect(step(endMs - 1).context.ended).toBe(false)
  expect(joining.nextDeadline()).toBe(endMs)
  expect(step(endMs).effects().at(-1)).toBe('terminate joinTimeout')
})

it.each([
  ['closing', true],
  ['silent', false],
])('as a seed beside a member that is %s, times out: %s', (how, ends) => {
  const { s, joining, nack, step } = setUp({ seeds: [1, 2, 3].map(at) })
  joining.pending(uid(2))
  s.time(29_500)
  if (how === 'closing') nack(2, 'closing')
  expect(step(30_000).context.ended).toBe(ends)
})

it.each([
  [30_000, 11_000],
  [8000, 5000],
])('with joinTimeoutMs %i, founds no cluster before %i after hearing a member', (joinTimeoutMs, ms) => {
  const { s, joining, nack, step } = setUp({ seeds: [at(1), at(2)], foundAloneAfterMs: 2000, joinTimeoutMs })
  nack(2, 'closing')
  s.time(1000)
  joining.linkDown(uid(2))
  expect(step(ms - 1).status(1)).toBeUndefined()
  expect(joining.nextDeadline()).toBe(ms)
  step(ms)
  expect(step(ms + 1000).status(1)).toBe('up')
})

it('stops asking a silent peer until it reconnects', () => {
  const { s, joining, step } = setUp()
  for (const n of range(1, 40)) step(n * 500)
  expect(s.effects()).toHaveLength(62)
  joining.linkUp(peer(2))
  expect(s.effects()).toEqual(['initJoin 2'])
})

it.each(['joining', 'weaklyUp'] as const)(
  'retries while %s, and accepts one response per attempt',
  (status) => {
    const { s, joining, ack } = admitted(status)
    ack(3)
    expect(ack(2).effects()).toEqual(['join 2'])
    expect([1, 2].map(() => joining.expectsWelcome(uid(2), WELCOME))).toEqual([true, false])
    ack(2)
    joining.refused(uid(2), 'clusterFull', [], undefined)
    joining.refused(uid(2), 'olderIncarnation', [], uid(5))
    expect(s.context.ended).toBe(false)
    ack(2)
    joining.refused(uid(2), 'olderIncarnation', [], uid(5))
    expect(s.context.ended).toBe(true)
    expect(joining.nextDeadline()).toBe(30_000)
  },
)

it('does not retry once it is up or leaving', () => {
  expect(admitted('up').ack(2).effects()).toEqual([])
  expect(admitted('up').joining.nextDeadline()).toBeUndefined()
  expect(admitted('leaving').ack(2).effects()).toEqual(['terminate left'])
})

it.each([
  ['joining', 'joinRefused', 8000],
  ['weaklyUp', 'joinTimeout', 30_000],
  ['leaving', 'left', 30_000],
] as const)('ends as a %s joiner if the members that were up are gone', (status, reason, cutOffMs) => {
  const one = admitted(status)
  one.s.move(2, 'down')
  expect(one.step().effects()).toEqual([`terminate ${reason}`])
  const { s, step } = admitted(status)
  s.setVerdicts([2])
  step(1000)
  expect(step(cutOffMs - 1).effects()).toEqual([])
  expect(step(cutOffMs).effects()).toEqual([`terminate ${reason}`])
})

it('allows time for a direct probe whenever the last member becomes unreachable', () => {
  const { s, step, joining } = admitted()
  for (const atMs of [29_500, 40_000]) {
    s.setVerdicts([])
    step(atMs - 1)
    s.setVerdicts([2])
    expect([step(atMs).effects(), joining.nextDeadline()]).toEqual([[], atMs + 2000])
    expect(step(atMs + 1999).effects()).toEqual([])
  }
  expect(step(42_000).effects()).toEqual(['terminate joinTimeout'])
})

it('is not orphaned by members that leave gracefully', () => {
  const { s, step } = admitted()
  s.add(3)
  s.remove(3)
  for (const status of ['leaving', 'exiting'] as const) {
    s.move(2, status)
    expect(step().context.ended).toBe(false)
  }
  s.remove(2, 'left')
  expect(step().context.ended).toBe(true)
  const other = admitted()
  other.s.remove(2, 'left')
  other.s.admit(3, { status: 'down' })
  expect(other.step().context.ended).toBe(false)
})

it('discounts a pause from foundAloneAfterMs, and reports the returning members', () => {
  const { s, joining, step } = setUp({ seeds: [1, 2, 3, 4].map(at), foundAloneAfterMs: 2000 })
  joining.nack(uid(2), { type: 'initJoinNack', reason: 'notJoined', named: NO_UID, remembers: true })
  s.time(500)
  joining.discountPause(500)
  expect(step(2499).status(1)).toBeUndefined()
  expect(step(2500).events().at(-1)).toMatchObject({ type: 'clusterFounded', returning: ['n2'] })
  expect(s.state.lineage).toEqual({ generation: 0, founder: uid(1), peak: 1 })
})

it('keeps waiting while no member is up, or one that is up is reachable', () => {
  const { s, joining, step } = setUp()
  s.admit(1)
  joining.enter()
  expect([step(30_000).effects(), joining.nextDeadline()]).toEqual([[], undefined])
  s.add(2)
  expect(step().effects()).toEqual([])
})

it.each([
  ['goes to another cluster', 3, [], true],
  ['goes to the cluster that it was sent to', 3, [at(3)], true],
  ['stays where it was sent', 3, [at(2)], false],
  ['stays where there is no other cluster', 2, [], false],
])('a joiner blocked by its predecessor for half of the timeout %s', (_, founder, clusterAt, goes) => {
  const { s, joining, ack, step } = setUp({ clusterAt, joinTimeoutMs: 10_000 })
  ack(2)
  ack(3, founder)
  s.time(4500)
  joining.pending(uid(2))
  expect([4999, 5000].map((ms) => step(ms).context.ended)).toEqual([false, goes])
})

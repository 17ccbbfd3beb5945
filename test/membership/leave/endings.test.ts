import { expect, it } from 'vitest'
import { Broadcasts } from '../../../src/membership/gossip/broadcasts.js'
import { GossipLinks } from '../../../src/membership/gossip/gossip-links.js'
import { ExitConfirmations } from '../../../src/membership/leave/exit-confirmations.js'
import { Leaving } from '../../../src/membership/leave/leaving.js'
import type { MemberEntry } from '../../../src/membership/model/model.js'
import { Quarantine } from '../../../src/membership/reachability/quarantine.js'
import { at, delta, entry, peer, presence, range, Scene, uid } from '../scene.js'

const CONFIRMATION = delta({ presences: [presence(2, { seq: 50, exitConfirmed: true })] })

function setUpConfirmations() {
  const s = new Scene(5)
  const confirmations = new ExitConfirmations(s.context)
  s.move(2, 'down')
  s.move(4, 'down')
  s.setVerdicts([5])
  return {
    s,
    confirmations,
    isTaken: () => {
      confirmations.evaluate()
      confirmations.receive(uid(2), CONFIRMATION)
      return s.state.presences.has(uid(2))
    },
  }
}

it.each([
  [31, true],
  [32, false],
  [33, false],
])('merges an exit confirmation together with %i buffered deltas: %s', (count, expected) => {
  const { s, confirmations, isTaken } = setUpConfirmations()
  for (const n of range(1, count))
    confirmations.receive(
      uid(2),
      delta({ members: [entry(10 + n)], presences: [presence(2), presence(3, { exitConfirmed: true })] }),
    )
  expect(s.effects()).toHaveLength(count)
  expect([isTaken(), s.status(11) === 'up']).toEqual([expected, expected])
  s.effects()
  isTaken()
  expect(s.effects()).toHaveLength(expected ? 0 : 1)
})

it.each<[number, Partial<MemberEntry>, boolean]>([
  [3, { status: 'down' }, false],
  [3, { status: 'removed', cause: 'downed' }, false],
  [3, { status: 'removed', cause: 'left' }, true],
  [4, { status: 'down' }, true],
  [5, { status: 'down' }, true],
  [9, { status: 'down' }, true],
])('accepts the exit confirmation of a member that sees %i as %o: %s', (n, more, expected) => {
  const { confirmations, isTaken } = setUpConfirmations()
  confirmations.receive(uid(2), delta({ members: [entry(n, more)] }))
  expect(isTaken()).toBe(expected)
})

it('drops the buffered deltas of a removed member', () => {
  const { s, confirmations, isTaken } = setUpConfirmations()
  confirmations.receive(uid(2), delta({ members: [entry(9)] }))
  s.remove(2)
  isTaken()
  expect(s.status(9)).toBeUndefined()
})

it('closes each link to a member that left once, after two seconds', () => {
  const s = new Scene(5)
  const links = new GossipLinks(s.context, () => {})
  const leaving = new Leaving(s.context, links)
  const step = s.stepper(() => leaving.closeLingeringLinks())
  for (const n of [2, 4, 5]) links.up(peer(n), n)
  for (const n of [2, 3, 4]) s.remove(n, 'left')
  step()
  links.up(peer(3), 3)
  links.down(uid(4), 4)
  step(1000)
  expect(leaving.nextDeadline()).toBe(2000)
  expect([1999, 2000, 3000, 9000].map((ms) => step(ms).effects().join())).toEqual([
    '',
    'disconnect 2',
    'disconnect 3',
    '',
  ])
})

it.each(['left', 'downed'] as const)('confirms its exit once, and terminates when removed: %s', (cause) => {
  const s = new Scene(2)
  const leaving = new Leaving(s.context, new GossipLinks(s.context, () => {}))
  leaving.confirmDown()
  s.move(1, 'exiting')
  s.time(100)
  expect([leaving.confirmExit(), leaving.confirmExit(), leaving.nextDeadline()]).toEqual([true, false, 5100])
  s.remove(1, cause)
  expect(leaving.termination()?.reason).toBe(cause)
  s.context.end(cause, '')
  s.context.end('yielded', '')
  expect(s.effects()).toEqual([`terminate ${cause}`])
})

it('quarantines with the first reason, never itself, and until the tombstone is pruned', () => {
  const s = new Scene(4)
  const quarantine = new Quarantine(s.context)
  const all = () => {
    quarantine.evaluate()
    return quarantine.all().map((q) => `${q.nodeId} ${q.reason}`)
  }
  quarantine.add(peer(3), 'operator')
  for (const n of [1, 2, 3]) s.remove(n)
  s.remove(4, 'left')
  expect(all()).toEqual(['n2 removedAfterDown', 'n3 operator'])
  s.forget(2)
  expect([all(), quarantine.has(uid(2))]).toEqual([['n3 operator'], false])
})

it('dials any incarnation once the requester that named one has released the address', () => {
  const { context } = new Scene(0)
  const { dialTargets } = context
  const address = at(2)
  dialTargets.connect('search', address)
  dialTargets.connect('messages', address, uid(2))
  dialTargets.connect('joining', address)
  dialTargets.disconnect('meeting', address)
  dialTargets.disconnect('messages', address)
  dialTargets.connect('messages', address)
  dialTargets.disconnect('messages', address)
  dialTargets.setTargets('search', [])
  dialTargets.closeIfUnused(address)
  expect(context.takeEffects()).toEqual(
    [undefined, uid(2), undefined].map((named) => ({ type: 'connect', address, uid: named })),
  )
})

it('expires broadcasts with the last one, and keeps no more than the limit', () => {
  const s = new Scene(2)
  const all = new Broadcasts(s.context)
  const bytes = Uint8Array.of(1)
  const kept = (ms: number) => {
    s.time(ms)
    all.evaluate(s.viewOf)
    return s.state.broadcasts.get(uid(1))?.broadcasts
  }
  for (const n of range(0, 16)) {
    s.time(n)
    all.send('a', bytes)
  }
  bytes[0] = 2
  expect(kept(10_001)).toEqual(range(1, 16).map(() => ({ name: 'a', bytes: Uint8Array.of(1) })))
  expect([all.roomInMs(9999), all.roomInMs(10_001), all.nextDeadline()]).toEqual([1, 0, 10_015])
  s.effects()
  all.send('b', bytes)
  expect(kept(20_000)).toHaveLength(15)
  expect([kept(20_001), all.nextDeadline(), s.effects()]).toEqual([[], undefined, ['broadcast']])
  s.remove(1)
  all.send('c', bytes)
  expect(all.nextDeadline()).toBeUndefined()
})

it.each([
  [1000, 300, 700],
  [1000, 5000, 200],
  [1001, 300, 870],
])(
  'a pause reported %i ms after a late step, lasting %i ms, leaves a lag of %i ms',
  (afterMs, gapMs, lagMs) => {
    const { context } = new Scene(1)
    context.beginStep(400, 0)
    context.beginStep(5400, 4400)
    context.beginStep(5400 + afterMs, undefined)
    context.discountPauseFromLag(gapMs)
    context.discountPauseFromLag(0)
    expect(context.worstLagMs).toBeCloseTo(lagMs, 0)
  },
)

it('delivers each broadcast once, and reports a single missed one', () => {
  const s = new Scene(3)
  const all = new Broadcasts(s.context)
  const step = s.stepper(() => all.evaluate(s.viewOf))
  const say = (n: number, sent: number) =>
    s.state.merge(
      delta({
        broadcasts: [
          { uid: uid(n), seq: sent + 1, sent, broadcasts: [{ name: `${sent}`, bytes: new Uint8Array() }] },
        ],
      }),
      uid(n),
    )
  say(2, 5)
  all.skip()
  say(3, 2)
  expect(step().events()).toMatchObject([{ from: peer(3), count: 1 }, { name: '2' }])
  say(2, 6)
  expect(step().events()).toMatchObject([{ from: peer(2), name: '6' }])
})

import { expect, it } from 'vitest'
import { SystemMessages } from '../../../src/membership/leave/system-messages.js'
import type { Notice } from '../../../src/membership/model/model.js'
import { Quarantine } from '../../../src/membership/reachability/quarantine.js'
import { peer, range, Scene, uid } from '../scene.js'

function setUp() {
  const s = new Scene(3)
  const quarantine = new Quarantine(s.context)
  const linked = new Set([uid(2)])
  const delivered: Notice[] = []
  const system = new SystemMessages(s.context, quarantine, {
    isLinked: (to) => linked.has(to),
    deliver: (_, notice) => delivered.push(notice),
  })
  return { s, system, quarantine, linked, delivered, step: s.stepper(() => system.evaluate()) }
}

it('delivers once and in order, with cumulative acks', () => {
  const { s, system, delivered } = setUp()
  for (const number of [2, 1, 1, 3, 2, 1]) system.receive(uid(2), number, number === 1 ? 'watch' : 'leave')
  expect(delivered).toEqual(['watch', 'leave'])
  expect(s.sent()).toEqual([1, 1, 1, 2, 2].map((number) => ({ type: 'systemAck', number })))
})

it('resends unacknowledged notices, and ignores acks of unsent ones', () => {
  const { s, system, step } = setUp()
  system.send(peer(2), 'watch')
  s.time(500)
  system.send(peer(2), 'unwatch')
  system.send(peer(2), 'down')
  s.effects()
  for (const number of [4, 2, 1]) system.acknowledge(uid(2), number)
  expect(step(999).sent()).toEqual([])
  expect(step(1000).sent()).toEqual([{ type: 'system', number: 3, notice: 'down' }])
  expect(system.nextDeadline()).toBe(2000)
  s.setVerdicts([2])
  expect(step(2000).sent()).toEqual([])
  expect(system.nextDeadline()).toBeUndefined()
})

it('keeps only the last notice of each kind until there is a link', () => {
  const { s, system, linked } = setUp()
  for (const notice of ['watch', 'leave', 'leave', 'unwatch', 'down'] as const) system.send(peer(3), notice)
  expect(s.effects()).toEqual(['connect 3'])
  linked.add(uid(3))
  system.linkUp(uid(3))
  expect(s.sent()).toMatchObject([{ notice: 'leave' }, { notice: 'unwatch' }, { notice: 'down' }])
})

it('has at most a thousand notices in flight', () => {
  const { s, system } = setUp()
  for (const _ of range(0, 1000)) system.send(peer(2), 'watch')
  expect(s.sent()).toHaveLength(1000)
  system.acknowledge(uid(2), 1)
  expect(s.sent()).toMatchObject([{ number: 1001 }])
})

it.each(['removed', 'quarantined'])('forgets a peer that is %s', (how) => {
  const { s, system, quarantine, step } = setUp()
  system.send(peer(3), 'watch')
  system.receive(uid(3), 1, 'watch')
  step()
  if (how === 'removed') s.remove(3)
  else quarantine.add(peer(3), 'operator')
  s.effects()
  expect(step().effects()).toEqual(['disconnect 3'])
  expect(system.nextDeadline()).toBeUndefined()
  system.receive(uid(3), 5, 'watch')
  expect(s.effects()).toEqual([])
})

it('sends nothing to a quarantined peer', () => {
  const { s, system, quarantine } = setUp()
  quarantine.add(peer(2), 'operator')
  system.send(peer(2), 'down')
  expect(s.sent()).toEqual([])
})

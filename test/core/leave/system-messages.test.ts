import { expect, it } from 'vitest'
import { Quarantine } from '../../../src/core/leave/quarantine.js'
import { SystemMessages } from '../../../src/core/leave/system-messages.js'
import type { Notice } from '../../../src/core/model/model.js'
import { peer, range, Scene, uid } from '../scene.js'

function setUp() {
  const s = new Scene(3)
  const quarantine = new Quarantine(s.env)
  const linked = new Set([uid(2)])
  const delivered: Notice[] = []
  const post = new SystemMessages(s.env, quarantine, {
    isLinked: (to) => linked.has(to),
    deliver: (_, notice) => delivered.push(notice),
  })
  return { s, post, quarantine, linked, delivered, step: s.stepper(() => post.settle()) }
}

it('delivers once and in order, with cumulative acks', () => {
  const { s, post, delivered } = setUp()
  for (const number of [2, 1, 1, 3, 2, 1]) post.receive(uid(2), number, number === 1 ? 'watch' : 'leave')
  expect(delivered).toEqual(['watch', 'leave'])
  expect(s.sent()).toEqual([1, 1, 1, 2, 2].map((number) => ({ type: 'systemAck', number })))
})

it('resends unacknowledged notices, and ignores acks of unsent ones', () => {
  const { s, post, step } = setUp()
  post.send(peer(2), 'watch')
  s.time(500)
  post.send(peer(2), 'unwatch')
  post.send(peer(2), 'down')
  s.did()
  for (const number of [4, 2, 1]) post.acknowledge(uid(2), number)
  expect(step(999).sent()).toEqual([])
  expect(step(1000).sent()).toEqual([{ type: 'system', number: 3, notice: 'down' }])
  expect(post.nextDeadline()).toBe(2000)
  s.misses([2])
  expect(step(2000).sent()).toEqual([])
  expect(post.nextDeadline()).toBeUndefined()
})

it('keeps only the last notice of each kind until there is a link', () => {
  const { s, post, linked } = setUp()
  for (const notice of ['watch', 'leave', 'leave', 'unwatch', 'down'] as const) post.send(peer(3), notice)
  expect(s.did()).toEqual(['connect 3'])
  linked.add(uid(3))
  post.linkUp(uid(3))
  expect(s.sent()).toMatchObject([{ notice: 'leave' }, { notice: 'unwatch' }, { notice: 'down' }])
})

it('has at most a thousand notices in flight', () => {
  const { s, post } = setUp()
  for (const _ of range(0, 1000)) post.send(peer(2), 'watch')
  expect(s.sent()).toHaveLength(1000)
  post.acknowledge(uid(2), 1)
  expect(s.sent()).toMatchObject([{ number: 1001 }])
})

it.each(['removed', 'quarantined'])('forgets a peer that is %s', (how) => {
  const { s, post, quarantine, step } = setUp()
  post.send(peer(3), 'watch')
  post.receive(uid(3), 1, 'watch')
  step()
  if (how === 'removed') s.remove(3)
  else quarantine.add(peer(3), 'operator')
  s.did()
  expect(step().did()).toEqual(['disconnect 3'])
  expect(post.nextDeadline()).toBeUndefined()
  post.receive(uid(3), 5, 'watch')
  expect(s.did()).toEqual([])
})

it('sends nothing to a quarantined peer', () => {
  const { s, post, quarantine } = setUp()
  quarantine.add(peer(2), 'operator')
  post.send(peer(2), 'down')
  expect(s.sent()).toEqual([])
})

/** Tests when a node's state machine runs, and how its final turn is handled. */

import { expect, it, vi } from 'vitest'
import { manual } from '../../src/membership/downing/strategies/manual.js'
import { aMember } from '../support/members.js'
import { DetectionWorld } from './detection/world.js'
import { joining, member, OTHER } from './scripted-node.js'

const NOTHING = new Uint8Array(0)

it('a deadline has one timer, which is rearmed if it fires early', async () => {
  const { life, clock } = await member()
  const schedule = vi.spyOn(clock, 'schedule')
  life().machine.nextDeadline = () => 9000
  life().act()
  life().act()
  expect(schedule).toHaveBeenCalledOnce()
  schedule.mock.results[0]?.value.cancel()
  schedule.mock.calls[0]![1]()
  expect(clock.nextEventMs()).toBe(9000)
})

it('inputs that follow the terminating input publish no events', async () => {
  const { life, eventsOf } = await member()
  life().machine.handle = () => [{ type: 'terminate', reason: 'downed', detail: '' }]
  life().hear({ type: 'paused', gapMs: 1 }, { type: 'message', uid: OTHER.uid, session: 1, bytes: NOTHING })
  expect(eventsOf('messageDropped')).toEqual([])
})

it('a node that ends in the turn in which it comes up has not joined', async () => {
  const { node, life, run, clock, joined } = await joining({ detection: {}, rejoin: false })
  life().state = { ...life().state, self: aMember(1) }
  await run(5)
  life().end('quarantined')
  await run()
  expect(await joined).toMatchObject({ code: 'ERR_SKEIN_JOIN_REFUSED' })
  expect([node.counters()['joinMs'], clock.nextEventMs()]).toEqual([0, undefined])
})

it('an aborted join ends as closed, even if the state machine reports downed', async () => {
  const abort = new AbortController()
  const { life, run, eventsOf } = await joining({ signal: abort.signal, rejoin: true })
  life().become('joining')
  life().machine.handle = () => [{ type: 'terminate', reason: 'downed', detail: '' }]
  abort.abort()
  await run(300)
  expect([eventsOf('closed'), eventsOf('rejoining')]).toMatchObject([[{ reason: 'closed' }], []])
})

it('a node that has never been a member leaves through its machine', async () => {
  const { node, life } = await joining()
  node.leave().catch(() => {})
  expect(life().inputs.at(-1)).toEqual({ type: 'leave', uid: node.self.uid })
})

it('sends to a previously resolved member fail once it is quarantined, and all its watches resolve', async () => {
  const { node, life } = await member()
  const watches = [node.watch(OTHER), node.watch(OTHER)]
  node.send(OTHER, 't', NOTHING)
  life().publish({ type: 'quarantined', node: { ...OTHER, reason: 'deathWatch' } })
  life().publish({ type: 'terminated', node: OTHER, cause: 'failed' })
  expect(() => node.send(OTHER, 't', NOTHING)).toThrow(
    expect.objectContaining({ code: 'ERR_SKEIN_QUARANTINED' }),
  )
  for (const { terminated } of watches) expect(await terminated).toEqual({ node: OTHER, cause: 'failed' })
})

it.each([
  { minMembersByRole: { db: 1 } },
  { seeds: ['10.0.0.1:7355', '10.0.0.2:7355'], foundAloneAfterMs: false as const },
])('a node alone does not come up with %j', async (options) => {
  const world = new DetectionWorld()
  const abort = new AbortController()
  world.network.addHost({ host: '10.0.0.1', port: 7355 }, () => {})
  const joined = world
    .join({ listen: '10.0.0.2:7355', downing: manual(), signal: abort.signal, ...options })
    .catch((error) => error)
  await world.run(150_000)
  abort.abort()
  await world.end()
  expect(await joined).toMatchObject({ code: 'ERR_SKEIN_ABORTED' })
})

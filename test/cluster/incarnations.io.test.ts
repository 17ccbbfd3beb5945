/** Tests the state that carries over between incarnations, and the commands allowed in between. */

import { describe, expect, it, vi } from 'vitest'
import { Deferred } from '../../src/base/time/deferred.js'
import type { ClusterEvent } from '../../src/membership/model/model.js'
import type { LastMember } from '../../src/membership/model/settings.js'
import { checkTls } from '../../src/transport/tls-options.js'
import type { PeerStatus } from '../../src/transport/transport.js'
import { aMember } from '../support/members.js'
import { Authority } from '../transport/tls-certificates.js'
import { joining, member, OTHER, OWN } from './scripted-node.js'

const rejoin = { rejoin: true }
const NOTHING = new Uint8Array(0)
const coded = (code: string) => expect.objectContaining({ code })

const authority = new Authority('ours')
const tls = checkTls(authority.issue({ hosts: [OWN.host] }))

describe('the next incarnation', () => {
  it('starts when the address is free and the rejoin delay has passed', async () => {
    const { node, life, run, eventsOf, logger } = await member(rejoin)
    for (const [memberMs, delayMs] of [
      [0, 0],
      [29_999, 500],
      [0, 1000],
      [30_000, 0],
    ] as const) {
      await run(memberMs)
      life().end('downed', 'by n2')
      expect(eventsOf('rejoining').at(-1)).toEqual({
        type: 'rejoining',
        reason: 'downed',
        detail: 'by n2',
        uid: node.self.uid,
        delayMs,
      })
      await run(299)
      expect(life().hasStarted).toBe(false)
      await run(1)
      expect(life().hasStarted).toBe(delayMs === 0)
      await run(delayMs)
      life().become('up')
      expect(logger.info.mock.lastCall?.[0]).toMatchObject({
        uid: node.self.uid,
        event: { type: 'rejoined' },
      })
    }
    expect(node.workStopped).toBe(4)
  })

  it.each([0, 300])('never starts if the node is closed %i ms after the previous one ended', async (ms) => {
    const { node, life, run, clock, eventsOf } = await member(rejoin)
    life().end('quarantined')
    await run()
    life().become('up')
    life().end('downed')
    await run(ms)
    void node.close()
    await run()
    expect(eventsOf('closed')).toHaveLength(ms === 0 ? 0 : 1)
    await run(300)
    expect([life().hasStarted, clock.nextEventMs(), eventsOf('closed').length]).toEqual([false, undefined, 1])
  })

  it('retries a failed bind at the same address, with the latest certificates', async () => {
    const former = authority.issue({ hosts: [OWN.host] })
    const { node, life, run, places, eventsOf } = await member({ ...rejoin, tls: former })
    const setTls = vi.fn()
    life().transport.setTls = setTls
    node.setTls(tls)
    expect(setTls).toHaveBeenCalledWith(tls)
    setTls.mockImplementation(() => {
      throw new Error('refused')
    })
    expect(() => node.setTls(former)).toThrow('refused')
    life().end('quarantined')
    life().transport.start = () => Promise.reject(new Error('in use. This node is closed'))
    await run()
    expect(places).toEqual(Array(2).fill({ address: OWN, tls }))
    expect(eventsOf('rejoining')).toMatchObject([
      { detail: '' },
      { reason: 'closed', detail: 'in use', delayMs: 500 },
    ])
  })

  it.each([undefined, async () => [OWN]])(
    'contacts the surviving cluster first after yielding, and forgets its former members',
    async (findSeeds) => {
      const { life, run } = await member(
        {},
        { findSeeds, lastMembers: { read: async () => [OTHER], write: () => {} } },
      )
      const seeds = [aMember(9).address]
      life().end('yielded', '', { seeds })
      await run(300)
      expect(life().made).toMatchObject({
        seeds: [...seeds, OWN],
        facts: { clusterAt: seeds, lastMembers: [] },
      })
      expect(life().inputs).toEqual([{ type: 'join', seeds: [...seeds, OWN] }])
    },
  )

  it('contacts the surviving cluster first after a process restart too', async () => {
    const write = vi.fn()
    const first = await member({}, { lastMembers: { read: async () => [OTHER], write } })
    const seeds = [aMember(9).address]
    first.life().end('yielded', '', { seeds })
    const { life } = await joining({}, { lastMembers: { read: async () => write.mock.lastCall?.[0], write } })
    expect(life().made).toMatchObject({
      seeds: [...seeds, OWN],
      facts: { clusterAt: seeds, lastMembers: [] },
    })
  })

  it('continues the counters of the previous one without a gap', async () => {
    const { node, life, run } = await member(rejoin)
    for (const round of [1, 2]) {
      life().transport.counters = () => ({ messagesIn: 5 })
      life().end('downed')
      for (const ms of [300, 1000, 0]) {
        expect(node.counters()['gossipIn']).toBe(5 * round)
        await run(ms)
      }
      life().become('up')
    }
  })

  it('restores death watches, and reports each missing member once', async () => {
    const { node, life, run, eventsOf } = await member(rejoin)
    const [gone, dropped] = [aMember(8), aMember(9)]
    life().become('up', [OTHER, gone, dropped])
    node.watch(OTHER, { failAfterMs: 2000 })
    node.watch(dropped).unwatch()
    const watch = node.watch(gone)
    for (const _ of [1, 2]) {
      life().end('quarantined')
      await run(500)
      life().become('up')
      watch.unwatch()
      expect(life().inputs.slice(1)).toEqual([{ type: 'watchDeath', uid: OTHER.uid, failAfterMs: 2000 }])
    }
    const end = { node: { uid: gone.uid }, cause: 'downed' }
    expect([eventsOf('terminated'), await watch.terminated]).toMatchObject([[end], end])
  })

  it('keeps heartbeat listeners, and excludes itself from sendToAll', async () => {
    const { node, life, run } = await member(rejoin)
    const listener = vi.fn()
    const stop = node.operator.recordBeats(listener)
    life().end('quarantined')
    const records = vi.spyOn(life().transport, 'recordBeats')
    await run()
    life().become('up', [])
    life().hear({ type: 'paused', gapMs: 1 })
    stop()
    expect([listener.mock.calls.length, records.mock.calls, node.sendToAll('note', NOTHING)]).toEqual([
      1,
      [[false]],
      0,
    ])
  })

  it('does not start if the node was leaving', async () => {
    const { node, life, run, eventsOf } = await member(rejoin)
    const left = node.leave().catch((error) => error)
    life().end('quarantined', 'by n2')
    await run()
    expect(eventsOf('rejoining')).toEqual([])
    expect(await left).toMatchObject({
      code: 'ERR_SKEIN_CLOSED',
      message: 'node n1 ended before it had left: quarantined, by n2',
    })
  })
})

describe('the persisted members', () => {
  function membersStore(known: readonly LastMember[] = []) {
    const written: string[] = []
    const write = (members: readonly LastMember[]) =>
      void written.push(members.map(({ nodeId }) => nodeId).join())
    return { written, read: async () => known, write }
  }

  it('are empty if they cannot be read', async () => {
    const { life } = await joining(
      {},
      { lastMembers: { ...membersStore(), read: () => Promise.reject(new Error('damaged')) } },
    )
    expect(life().made?.facts?.lastMembers).toEqual([])
  })

  it('are read before the first join', async () => {
    const { life } = await joining({}, { lastMembers: membersStore([OTHER]) })
    expect(life().made?.facts?.lastMembers).toEqual([OTHER])
  })

  it.each(['memberJoined', 'memberWeaklyUp', 'memberUp', 'memberExited', 'memberRemoved'] as const)(
    'are written moments after %s',
    async (type) => {
      const lastMembers = membersStore()
      const { life, run } = await member({}, { lastMembers })
      life().publish({ type, member: OTHER, cause: 'left' } as ClusterEvent)
      await run(10)
      expect(lastMembers.written).toEqual(['n1,n200'])
    },
  )

  it.each([
    ['left', 'n200'],
    ['quarantined', 'n1,n200'],
  ] as const)('are written before a node is closed as %s', async (reason, names) => {
    const disk = new Deferred<void>()
    const lastMembers = { ...membersStore(), settled: () => disk.promise }
    const { life, run, eventsOf } = await member({ rejoin: false }, { lastMembers })
    life().end(reason)
    await run(300)
    expect([lastMembers.written, eventsOf('closed')]).toEqual([[names], []])
    disk.resolve()
    await run()
    expect(eventsOf('closed')).toHaveLength(1)
  })
})

describe('commands', () => {
  it('that need a cluster are rejected during a rejoin', async () => {
    const { node, life } = await member(rejoin)
    const removal = node.leave(OTHER).catch((error) => error)
    life().publish({ type: 'memberRemoved', member: aMember(9), cause: 'left' })
    life().end('quarantined')
    for (const command of [() => node.broadcast('n', NOTHING), () => node.prepareShutdown()])
      expect(command).toThrow(coded('ERR_SKEIN_NOT_MEMBER'))
    expect(await removal).toEqual(coded('ERR_SKEIN_CLOSED'))
  })

  it('are refused from the moment of closing', async () => {
    const { node } = await member()
    void node.close()
    for (const command of [
      () => node.goOnWithout([]),
      () => node.quarantine(OTHER),
      () => node.prepareShutdown(),
      () => node.router('r'),
      () => node.operator.recordBeats(() => {}),
      () => node.sendToAll('t', NOTHING),
      () => node.send('nobody', 't', NOTHING),
    ])
      expect(command).toThrow(coded('ERR_SKEIN_CLOSED'))
  })

  it('goOnWithout requires exactly the unreachable members', async () => {
    const { node, life } = await member()
    const invalid = coded('ERR_SKEIN_INVALID_OPTION')
    expect(() => node.goOnWithout([])).toThrow(invalid)
    life().become('up', [OTHER, ...[8, 9].map((n) => aMember(n, { reachability: 'unreachable' }))])
    for (const nodes of [[], ['n8'], ['n8', 'n9', 'n200']])
      expect(() => node.goOnWithout(nodes)).toThrow(invalid)
    node.goOnWithout(['n9', 'n8'])
    node.quarantine('n200')
    expect(life().inputs.slice(1)).toEqual([{ type: 'goOnWithout' }, { type: 'quarantine', uid: OTHER.uid }])
  })

  it('wait up to timeoutMs for the removal of another member', async () => {
    const { node, run } = await member()
    const failed = vi.fn()
    node.leave(OTHER, { timeoutMs: 50 }).catch(failed)
    await run(50)
    expect(failed.mock.calls).toEqual([[coded('ERR_SKEIN_LEAVE_TIMEOUT')]])
    for (const timeoutMs of [-1, Number.NaN])
      await expect(node.leave({ timeoutMs })).rejects.toMatchObject({ path: 'timeoutMs' })
    expect(() => node.events({ bufferMax: 1_000_001 })).toThrow('bufferMax')
  })

  it('send to all that are up and reachable, and not to removed members', async () => {
    const { node, life } = await member()
    node.send('n200', 't', NOTHING)
    life().become('up', [
      aMember(5),
      aMember(6, { status: 'weaklyUp' }),
      aMember(7, { status: 'leaving' }),
      aMember(8, { reachability: 'stalled' }),
      aMember(9, { reachability: 'unreachable' }),
    ])
    expect(node.sendToAll('t', NOTHING)).toBe(1)
    expect(() => node.send('n200', 't', NOTHING)).toThrow(coded('ERR_SKEIN_NOT_MEMBER'))
  })

  it.each([
    { type: 'quarantined', node: { ...OTHER, reason: 'operator' } },
    { type: 'memberRemoved', member: OTHER, cause: 'downed' },
  ] as const)('that wait for a member fail immediately on $type', async (event) => {
    const { node, life, run } = await member()
    const failed = vi.fn()
    node.request(OTHER, 't', NOTHING).catch(failed)
    life().publish(event)
    await run()
    expect(failed.mock.calls).toEqual([[coded('ERR_SKEIN_QUARANTINED')]])
  })
})

it('queuedBytes sums the outboxes of all peers', async () => {
  const { node, life } = await member()
  life().transport.peers = () => [3, 4].map((outboxBytes) => ({ outboxBytes }) as PeerStatus)
  expect(node.queuedBytes()).toEqual({ control: 7, ordinary: 0, large: 0, system: 0 })
})

it('once() calls a listener once, and off() removes it', async () => {
  const { node, life } = await member()
  const [once, off] = [vi.fn(), vi.fn()]
  node.once('selfPaused', once).on('selfPaused', off)
  for (const gapMs of [1, 2]) {
    life().publish({ type: 'selfPaused', gapMs })
    node.off('selfPaused', off)
  }
  expect([once.mock.calls.length, off.mock.calls.length]).toEqual([1, 1])
})

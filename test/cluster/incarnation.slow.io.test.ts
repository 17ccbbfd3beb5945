/** Tests the lifecycle of one incarnation: the inputs to its state machine, its events and their timing. */

import { describe, expect, it, vi } from 'vitest'
import type { Address } from '../../src/base/address.js'
import { Deferred } from '../../src/base/time/deferred.js'
import { memoryLease } from '../../src/cluster/lease/memory-lease.js'
import type { FindSeeds } from '../../src/cluster/lifecycle/supervisor.js'
import { leaseMajority } from '../../src/cluster/options/lease-majority.js'
import { aMember } from '../support/members.js'
import { joining, member, OTHER, OWN, starting } from './scripted-node.js'
import { nextUncaught } from './support.js'

const { uid } = aMember(1)
const seeds = [OTHER.address]
const NOTHING = new Uint8Array(0)
const gated = { type: 'gated', address: OTHER.address, reason: 'timeout', attempts: 1, retryInMs: 5 } as const

describe('a node that joins', () => {
  it('handles events received during binding after its join input', async () => {
    const { life, run, eventsOf } = starting({ seeds })
    life().hear({ type: 'paused', gapMs: 7 })
    await run()
    expect(life().inputs).toEqual([
      { type: 'join', seeds },
      { type: 'paused', gapMs: 7 },
    ])
    expect(eventsOf('listening')).toEqual([
      { type: 'listening', self: { uid, nodeId: 'n1', address: OWN }, transport: 'memory' },
    ])
  })

  it('does nothing when it was closed while it was binding', async () => {
    const { node, life, run, eventsOf } = starting()
    expect(node.found()).toBe(false)
    void node.close()
    await run()
    expect([life().inputs, eventsOf('listening'), node.found()]).toEqual([[], [], false])
  })

  it('does not bind if its signal is already aborted', async () => {
    const { life, joined } = await joining({ signal: AbortSignal.abort('why') })
    expect(await joined).toMatchObject({ code: 'ERR_SKEIN_ABORTED', cause: 'why', retryable: true })
    expect(life().hasStarted).toBe(false)
  })

  it('records the join time, and cancels the join timeout once it is a member', async () => {
    const { node, life, run, eventsOf } = await joining()
    await run(700)
    life().become('joining')
    expect(node.counters()['joinMs']).toBe(0)
    life().become('weaklyUp')
    await run(60_000)
    life().become('up')
    expect([
      node.counters()['joinMs'],
      eventsOf('closed'),
      eventsOf('rejoined'),
      eventsOf('rejoining'),
    ]).toEqual([700, [], [], []])
    expect(node.detection().members.observedMs).toBe(60_000)
  })

  it.each([
    [false, false, 2000, true],
    [false, true, 2000, true],
    [true, true, 2000, true],
    [true, false, 2000, true],
    [true, true, undefined, true],
    [true, false, undefined, false],
  ])(
    'admitted: %s, formed: %s, joinTimeoutMs: %s, times out: %s',
    async (isIn, formed, joinTimeoutMs, givesUp) => {
      const { life, run, eventsOf } = await joining({ joinTimeoutMs })
      life().become('joining', [OTHER], { formed, ...(!isIn && { members: [OTHER] }) })
      await run((joinTimeoutMs ?? 30_000) - 1)
      expect(eventsOf('closed')).toEqual([])
      await run(1)
      expect(eventsOf('closed')).toHaveLength(givesUp ? 1 : 0)
      expect(life().inputs.slice(1)).toEqual(isIn && givesUp ? [{ type: 'down', uid }] : [])
    },
  )

  it.each([
    ['default joinTimeoutMs is extended', {}, [30_000, 30_000], 30_000],
    ['explicit joinTimeoutMs is not extended', { joinTimeoutMs: 2000 }, [1000], 1000],
  ])('the %s while the node waits to found a cluster', async (_, options, waitsMs, restMs) => {
    const { life, run, eventsOf, joined } = await joining(options)
    for (const ms of waitsMs) {
      life().publish({ type: 'foundingWaits', heard: [], missing: seeds, foundsInMs: undefined })
      await run(ms)
    }
    await run(restMs - 1)
    expect(eventsOf('closed')).toEqual([])
    await run(1)
    expect(eventsOf('closed')).toHaveLength(1)
    expect(await joined).toMatchObject({ code: 'ERR_SKEIN_JOIN_TIMEOUT' })
  })

  it('is closed by the time that its join rejects', async () => {
    const { life, run, eventsOf, joined } = await joining({ rejoin: false })
    const seen = joined.then(() => eventsOf('closed').length)
    life().end('downed', 'by n2')
    await run(300)
    expect(await seen).toBe(1)
    expect(await joined).toMatchObject({
      code: 'ERR_SKEIN_JOIN_REFUSED',
      retryable: true,
      message: expect.stringContaining('was downed while joining cluster orders (by n2)'),
    })
  })

  it('leaves no timer when it is closed', async () => {
    const { node, clock, run } = await joining()
    void node.close()
    await run()
    expect([clock.nextEventMs(), node.found()]).toEqual([undefined, false])
  })
})

describe('discovered seeds', () => {
  async function looking() {
    const finding = new Deferred<readonly Address[] | undefined>()
    const findSeeds = vi.fn<FindSeeds>(() => finding.promise)
    return { finding, findSeeds, ...(await joining({}, { findSeeds })) }
  }

  it.each([
    [seeds, seeds],
    [undefined, [OWN]],
  ])('are awaited without a timeout: %j', async (found, asked) => {
    const { finding, findSeeds, life, run } = await looking()
    await run(100_000)
    expect(life().inputs).toEqual([])
    finding.resolve(found)
    await run()
    findSeeds.mock.calls[0]![3](seeds)
    expect(life().inputs).toEqual([
      { type: 'join', seeds: asked },
      { type: 'join', seeds },
    ])
  })

  it('are ignored after an operator has founded a cluster', async () => {
    const { finding, node, life, run } = await looking()
    expect(node.found()).toBe(true)
    finding.resolve(seeds)
    await run()
    life().become('joining')
    expect(node.found()).toBe(false)
    expect(life().inputs).toEqual([{ type: 'join', seeds: [OWN] }, { type: 'found' }])
  })

  it('are ignored by a closed node', async () => {
    const { finding, node, clock, run } = await looking()
    void node.close()
    finding.resolve(seeds)
    await run()
    expect(clock.nextEventMs()).toBeUndefined()
  })
})

describe('a member', () => {
  it('publishes transport problems until it has ended', async () => {
    const { life, eventsOf } = await member()
    const refused = { type: 'refused', address: OWN, by: uid, reason: 'busy' } as const
    const bad = { remote: 'r', reason: 'badCrc' } as const
    for (const _ of [1, 2]) {
      life().hear(gated, refused, { type: 'badInput', ...bad, peer: { ...OTHER, bind: OWN } })
      life().end('left')
    }
    expect([eventsOf('gated'), eventsOf('refused'), eventsOf('connectionRejected')]).toEqual([
      [gated],
      [refused],
      [{ type: 'connectionRejected', ...bad }],
    ])
  })

  it('derives only proven facts from dial results', async () => {
    const { life } = await member()
    const { address } = OTHER
    const refused = { type: 'refused', address, by: uid } as const
    const bad = { type: 'badInput', remote: '127.0.0.1:7200' } as const
    life().hear(
      { ...gated, reason: 'handshake' },
      gated,
      { ...refused, reason: 'sameUid' },
      { ...refused, reason: 'sameUid', isUnproven: true },
      { ...refused, reason: 'clusterMismatch' },
      { ...bad, reason: 'badCrc' },
      { ...bad, reason: 'quarantined' },
      { ...bad, reason: 'quarantined', remote: '?' },
    )
    const failed = (isRefused: boolean) => ({ type: 'dialFailed', address, isRefused })
    expect(life().inputs.slice(1)).toEqual([
      failed(false),
      { type: 'selfFound', address },
      { ...failed(false), isAnswered: true },
      { ...failed(true), isAnswered: true },
      { type: 'quarantinedAnswers', address },
    ])
  })

  it('dials the requested incarnation, and survives a send that throws', async () => {
    const { life, logger } = await member()
    const connect = vi.spyOn(life().transport, 'connect')
    life().transport.send = () => {
      throw new Error('too long')
    }
    life().act({ type: 'connect', ...OTHER }, { type: 'send', to: OTHER.uid, message: { type: 'initJoin' } })
    expect(connect.mock.calls).toEqual([[OTHER.address, OTHER.uid]])
    expect(life().inputs.at(-1)).toEqual({ type: 'sendFailed', to: OTHER.uid })
    expect(logger.error).toHaveBeenCalledOnce()
  })

  it('counts and logs each message that is malformed', async () => {
    const { node, life, logger } = await member()
    for (const session of [1, 2]) life().hear({ type: 'message', uid: OTHER.uid, session, bytes: NOTHING })
    expect(node.counters()['messagesDropped.malformed']).toBe(2)
    expect(logger.warn).toHaveBeenCalledTimes(2)
  })

  it('runs exit tasks only on its own exit, with one deadline for the tasks and pending requests', async () => {
    const { node, life, run, logger } = await member()
    const task = new Deferred<void>()
    const exit = vi.fn(() => task.promise)
    node.beforeExit(exit)
    node.handle('slow', () => new Promise(() => {}))
    for (const _ of [1, 2]) node.request('n1', 'slow', NOTHING, { timeoutMs: 60_000 }).catch(() => {})
    life().publish({ type: 'memberExited', member: OTHER })
    await run(10)
    expect(exit).not.toHaveBeenCalled()
    life().publish({ type: 'memberExited', member: node.self })
    await run(4000)
    task.resolve()
    await run(6999)
    expect(life().inputs).toHaveLength(1)
    await run(1)
    expect(life().inputs.slice(1)).toEqual([{ type: 'exitReady' }])
    expect(logger.warn.mock.calls).toMatchObject([
      [{ phase: 'finishLocalWork' }, expect.any(String)],
      [{ topics: ['slow'] }, expect.stringMatching(/^2 incoming requests/)],
    ])
  })

  it('acquires the lease under its uid, and neither renews nor releases it after closing', async () => {
    const lease = memoryLease({ ttlMs: 500_000 })
    const { node, life, run, clock } = await member({
      downing: leaseMajority({ lease, stableAfterMs: 600_000 }),
    })
    for (const effect of [{ type: 'acquireLease' }, { type: 'noteLease', removed: ['x'] }] as const) {
      life().act(effect)
      await run()
    }
    expect(life().inputs.slice(1)).toMatchObject([
      { answer: { outcome: 'granted' } },
      { answer: { outcome: 'noted', removed: ['x'] } },
    ])
    void node.close()
    await run()
    expect(clock.nextEventMs()).toBeUndefined()
    expect(await lease.acquire('b', () => {})).toEqual({ granted: false, holder: uid })
  })
})

describe('termination', () => {
  it.each([
    ['left', 300],
    ['downed', 300],
    ['yielded', 300],
    ['quarantined', 0],
  ] as const)('as %s keeps the transport open for %i ms for final messages', async (reason, lingerMs) => {
    const { life, run, clock } = await member({ detection: {} }, { again: undefined })
    const close = vi.spyOn(life().transport, 'close')
    life().end(reason)
    await run(299)
    expect(close).toHaveBeenCalledTimes(lingerMs === 0 ? 1 : 0)
    await run(1)
    expect([close.mock.calls.length, clock.nextEventMs()]).toEqual([1, undefined])
  })

  it('is immediate on close(), and keeps the first reason', async () => {
    const { node, life, run, eventsOf, clock } = await member({ rejoin: false })
    life().end('downed', 'by n2')
    void node.close()
    await run()
    expect(eventsOf('closed')).toEqual([
      { type: 'closed', reason: 'downed', detail: 'by n2; restart it to join as a new incarnation' },
    ])
    expect([clock.nextEventMs(), node.workStopped]).toEqual([undefined, 1])
    expect(() => node.down('n1')).toThrow('node n1 is closed (downed, by n2;')
  })

  it('stops the machine', async () => {
    const { node, life, run, clock } = await member()
    life().machine.nextDeadline = () => 9000
    life().act()
    void node.close()
    await run()
    expect(clock.nextEventMs()).toBeUndefined()
  })

  it('completes even if the transport fails to close, and stops querying the transport', async () => {
    const { node, life, run, eventsOf, logger } = await member()
    const { transport } = life()
    transport.counters = () => ({ messagesIn: 3, messagesOut: 4 })
    transport.close = () => Promise.reject(new Error('stuck'))
    void node.close()
    await run()
    transport.counters = () => ({})
    const peers = vi.spyOn(transport, 'peers')
    expect(node.counters()).toMatchObject({ gossipIn: 3, gossipOut: 4 })
    expect([
      node.peers(),
      peers.mock.calls,
      eventsOf('closed').length,
      logger.error.mock.calls.length,
    ]).toEqual([[], [], 1, 1])
  })

  it('is not followed by a warning about the lease', async () => {
    const renewal = new Deferred<boolean>()
    const { node, run, eventsOf } = await member({
      downing: leaseMajority({ lease: { ...memoryLease(), renew: () => renewal.promise } }),
    })
    void node.close()
    renewal.reject(new Error('gone'))
    await run()
    expect(eventsOf('downingWarning')).toEqual([])
  })

  it('is final if an invariant breaks during a rejoin', async () => {
    const { life, run, eventsOf } = await member({ rejoin: true })
    life().end('quarantined')
    await run()
    life().machine.handle = () => {
      throw new Error('invariant')
    }
    const uncaught = nextUncaught()
    life().act()
    await uncaught
    await run()
    expect([eventsOf('rejoining').length, eventsOf('closed').length]).toEqual([1, 1])
  })
})

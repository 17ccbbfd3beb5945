/** The adaptive connect timeout, and the resolver of the `net` transport. */
import { describe, expect, it } from 'vitest'
import { DialTimeouts } from '../../src/transport/control/plane-context.js'
import { TRANSPORT_LIMITS } from '../../src/transport/limits.js'
import { Resolver } from '../../src/transport/net/resolver.js'
import { PEER_ADDRESS, PlaneRig } from './plane-rig.js'

describe('the connect timeout', () => {
  const progress = (lookupMs: number, connectMs?: number) => ({ isLookingUp: false, lookupMs, connectMs })

  it('doubles while a peer accepts but does not answer, up to its bound', () => {
    const rig = new PlaneRig()
    rig.input({ type: 'connect', address: PEER_ADDRESS })
    const waits = [0, 1, 2, 3, 4].map((attempt) => {
      while (rig.dials.length === attempt) rig.pass(10)
      rig.input({ type: 'opened', connection: rig.dials[attempt]!.connection })
      const startMs = rig.nowMs
      while (rig.eventsOf('gated').length === attempt) rig.pass(100)
      return rig.nowMs - startMs
    })
    expect(waits).toEqual([1000, 2000, 4000, 8000, 8000])
  })

  it('excludes the lookup, and follows a slow connect', () => {
    const timeouts = new DialTimeouts(1000)
    const allowed = [progress(3000), progress(0, 10), progress(50, 600)].map((one) =>
      timeouts.allowedMs('a', false, one),
    )
    expect(allowed).toEqual([4000, 1000, 2450])
  })

  it('follows the last handshake with that address', () => {
    const timeouts = new DialTimeouts(1000)
    const allowed = () => ['a', 'b'].map((address) => timeouts.allowedMs(address, true, progress(0, 1)))
    timeouts.onHandshake('a', 900)
    expect(allowed()).toEqual([3600, 1000])
    timeouts.onHandshake('a', 5)
    expect(allowed()).toEqual([1000, 1000])
  })

  it('stays short while the SYN is unanswered', () => {
    const timeouts = new DialTimeouts(1000)
    for (let attempt = 0; attempt < 5; attempt += 1) timeouts.onTimeout('a', false, progress(0))
    timeouts.onHandshake('b', 2000)
    expect(['a', 'b'].map((address) => timeouts.allowedMs(address, false, progress(0)))).toEqual([2000, 2000])
  })
})

describe('the resolver', () => {
  function rig() {
    const clock = { nowMs: 0 }
    const pending: ((answer: string) => void)[] = []
    const resolver = new Resolver(
      () =>
        new Promise((resolve, reject) =>
          pending.push((answer) =>
            answer.startsWith('E') ? reject({ code: answer }) : resolve([{ address: answer, family: 4 }]),
          ),
        ),
      () => clock.nowMs,
    )
    const answer = (value: string) =>
      new Promise<void>((resolve) => {
        resolver.ask('n', resolve)
        pending.pop()!(value)
      })
    const state = () => [resolver.lastGood('n'), resolver.isFresh('n'), resolver.failureOf('n')]
    return { clock, pending, resolver, answer, state }
  }

  it('runs one lookup per name, and reports an overdue one', () => {
    const { clock, pending, resolver, state } = rig()
    resolver.ask('n', () => {})
    expect(state()).toEqual([[], false, undefined])
    clock.nowMs = TRANSPORT_LIMITS.lookupWaitMs
    expect([resolver.ask('n', () => {}), pending.length]).toEqual([clock.nowMs, 1])
    expect(state()).toEqual([[], false, 'ETIMEOUT'])
  })

  it('keeps the last good answer through an outage, but not long for a name that is gone', async () => {
    const { clock, answer, state } = rig()
    await answer('10.0.0.1')
    expect(state()).toEqual([['10.0.0.1'], true, undefined])
    await answer('EAI_AGAIN')
    clock.nowMs += 3_600_000
    expect(state()).toEqual([['10.0.0.1'], false, 'EAI_AGAIN'])
    await answer('ENOTFOUND')
    expect(state()).toEqual([['10.0.0.1'], false, 'ENOTFOUND'])
    clock.nowMs += TRANSPORT_LIMITS.missingNameMs
    expect(state()).toEqual([[], false, 'ENOTFOUND'])
  })

  it('forgets an answer when the node connects from elsewhere', async () => {
    const { resolver, answer } = rig()
    await answer('10.0.0.1')
    resolver.noteSeenAt('n', '10.0.0.1')
    expect(resolver.lastGood('n')).toEqual(['10.0.0.1'])
    resolver.noteSeenAt('n', '10.0.0.2')
    expect(resolver.lastGood('n')).toEqual([])
  })
})

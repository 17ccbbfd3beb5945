import { describe, expect, it } from 'vitest'
import type { Effect, Input } from '../../../src/transport/control/io.js'
import { CONTROL_LINK_LIMITS, NATIVE_LIMITS, TRANSPORT_LIMITS } from '../../../src/transport/limits.js'
import { loadAddon } from '../../../src/transport/native/load.js'
import { NativePlane } from '../../../src/transport/native/native-plane.js'
import { encodeFrame, FrameKind } from '../../../src/wire/frame.js'
import { encodeHello } from '../../../src/wire/hello.js'
import { NATIVE_MISSING } from '../../cluster/support.js'
import { OWN_ADDRESS, OWN_UID, PEER_ADDRESS, PEER_UID, RIG_OPTIONS } from '../plane-rig.js'

const START: Input = { type: 'started', bind: OWN_ADDRESS, advertised: OWN_ADDRESS }

function makePlane(): NativePlane {
  return new NativePlane({ ...RIG_OPTIONS, random: () => 0.5, loopAgeMs: () => 0 })
}

function hello(): Uint8Array {
  const address = { bind: PEER_ADDRESS, advertised: PEER_ADDRESS, dialed: OWN_ADDRESS }
  const identity = { uid: PEER_UID, cluster: 'test', nodeId: 'peer' }
  return encodeHello(FrameKind.hello, { versionMin: 2, versionMax: 2, dial: 1, ...identity, ...address })
}

/** A link that came in. */
function accept(plane: NativePlane, nowMs: number): number {
  const connection = plane.newConnectionId()
  plane.handle({ type: 'accepted', connection, remote: 'peer:1' }, nowMs)
  plane.handle({ type: 'data', connection, bytes: hello() }, nowMs)
  plane.handle({ type: 'data', connection, bytes: encodeFrame(FrameKind.ready) }, nowMs)
  return connection
}

const typesOf = (effects: readonly Effect[]) =>
  effects.map((effect) => (effect.type === 'event' ? effect.event.type : effect.type))

describe.skipIf(NATIVE_MISSING)('the C++ control plane without sockets', () => {
  it('runs commands from before the start, in order', () => {
    const plane = makePlane()
    expect(plane.nextDeadline()).toBeUndefined()
    expect(plane.handle({ type: 'connect', address: PEER_ADDRESS }, 0)).toEqual([])
    expect(plane.handle({ type: 'probe', uid: PEER_UID, address: { host: '', port: 1 } }, 0)).toEqual([])
    expect(plane.send(PEER_UID, new Uint8Array(1))).toBe('noLink')
    const effects = [...plane.handle(START, 0), ...plane.handle({ type: 'deadline' }, plane.nextDeadline()!)]
    expect(effects).toEqual([
      { type: 'event', event: { type: 'probed', uid: PEER_UID, outcome: 'unknown' } },
      { type: 'dial', connection: 1, address: PEER_ADDRESS },
    ])
  })

  it('works with a clock that starts at zero', () => {
    const runFrom = (startMs: number) => {
      const plane = makePlane()
      const emitted: string[] = typesOf(plane.handle(START, startMs))
      plane.handle({ type: 'watch', uid: PEER_UID, address: PEER_ADDRESS }, startMs)
      for (let nowMs = startMs; nowMs < startMs + 20_000; nowMs = plane.nextDeadline()!) {
        const effects = plane.handle({ type: 'deadline' }, nowMs)
        emitted.push(...typesOf(effects).map((type) => `${Math.round(nowMs - startMs)} ${type}`))
      }
      return emitted
    }
    expect(runFrom(0)).toEqual(runFrom(123_456))
    expect(runFrom(0).length).toBeGreaterThan(10)
  })

  it('wakes every tick to detect pauses, and defers deadlines after one', () => {
    const plane = makePlane()
    plane.handle(START, 1000)
    accept(plane, 1000)
    expect(plane.nextDeadline()).toBe(1000 + CONTROL_LINK_LIMITS.idleTickMs)
    const nowMs = 1000 + TRANSPORT_LIMITS.handshakeTimeoutMs + 5000
    const pending = plane.newConnectionId()
    plane.handle({ type: 'accepted', connection: pending, remote: 'peer:2' }, 1001)
    expect(plane.nextDeadline()).toBe(1001 + CONTROL_LINK_LIMITS.tickMs)
    expect(plane.handle({ type: 'deadline' }, nowMs)).toEqual([
      { type: 'event', event: { type: 'paused', gapMs: nowMs - 1001 } },
    ])
    expect(plane.nextDeadline()).toBe(nowMs)
    expect(typesOf(plane.handle({ type: 'deadline' }, nowMs))).toEqual(['badInput', 'closeGracefully'])
  })

  it('destroys the oldest idle connection at the limit of pending handshakes', () => {
    const plane = makePlane()
    plane.handle(START, 0)
    const acceptNext = () => {
      const connection = plane.newConnectionId()
      return { connection, effects: plane.handle({ type: 'accepted', connection, remote: 'peer:1' }, 0) }
    }
    const { connection } = acceptNext()
    for (let index = 1; index < TRANSPORT_LIMITS.pendingHandshakesMax; index += 1) {
      expect(acceptNext().effects).toEqual([])
    }
    const { effects } = acceptNext()
    expect(typesOf(effects)).toEqual(['badInput', 'closeGracefully', 'destroy'])
    expect(effects[2]).toMatchObject({ connection })
    expect(plane.connectionCount).toBe(TRANSPORT_LIMITS.pendingHandshakesMax)
  })

  it('delivers a message larger than the shared log buffer', () => {
    const plane = makePlane()
    plane.handle(START, 0)
    const connection = accept(plane, 0)
    const body = Uint8Array.from({ length: 2 * NATIVE_LIMITS.planeLogBytes }, (_, index) => index)
    const bytes = new Uint8Array(
      Buffer.concat(
        [1, 2].map(() => encodeFrame(FrameKind.message, body)).concat(encodeFrame(FrameKind.ready)),
      ),
    )
    const effects = plane.handle({ type: 'data', connection, bytes }, 0)
    const message = { type: 'event', event: { type: 'message', uid: PEER_UID, session: 1, bytes: body } }
    expect(effects.slice(0, 2)).toEqual([message, message])
    expect(typesOf(effects).slice(2)).toEqual(['badInput', 'linkDown', 'closeGracefully'])
  })

  it('rejects invalid constructor arguments', () => {
    const { ControlPlane } = loadAddon().core
    const make = (...given: unknown[]) => Reflect.construct(ControlPlane, given)
    for (const given of [[], [{}], [{}, new ArrayBuffer(7), 1], [{}, new Uint8Array(64), 1]]) {
      expect(() => make(...given)).toThrow(TypeError)
    }
  })

  it('ignores a watch of its own uid', () => {
    const plane = makePlane()
    plane.handle(START, 0)
    plane.handle({ type: 'watch', uid: OWN_UID, address: OWN_ADDRESS }, 0)
    expect(plane.peers(0)).toEqual([])
  })
})

import { describe, expect, it } from 'vitest'
import { MESSAGE_BYTES_MAX } from '../../src/transport/control/engine.js'
import { phiAkkaInverse } from '../../src/transport/detectors/phi-akka.js'
import { CONTROL_LINK_LIMITS, TRANSPORT_LIMITS } from '../../src/transport/limits.js'
import { encodeHeartbeat, encodeWatch, FrameKind } from '../../src/wire/frame.js'
import { OWN_UID, PEER_ADDRESS, PEER_UID, PlaneRig } from './plane-rig.js'

const beat = (sequence: number, loopAgeMs = 0, echoWanted = false) =>
  encodeHeartbeat({ sentUs: 1, loopAgeMs, intervalMs: 1000 }, sequence, echoWanted)

function watchedLink(): { rig: PlaneRig; connection: number } {
  const rig = new PlaneRig()
  rig.input({ type: 'watch', uid: PEER_UID, address: PEER_ADDRESS })
  return { rig, connection: rig.answerDial() }
}

describe('a local pause', () => {
  it('defers deadlines until buffered input is read, and causes no suspicion', () => {
    const { rig, connection } = watchedLink()
    for (let sequence = 1; sequence <= 10; sequence += 1) {
      rig.data(connection, beat(sequence))
      rig.pass(1000)
    }
    rig.nowMs += 60_000
    rig.input({ type: 'deadline' })
    expect(rig.eventsOf('paused')).toEqual([{ type: 'paused', gapMs: 60_000 }])
    expect(rig.eventsOf('suspicion')).toEqual([])
    // The next deadline is immediate. The adapter reads the sockets before it.
    expect(rig.plane.nextDeadline()).toBe(rig.nowMs)
    rig.data(connection, beat(11))
    rig.input({ type: 'deadline' })
    rig.pass(900)
    expect(rig.eventsOf('suspicion')).toEqual([])
    const status = rig.plane.peers(rig.nowMs)[0]!
    expect(status.silentMs).toBe(900)
    expect(rig.plane.counters()['selfPausedMs']).toBe(59_900)
  })

  it('is discounted even if no heartbeat was buffered', () => {
    const { rig, connection } = watchedLink()
    rig.data(connection, beat(1))
    rig.nowMs += 60_000
    rig.input({ type: 'deadline' })
    rig.input({ type: 'deadline' })
    expect(rig.eventsOf('suspicion')).toEqual([])
    rig.pass(3000)
    expect(rig.eventsOf('suspicion')).toEqual([])
    rig.pass(3000)
    expect(rig.eventsOf('suspicion')).toHaveLength(1)
  })

  it('is detected by any input, and defers deadlines until the next deadline input', () => {
    const { rig, connection } = watchedLink()
    rig.data(connection, beat(1))
    rig.nowMs += 10_000
    rig.data(connection, beat(2))
    expect(rig.eventsOf('paused')).toHaveLength(1)
    expect(rig.plane.nextDeadline()).toBe(rig.nowMs)
    rig.input({ type: 'deadline' })
    expect(rig.plane.nextDeadline()).toBeGreaterThan(rig.nowMs)
    expect(rig.eventsOf('suspicion')).toEqual([])
  })

  it('in every turn of a busy event loop does not stop heartbeats', () => {
    const rig = new PlaneRig()
    const connection = rig.acceptLink()
    rig.data(connection, encodeWatch(1000))
    for (let turn = 0; turn < 250; turn += 1) {
      rig.nowMs += 2 * CONTROL_LINK_LIMITS.latenessMinMs
      rig.input({ type: 'deadline' })
    }
    const { beatsOut = 0, beatsSkipped = 0 } = rig.plane.counters()
    expect(beatsOut + beatsSkipped).toBeGreaterThanOrEqual(5)
  })

  it('of a second is reported by an engine without peers, which wakes only twice per second', () => {
    const rig = new PlaneRig()
    expect(rig.plane.nextDeadline()).toBe(rig.nowMs + 500)
    rig.nowMs += 1000
    rig.input({ type: 'deadline' })
    expect(rig.eventsOf('paused')).toEqual([{ type: 'paused', gapMs: 1000 }])
  })

  it('of half a second is not reported', () => {
    const rig = new PlaneRig()
    rig.nowMs += TRANSPORT_LIMITS.selfPauseMs
    rig.input({ type: 'deadline' })
    expect(rig.eventsOf('paused')).toEqual([])
  })

  it('is not reported for an idle engine that is called on time', () => {
    const rig = new PlaneRig()
    rig.pass(60_000)
    expect(rig.eventsOf('paused')).toEqual([])
  })
})

describe('the outbox', () => {
  it('accepts messages exactly up to its limit, then returns outboxFull', () => {
    const rig = new PlaneRig()
    const connection = rig.acceptLink()
    const ack = rig.effects.reduce(
      (sum, effect) => sum + (effect.type === 'write' ? effect.bytes.length : 0),
      0,
    )
    rig.input({ type: 'written', connection, bytes: ack })
    const frameBytes = 4 * 1024 * 1024
    for (let index = 0; index < 3; index += 1) {
      expect(rig.plane.send(PEER_UID, new Uint8Array(frameBytes - 20))).toBe('sent')
    }
    const left = TRANSPORT_LIMITS.controlOutboxBytesMax - 3 * frameBytes
    expect(rig.plane.send(PEER_UID, new Uint8Array(MESSAGE_BYTES_MAX))).toBe('outboxFull')
    expect(rig.plane.send(PEER_UID, new Uint8Array(left - 20))).toBe('sent')
    expect(rig.plane.send(PEER_UID, new Uint8Array(0))).toBe('outboxFull')
    rig.input({ type: 'written', connection, bytes: 19 })
    expect(rig.plane.send(PEER_UID, new Uint8Array(0))).toBe('outboxFull')
    rig.input({ type: 'written', connection, bytes: 1 })
    expect(rig.plane.send(PEER_UID, new Uint8Array(0))).toBe('sent')
    expect(rig.plane.peers(rig.nowMs)[0]!.outboxBytes).toBe(TRANSPORT_LIMITS.controlOutboxBytesMax)
  })

  it('holds at most one beat and one echo', () => {
    const rig = new PlaneRig()
    const connection = rig.acceptLink()
    rig.data(connection, encodeWatch(1000))
    rig.pass(5000)
    expect(rig.kindsTo(connection).filter((kind) => kind === 'heartbeat')).toHaveLength(1)
    expect(rig.plane.counters()['beatsSkipped']).toBe(5)
    for (let sequence = 1; sequence <= 5; sequence += 1) rig.data(connection, beat(sequence, 0, true))
    expect(rig.kindsTo(connection).filter((kind) => kind === 'echo')).toHaveLength(1)
    rig.input({ type: 'written', connection, bytes: 1 << 20 })
    expect(rig.plane.peers(rig.nowMs)[0]!.outboxBytes).toBe(0)
    rig.data(connection, beat(6, 0, true))
    expect(rig.kindsTo(connection).filter((kind) => kind === 'echo')).toHaveLength(2)
  })

  it('heartbeats do not drift if the engine is called late', () => {
    const rig = new PlaneRig()
    const connection = rig.acceptLink()
    rig.data(connection, encodeWatch(100))
    const startMs = rig.nowMs
    rig.pass(0)
    rig.input({ type: 'written', connection, bytes: 1 << 20 })
    for (const lateMs of [130, 60, 110]) {
      rig.nowMs += lateMs
      rig.input({ type: 'deadline' })
      // Lateness holds deadlines until the sockets have been read.
      rig.input({ type: 'deadline' })
      rig.input({ type: 'written', connection, bytes: 1 << 20 })
    }
    const sentMs = rig
      .framesTo(connection)
      .filter((frame) => frame.kind === FrameKind.heartbeat)
      .map(
        (frame) =>
          Number(new DataView(frame.body.buffer, frame.body.byteOffset).getBigUint64(0, true)) / 1000,
      )
    expect(sentMs.map((atMs) => atMs - startMs)).toEqual([0, 130, 300])
    expect(rig.plane.nextDeadline()).toBe(startMs + 400)
  })
})

describe('suspicion', () => {
  it('excludes its interval from the samples, like the first interval of a session', () => {
    const { rig, connection } = watchedLink()
    rig.pass(300)
    rig.data(connection, beat(1))
    rig.pass(1000)
    rig.data(connection, beat(2))
    rig.pass(20_000)
    expect(rig.eventsOf('suspicion')).toHaveLength(1)
    rig.data(connection, beat(3))
    const trustedMs = rig.nowMs
    rig.pass(20_000)
    const silences = rig.eventsOf('suspicion').filter((event) => event.suspected)
    expect(silences).toHaveLength(2)
    // One sample of 1000 ms plus the two initial ones: mean 1000, deviation 204.
    const expectedMs = 1000 + 2000 + phiAkkaInverse(8) * Math.sqrt((250 ** 2 + 250 ** 2 + 0) / 3)
    for (const silence of silences) expect(silence.silentMs).toBeCloseTo(expectedMs, 6)
    expect(rig.eventsOf('suspicion')[1]!.silentMs).toBe(20_000)
    expect(rig.nowMs - trustedMs).toBe(20_000)
  })

  it('is not ended by a beat on a socket that was replaced', () => {
    const { rig, connection } = watchedLink()
    rig.pass(20_000)
    const young = rig.acceptLink(PEER_UID, 9)
    rig.data(connection, beat(1))
    expect(rig.eventsOf('suspicion').map((event) => event.suspected)).toEqual([true])
    rig.data(young, beat(1))
    expect(rig.eventsOf('suspicion').map((event) => event.suspected)).toEqual([true, false])
  })

  it('gone is confirmed by a second refusal after exactly the pause, and silence is reported after it', () => {
    const { rig, connection } = watchedLink()
    rig.data(connection, beat(1))
    rig.input({ type: 'closed', connection, how: 'reset' })
    expect(rig.eventsOf('linkDown')).toMatchObject([{ reason: 'resetByPeer' }])
    rig.pass(CONTROL_LINK_LIMITS.backoffFloorMs)
    rig.input({ type: 'failed', connection: rig.dials.at(-1)!.connection, reason: 'refused' })
    expect(rig.eventsOf('suspicion')).toEqual([])
    rig.pass(49)
    expect(rig.dials).toHaveLength(2)
    rig.pass(1)
    rig.input({ type: 'failed', connection: rig.dials.at(-1)!.connection, reason: 'refused' })
    expect(rig.eventsOf('suspicion').map((event) => event.cause)).toEqual(['gone'])
    for (let round = 0; round < 20; round += 1) {
      rig.pass(1000)
      rig.input({ type: 'failed', connection: rig.dials.at(-1)!.connection, reason: 'refused' })
    }
    expect(rig.eventsOf('suspicion').map((event) => event.cause)).toEqual(['gone', 'silence'])
  })

  it('a timeout between two refusals resets the count', () => {
    const { rig, connection } = watchedLink()
    rig.input({ type: 'closed', connection, how: 'reset' })
    for (const reason of ['refused', 'timeout', 'refused'] as const) {
      rig.pass(200)
      rig.input({ type: 'failed', connection: rig.dials.at(-1)!.connection, reason })
    }
    expect(rig.eventsOf('suspicion')).toEqual([])
  })

  it('by silence does not come before the acceptable pause when no link ever came up', () => {
    const rig = new PlaneRig()
    rig.input({ type: 'watch', uid: PEER_UID, address: PEER_ADDRESS })
    rig.pass(1999)
    expect(rig.plane.peers(rig.nowMs)).toMatchObject([{ phi: 0, linked: false, watched: true }])
    rig.pass(2900)
    expect(rig.eventsOf('suspicion')).toEqual([])
    rig.pass(3000)
    expect(rig.eventsOf('suspicion')).toMatchObject([{ cause: 'silence', suspected: true }])
  })
})

describe('quarantine', () => {
  it('remembers a bounded number, the oldest forgotten first', () => {
    const rig = new PlaneRig()
    const uidOf = (index: number) => (0x7000_0000_0000 + index).toString(16).padStart(16, '0')
    for (let index = 0; index <= TRANSPORT_LIMITS.quarantinedMax; index += 1) {
      rig.input({ type: 'quarantine', uid: uidOf(index), reason: 'operator' })
    }
    expect(rig.plane.counters()['quarantinedForgotten']).toBe(1)
    expect(rig.kindsTo(rig.acceptHello(uidOf(0)))).toEqual(['helloAck'])
    expect(rig.kindsTo(rig.acceptHello(uidOf(1)))).toEqual(['refusal'])
  })

  it('ignores the node’s own uid', () => {
    const rig = new PlaneRig()
    rig.input({ type: 'quarantine', uid: OWN_UID, reason: 'operator' })
    rig.acceptLink()
    expect(rig.eventsOf('linkUp')).toHaveLength(1)
  })

  it('ends handshakes and dials of that incarnation as well', () => {
    const rig = new PlaneRig()
    rig.input({ type: 'connect', address: PEER_ADDRESS, uid: PEER_UID })
    const dial = rig.dials[0]!.connection
    rig.input({ type: 'opened', connection: dial })
    const inbound = rig.acceptHello()
    rig.input({ type: 'quarantine', uid: PEER_UID, reason: 'operator' })
    expect(rig.kindsTo(inbound)).toEqual(['helloAck', 'quarantined'])
    rig.answerDial()
    rig.pass(60_000)
    expect(rig.eventsOf('linkUp')).toEqual([])
    expect(rig.dials).toHaveLength(1)
  })
})

describe('memory', () => {
  it('for known incarnations is bounded, and linked or watched ones are retained', () => {
    const rig = new PlaneRig()
    rig.acceptLink(PEER_UID, 1)
    const uidOf = (index: number) => (0x7000_0000_0000 + index).toString(16).padStart(16, '0')
    for (let index = 0; index < CONTROL_LINK_LIMITS.pairsMax + 10; index += 1) {
      const connection = rig.acceptLink(uidOf(index), 3)
      rig.input({ type: 'closed', connection, how: 'reset' })
      rig.effects.length = 0
    }
    rig.acceptLink(uidOf(CONTROL_LINK_LIMITS.pairsMax + 9), 4)
    expect(rig.eventsOf('linkUp')[0]!.session).toBe(2)
    rig.acceptLink(uidOf(0), 4)
    expect(rig.eventsOf('linkUp')[1]!.session).toBe(1)
    expect(rig.plane.peers(rig.nowMs).some((peer) => peer.uid === PEER_UID)).toBe(true)
  })

  it.each([
    ['was linked', ['gone']],
    ['was never linked', []],
  ])('still tells after an eviction that a refusing peer %s', (how, causes) => {
    const rig = new PlaneRig()
    const uidOf = (index: number) => (0x7000_0000_0000 + index).toString(16).padStart(16, '0')
    const visitors = Array.from({ length: CONTROL_LINK_LIMITS.pairsMax }, (_, index) => uidOf(index))
    for (const uid of how === 'was linked' ? [PEER_UID, ...visitors] : visitors)
      rig.input({ type: 'closed', connection: rig.acceptLink(uid, 3), how: 'reset' })
    rig.input({ type: 'watch', uid: PEER_UID, address: PEER_ADDRESS })
    for (let refusals = 0; refusals < 2; refusals += 1) {
      rig.pass(100)
      rig.input({ type: 'failed', connection: rig.dials.at(-1)!.connection, reason: 'refused' })
    }
    expect(rig.eventsOf('suspicion').map((event) => event.cause)).toEqual(causes)
  })

  it('for connections is released', () => {
    const rig = new PlaneRig()
    const connection = rig.acceptLink()
    rig.input({ type: 'ended', connection })
    rig.pass(TRANSPORT_LIMITS.drainTimeoutMs)
    expect(rig.plane.connectionCount).toBe(0)
    expect(rig.effects.at(-1)).toEqual({ type: 'destroy', connection })
  })
})

/** Runs the same fault with and without each detection feature, on both engines. */
import { describe, expect, it } from 'vitest'
import { type Address, makeUid, type Uid } from '../../src/base/address.js'
import { VirtualClock } from '../../src/base/time/virtual-clock.js'
import { DIAL_DEFAULTS, HEARTBEAT_DEFAULTS } from '../../src/transport/defaults.js'
import { type EngineKind, MemoryNetwork } from '../../src/transport/memory/memory-network.js'
import type { HeartbeatOptions, Transport, TransportEvent } from '../../src/transport/transport.js'
import { ENGINES } from '../sim/engines.js'

interface Node {
  readonly uid: Uid
  readonly address: Address
  readonly transport: Transport
  readonly events: { readonly atMs: number; readonly event: TransportEvent }[]
}

/** One observer and its watched peers, after ten seconds without faults. */
class Ring {
  readonly clock = new VirtualClock()
  readonly network: MemoryNetwork
  readonly observer: Node
  readonly subjects: readonly Node[]

  constructor(
    engine: EngineKind,
    count: number,
    private readonly heartbeat: Partial<HeartbeatOptions> = {},
  ) {
    this.network = new MemoryNetwork({ clock: this.clock, seed: 1, engine })
    this.subjects = Array.from({ length: count }, (_, index) => this.start(index + 2))
    this.observer = this.start(1)
    for (const { uid, address } of this.subjects) this.observer.transport.watch(uid, address)
    this.clock.runFor(10_000)
  }

  get nowMs(): number {
    return this.clock.nowMs()
  }

  /** Returns the observer's suspicion events, with times relative to `sinceMs`. */
  suspicionsSince(sinceMs: number): { subject: number; suspected: boolean; afterMs: number }[] {
    return this.observer.events.flatMap(({ atMs, event }) => {
      if (event.type !== 'suspicion' || atMs < sinceMs) return []
      const subject = this.subjects.findIndex(({ uid }) => uid === event.uid)
      return [{ subject, suspected: event.suspected, afterMs: atMs - sinceMs }]
    })
  }

  private start(number: number): Node {
    const address = { host: `10.0.0.${number}`, port: 1 }
    const uid = makeUid(1_700_000_000_000, number, undefined)
    const transport = this.network.createTransport({
      identity: { cluster: 'c', nodeId: `n${number}`, uid },
      listen: address,
      heartbeat: { ...HEARTBEAT_DEFAULTS, ...this.heartbeat },
      dial: DIAL_DEFAULTS,
    })
    const node: Node = { uid, address, transport, events: [] }
    void transport.start((batch) => {
      for (const event of batch) node.events.push({ atMs: this.nowMs, event })
    })
    return node
  }
}

describe.each(ENGINES)('detection on the %s engine', (engine) => {
  const allOf = (ring: Ring) => ring.subjects.map((_, index) => index)

  it('discounts many short local pauses, unless ownPauses is off', () => {
    for (const without of [[], ['ownPauses'] as const]) {
      const ring = new Ring(engine, 2, {
        intervalMs: 200,
        acceptablePauseMs: 200,
        minStdDeviationMs: 10,
        without,
      })
      const startMs = ring.nowMs
      for (let pause = 0; pause < 20; pause += 1) {
        ring.network.pause(ring.observer.address)
        ring.clock.runFor(450)
        ring.network.resume(ring.observer.address)
        ring.clock.runFor(20)
      }
      const { detection } = ring.observer.transport.peers()[0]!
      expect(ring.suspicionsSince(startMs)).toEqual([])
      // The detectors' clock excludes the pauses only if the feature is on.
      const observedMs = detection.observedMs - 10_000
      if (without.length === 0) expect(observedMs).toBeLessThan(3500)
      else expect(observedMs).toBeGreaterThan(9000)
    }
  })

  it('waits one more interval while most peers are late at once', () => {
    const delays = ([[], ['sharedLateness']] as const).map((without) => {
      const ring = new Ring(engine, 4, { without })
      const cutMs = ring.nowMs
      ring.network.cut(ring.observer.address, 'any')
      ring.clock.runFor(20_000)
      const suspicions = ring.suspicionsSince(cutMs)
      expect(suspicions.map(({ subject }) => subject).sort()).toEqual(allOf(ring))
      return Math.min(...suspicions.map(({ afterMs }) => afterMs))
    })
    expect(delays[0]! - delays[1]!).toBeCloseTo(1000, -1)
  })

  it('does not wait when one of many is late', () => {
    const ring = new Ring(engine, 4)
    const cutMs = ring.nowMs
    ring.network.cut(ring.observer.address, ring.subjects[2]!.address)
    ring.clock.runFor(4000)
    expect(ring.suspicionsSince(cutMs)).toMatchObject([{ subject: 2, suspected: true }])
  })

  it('sends heartbeats while the event loop is blocked, unless nativeBeats is off', () => {
    const verdicts = ([[], ['nativeBeats']] as const).map((without) => {
      const ring = new Ring(engine, 1, { without })
      const blockedMs = ring.nowMs
      ring.network.blockLoop(ring.subjects[0]!.address)
      ring.clock.runFor(8000)
      ring.network.unblockLoop(ring.subjects[0]!.address)
      ring.clock.runFor(2000)
      return ring.suspicionsSince(blockedMs).map(({ suspected }) => suspected)
    })
    expect(verdicts).toEqual([[], [true, false]])
  })

  it('reports gone after two refused connections, unless refusals is off', () => {
    const delays = ([[], ['refusals']] as const).map((without) => {
      const ring = new Ring(engine, 1, { without })
      const killedMs = ring.nowMs
      ring.network.crash(ring.subjects[0]!.address)
      ring.clock.runFor(10_000)
      return ring.suspicionsSince(killedMs)[0]!.afterMs
    })
    expect(delays[0]).toBeLessThan(100)
    expect(delays[1]).toBeGreaterThan(2000)
  })

  it('applies new settings at runtime, without resetting the current silence', () => {
    const ring = new Ring(engine, 1)
    const { observer, subjects } = ring
    const before = observer.transport.counters()['beatsIn']!
    const quick = { ...HEARTBEAT_DEFAULTS, intervalMs: 100, acceptablePauseMs: 300, minStdDeviationMs: 10 }
    observer.transport.setHeartbeat(quick)
    ring.clock.runFor(2000)
    expect(observer.transport.counters()['beatsIn']! - before).toBeGreaterThan(18)
    ring.network.pause(subjects[0]!.address)
    const pausedMs = ring.nowMs
    ring.clock.runFor(250)
    observer.transport.setHeartbeat({ ...quick, acceptablePauseMs: 500 })
    ring.clock.runFor(1000)
    const [suspicion] = ring.suspicionsSince(pausedMs)
    expect(suspicion!.afterMs).toBeGreaterThan(500)
    expect(suspicion!.afterMs).toBeLessThan(800)
  })

  it('reports statistics for the actual and the shadow thresholds', () => {
    const ring = new Ring(engine, 1)
    const { observer, subjects } = ring
    const detection = () => observer.transport.peers()[0]!.detection
    expect(detection()).toMatchObject({ mistakes: 0, mistakenMs: 0 })
    expect(detection().suspectAfterMs).toBeGreaterThan(3000)
    for (const silentMs of [2500, 12_000]) {
      ring.network.pause(subjects[0]!.address)
      ring.clock.runFor(silentMs)
      ring.network.resume(subjects[0]!.address)
      ring.clock.runFor(10_000)
    }
    const { beats, mistakes, mistakenMs, shadows } = detection()
    expect(beats).toBeGreaterThan(28)
    expect(mistakes).toBe(1)
    expect(mistakenMs).toBeGreaterThan(2000)
    expect(shadows.map(({ factor }) => factor)).toEqual([0.25, 0.5, 0.75, 1, 1.5, 2, 3, 4])
    expect([0, 3, 7].map((at) => shadows[at]!.mistakes)).toEqual([2, 1, 0])
    expect(shadows[0]!.mistakenMs).toBeGreaterThan(shadows[3]!.mistakenMs)
  })

  it('records heartbeats with send and arrival times on request', () => {
    const ring = new Ring(engine, 1)
    const { observer, subjects } = ring
    observer.transport.recordBeats(true)
    ring.clock.runFor(5000)
    observer.transport.recordBeats(false)
    ring.clock.runFor(5000)
    const beats = observer.events.flatMap(({ event }) => (event.type === 'beat' ? [event] : []))
    expect(beats).toHaveLength(5)
    expect(beats.every((beat) => beat.uid === subjects[0]!.uid && beat.session === 1)).toBe(true)
    const [first, second] = beats as [(typeof beats)[0], (typeof beats)[0]]
    expect(second.sequence - first.sequence).toBe(1)
    expect(second.sentMs - first.sentMs).toBeCloseTo(1000, 0)
    expect(second.arrivedMs - first.arrivedMs).toBeCloseTo(1000, -1)
  })
})

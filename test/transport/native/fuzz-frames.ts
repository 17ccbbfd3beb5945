/** Feeds corrupted frames to either control engine in every connection phase, without sockets or a clock. */
import { createRandom, pick, type Random, randomInteger } from '../../../src/base/time/random.js'
import { BAD_INPUT_REASONS } from '../../../src/transport/control/counters.js'
import type { ControlEngine } from '../../../src/transport/control/engine.js'
import type { ConnectionId, Input } from '../../../src/transport/control/io.js'
import { encodeFrame, FrameKind } from '../../../src/wire/frame.js'
import { FRAME_OVERHEAD_BYTES } from '../../../src/wire/frame-layout.js'
import { decodeHello, encodeHello, type Hello } from '../../../src/wire/hello.js'
import { OWN_ADDRESS, PEER_ADDRESS, PEER_UID } from '../plane-rig.js'
import { LINK_FRAMES, mutateFrame, READY, REFUSALS } from './fuzz-mutations.js'

/** Detects deadlines that fire endlessly at one instant. */
const DEADLINES_MAX = 10_000
/** Ends a connection that may be waiting for the rest of a huge frame. */
const FRAMES_PER_CONNECTION_MAX = 30
const FRIEND_UID = '0123456789abcdef'

const helloOf = (uid: string, more: Partial<Hello> = {}): Hello => ({
  ...{ versionMin: 2, versionMax: 2, uid, dial: 1, cluster: 'test', nodeId: 'peer' },
  ...{ bind: PEER_ADDRESS, advertised: PEER_ADDRESS, dialed: OWN_ADDRESS },
  ...more,
})

const HELLO = encodeHello(FrameKind.hello, helloOf(PEER_UID))
const HELLOS = [
  HELLO,
  ...[{ lane: 'large' } as const, { nonce: new Uint8Array(32) }].map((more) =>
    encodeHello(FrameKind.hello, helloOf(PEER_UID, more)),
  ),
]
const FRIEND = encodeHello(
  FrameKind.hello,
  helloOf(FRIEND_UID, { advertised: { host: '10.0.0.3', port: 1 } }),
)
const OF_READY = [READY, encodeFrame(FrameKind.ready, new Uint8Array(32)), ...LINK_FRAMES.slice(-3)]

export class FrameFuzzer {
  /** Events by type, and bad input by reason. */
  readonly seen: Record<string, number> = {}
  private readonly random: Random
  private nowMs = 1000
  /** The connection that is being damaged; 0 once the plane has let go of it. */
  private connection: ConnectionId = 0
  private dials: ConnectionId[] = []
  private written: Uint8Array | undefined
  private badInputs = 0
  private isFriendLost = false

  constructor(
    private readonly plane: ControlEngine,
    seed: number,
    private readonly hasSecret: boolean,
  ) {
    this.random = createRandom(seed)
    this.input({ type: 'started', bind: OWN_ADDRESS, advertised: OWN_ADDRESS })
    if (!hasSecret) this.accept(FRIEND, READY)
    this.input({ type: 'watch', uid: PEER_UID, address: PEER_ADDRESS })
  }

  /** Feeds `count` corrupted frames and shuts down. Throws if an invariant fails. */
  run(count: number): void {
    for (let left = count; left > 0; ) {
      left -= this.converse(Math.min(left, FRAMES_PER_CONNECTION_MAX))
      this.pass(this.random() * 20)
    }
    const counters = this.plane.counters()
    const counted = BAD_INPUT_REASONS.reduce((sum, reason) => sum + counters[`badInput.${reason}`]!, 0)
    if (counted !== this.badInputs) throw new Error(`${this.badInputs} told of, ${counted} counted`)
    if (this.isFriendLost) throw new Error('the link of a bystander was lost')
    this.input({ type: 'shutdown' })
    this.pass(5000)
    if (this.plane.connectionCount > 0) throw new Error(`${this.plane.connectionCount} connections are left`)
  }

  /** Runs one connection, and returns the number of corrupted frames sent. */
  private converse(countMax: number): number {
    const { random } = this
    let frames = this.begin()
    const { connection } = this
    let count = 0
    for (; count < countMax && this.connection !== 0; count += 1, frames = LINK_FRAMES) {
      const bytes = mutateFrame(random, pick(random, frames))
      const cut = random() < 0.05 ? Math.floor(random() * bytes.length) : 0
      if (cut > 0) this.input({ type: 'data', connection, bytes: bytes.subarray(0, cut) })
      this.input({ type: 'data', connection, bytes: cut > 0 ? bytes.subarray(cut) : bytes })
    }
    const isOrderly = random() < 0.7
    if (isOrderly) this.input({ type: 'ended', connection })
    this.input({ type: 'closed', connection, how: isOrderly ? 'closed' : 'reset' })
    return count
  }

  /** Advances a new connection to a random phase, and returns the frames that are valid there. */
  private begin(): readonly Uint8Array[] {
    const phase = this.random()
    // Vary the port, because a quarantine notice blocks an address.
    const address = { host: PEER_ADDRESS.host, port: randomInteger(this.random, 1, 65_535) }
    if (this.random() < 0.15) this.input({ type: 'probe', uid: PEER_UID, address })
    const dial = this.dials.pop()
    if (dial !== undefined) {
      this.connection = dial
      this.written = undefined
      this.input({ type: 'opened', connection: dial })
      const asked = this.lastHello()
      const nonce = this.hasSecret ? { nonce: new Uint8Array(32) } : {}
      const ack = helloOf(PEER_UID, { dial: asked?.dial ?? 1, ...nonce })
      return phase < 0.3 ? REFUSALS : [encodeHello(FrameKind.helloAck, ack)]
    }
    if (phase < (this.hasSecret ? 0.6 : 0.3)) {
      this.accept()
      return HELLOS
    }
    if (this.hasSecret || phase < 0.4) {
      this.accept(HELLOS[this.hasSecret ? 2 : 0]!)
      return OF_READY
    }
    this.accept(HELLO, READY)
    return LINK_FRAMES
  }

  private lastHello(): Hello | undefined {
    return this.written === undefined ? undefined : decodeHello(this.written.subarray(FRAME_OVERHEAD_BYTES))
  }

  private accept(...frames: Uint8Array[]): void {
    const connection = this.plane.newConnectionId()
    this.connection = connection
    this.input({ type: 'accepted', connection, remote: 'peer:1' })
    for (const bytes of frames) this.input({ type: 'data', connection, bytes })
  }

  private pass(ms: number): void {
    const untilMs = this.nowMs + ms
    for (let count = 0; (this.plane.nextDeadline() ?? Infinity) <= untilMs; count += 1) {
      if (count === DEADLINES_MAX) throw new Error('time does not go on')
      this.nowMs = Math.max(this.nowMs, this.plane.nextDeadline()!)
      this.input({ type: 'deadline' })
    }
    this.nowMs = untilMs
    this.plane.noteDelivered()
  }

  private input(input: Input): void {
    for (const effect of this.plane.handle(input, this.nowMs)) {
      if (effect.type === 'dial') this.dials.push(effect.connection)
      else if (effect.type === 'write') this.written = effect.bytes
      else if (effect.type !== 'event') {
        if (effect.connection === this.connection) this.connection = 0
      } else {
        const { event } = effect
        const name = event.type === 'badInput' ? event.reason : event.type
        this.seen[name] = (this.seen[name] ?? 0) + 1
        if (event.type === 'badInput') this.badInputs += 1
        if (event.type === 'linkDown' && event.uid === FRIEND_UID) this.isFriendLost = true
      }
    }
  }
}

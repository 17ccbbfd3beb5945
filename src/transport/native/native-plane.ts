/**
 * Adapts the C++ control plane to `ControlEngine`, without sockets or a thread. A simulated node can thus run
 * the production code for handshakes, heartbeats, detection and quarantine.
 */
import type { Address, Uid } from '../../base/address.js'
import { createCounters } from '../control/counters.js'
import { type ControlEngine, checkMessage } from '../control/engine.js'
import type { ConnectionId, Effect, Input } from '../control/io.js'
import type { EchoAges } from '../echoes.js'
import { NATIVE_LIMITS } from '../limits.js'
import type { PeerStatus, SendResult, TransportCounters, TransportOptions } from '../transport.js'
import type { NativeControlPlane, NativeLog, NativeOptions } from './addon.js'
import { DATA_LANES, GATED_REASONS, QUARANTINE_REASONS, SEND_RESULTS } from './event-codes.js'
import { EventDecoder } from './event-decoder.js'
import { loadAddon } from './load.js'
import { toNativeOptions } from './native-options.js'

export interface NativePlaneOptions extends TransportOptions {
  /** Uniform in [0, 1). Seeds all of the plane's randomness, including nonces. */
  readonly random: () => number
  /** How long the event loop has been blocked. Sent in heartbeats and echoes. */
  readonly loopAgeMs: (nowMs: number) => number
}

/** Offsets all times, because a virtual clock starts at 0 and the C++ plane treats 0 as unset. */
const ORIGIN_US = 1_000_000
const toUs = (ms: number): number => Math.round(ms * 1000) + ORIGIN_US
const toMs = (us: number): number => (us - ORIGIN_US) / 1000

/** Values of the C++ `EndKind`. A normal close has none, because the peer's FIN was already reported. */
const END_KINDS = { reset: 1, error: 2 } as const

export class NativePlane implements ControlEngine {
  private readonly options: NativeOptions
  private readonly loopAgeMs: (nowMs: number) => number
  private plane: NativeControlPlane | undefined
  /** Commands queued until `started` supplies the addresses. */
  private queuedInputs: Input[] = []
  private reportedLoopAgeMs = 0
  private deadlineMs: number | undefined
  private quarantinedFrames = 0
  private closing = false

  /** Throws `ERR_SKEIN_ADDON_LOAD` without a binary, or `ERR_SKEIN_INVALID_OPTION`. */
  constructor(options: NativePlaneOptions) {
    loadAddon()
    const { random } = options
    const randomSeed = Array.from({ length: 16 }, () => Math.floor(random() * 16).toString(16)).join('')
    this.options = toNativeOptions(options, randomSeed)
    this.loopAgeMs = options.loopAgeMs
  }

  newConnectionId(): ConnectionId {
    return this.plane!.nextConnection()
  }

  get connectionCount(): number {
    return this.plane?.connectionCount() ?? 0
  }

  nextDeadline(): number | undefined {
    return this.deadlineMs
  }

  handle(input: Input, nowMs: number): readonly Effect[] {
    const { plane } = this
    if (input.type === 'shutdown') this.closing = true
    if (plane !== undefined) return this.run(plane, input, nowMs)
    if (input.type === 'started') return this.start(input.bind, input.advertised, nowMs)
    this.queuedInputs.push(input)
    return []
  }

  send(uid: Uid, bytes: Uint8Array): SendResult {
    checkMessage(uid, bytes)
    return SEND_RESULTS[this.plane?.send(uid, bytes) ?? 1]!
  }

  takeEffects(): readonly Effect[] {
    return this.plane === undefined ? [] : this.read(this.plane.takeLog())
  }

  noteWritten(connection: ConnectionId, bytes: number): void {
    this.plane!.written(connection, bytes)
  }

  noteDelivered(): void {
    this.plane!.inboxTaken()
  }

  noteQuarantinedFrame(): void {
    this.quarantinedFrames += 1
  }

  peers(nowMs: number): readonly PeerStatus[] {
    // The C++ plane does not clear its peers on close.
    return this.closing ? [] : (this.plane?.peers(toUs(nowMs)) ?? [])
  }

  echoes(uids: readonly Uid[], nowMs: number): readonly EchoAges[] {
    return this.plane?.echoes(uids, toUs(nowMs)) ?? []
  }

  counters(): TransportCounters {
    const counters = this.plane?.counters() ?? createCounters()
    counters['quarantinedFramesDropped']! += this.quarantinedFrames
    return counters
  }

  private start(bind: Address, advertised: Address, nowMs: number): readonly Effect[] {
    const { host, port } = advertised
    const options = { ...this.options, ...bind, advertisedHost: host, advertisedPort: port }
    const plane = new (loadAddon().core.ControlPlane)(options, LOG.memory, toUs(nowMs))
    this.plane = plane
    const queuedInputs = this.queuedInputs
    this.queuedInputs = []
    // Read the log even without commands, to get the first deadline.
    return [...this.read(plane.takeLog()), ...queuedInputs.flatMap((input) => this.run(plane, input, nowMs))]
  }

  private run(plane: NativeControlPlane, input: Input, nowMs: number): readonly Effect[] {
    const loopAgeMs = Math.floor(this.loopAgeMs(nowMs))
    if (loopAgeMs !== this.reportedLoopAgeMs) plane.setLoopAge(loopAgeMs)
    this.reportedLoopAgeMs = loopAgeMs
    const log = callPlane(plane, input, toUs(nowMs))
    return log === undefined ? [] : this.read(log)
  }

  private read(log: NativeLog): Effect[] {
    const reader = typeof log === 'number' ? LOG : new LogReader(log.buffer as ArrayBuffer)
    this.deadlineMs = toMs(reader.deadlineUs)
    return reader.effects(typeof log === 'number' ? log : log.length)
  }
}

function callPlane(plane: NativeControlPlane, input: Input, nowUs: number): NativeLog | undefined {
  switch (input.type) {
    case 'data':
      return plane.data(input.connection, input.bytes, nowUs)
    case 'deadline':
      return plane.deadline(nowUs)
    case 'written':
      return void plane.written(input.connection, input.bytes)
    case 'accepted':
      return plane.accepted(input.remote, nowUs)
    case 'opened':
      return plane.connected(input.connection, nowUs)
    case 'failed':
      return plane.connectFailed(input.connection, GATED_REASONS.indexOf(input.reason), nowUs)
    case 'ended':
      return plane.end(input.connection, 0, nowUs)
    case 'closed':
      return input.how === 'closed' ? undefined : plane.end(input.connection, END_KINDS[input.how], nowUs)
    case 'shutdown':
      return plane.close(nowUs)
    case 'setHeartbeat':
      return plane.setHeartbeat(input.heartbeat, nowUs)
    case 'recordBeats':
      return void plane.recordBeats(input.on)
    case 'planPings':
      return plane.planPings(input.plan, nowUs)
    case 'started':
    // The C++ plane bounds its own inbox, and the simulation has no TLS.
    case 'inboxFull':
    case 'rejected':
      return undefined
    default:
      return command(plane, input, nowUs)
  }
}

type Command = Extract<
  Input,
  { type: 'connect' | 'disconnect' | 'watch' | 'unwatch' | 'probe' | 'openLane' | 'quarantine' }
>

function command(plane: NativeControlPlane, input: Command, nowUs: number): NativeLog {
  switch (input.type) {
    case 'connect':
      return plane.connect(input.address.host, input.address.port, input.uid ?? '', nowUs)
    case 'disconnect':
      return plane.disconnect(input.address.host, input.address.port, nowUs)
    case 'watch':
      return plane.watch(input.uid, input.address.host, input.address.port, nowUs)
    case 'unwatch':
      return plane.unwatch(input.uid, nowUs)
    case 'probe':
      return plane.probe(input.uid, input.address.host, input.address.port, nowUs)
    case 'openLane': {
      const { uid, lane, dial, address } = input
      return plane.openLane(uid, DATA_LANES.indexOf(lane), dial, nowUs, address?.host, address?.port)
    }
    case 'quarantine':
      return plane.quarantine(input.uid, QUARANTINE_REASONS.indexOf(input.reason), nowUs)
  }
}

/** Codes and layout of `EffectRecord` in `native/binding/effect_log.h`; codes below them are events. */
const EffectCode = { dial: 64, write: 65, shutdown: 66, destroy: 67, unread: 68 } as const
const LOG_HEAD_BYTES = 8
const EFFECT_HEAD_BYTES = 24

class LogReader {
  private readonly view: DataView
  private readonly bytes: Uint8Array
  private readonly events: EventDecoder
  private readonly text = new TextDecoder()

  constructor(readonly memory: ArrayBuffer) {
    this.view = new DataView(memory)
    this.bytes = new Uint8Array(memory)
    this.events = new EventDecoder(memory)
  }

  get deadlineUs(): number {
    return this.view.getFloat64(0, true)
  }

  /** Decodes the first `length` bytes. Copies payloads, because the next call overwrites the log. */
  effects(length: number): Effect[] {
    const effects: Effect[] = []
    for (let at = LOG_HEAD_BYTES; at < length; at += this.view.getUint32(at, true)) {
      if (this.view.getUint8(at + 4) < EffectCode.dial) effects.push(this.eventAt(at))
      else if (this.view.getUint8(at + 4) === EffectCode.unread) {
        // The next record identifies the lane.
        const unread = this.payloadAt(at)
        at += this.view.getUint32(at, true)
        effects.push(this.handOverAt(at, unread))
      } else effects.push(this.effectAt(at))
    }
    return effects
  }

  private effectAt(at: number): Effect {
    const connection = this.view.getFloat64(at + 8, true)
    switch (this.view.getUint8(at + 4)) {
      case EffectCode.write:
        return { type: 'write', connection, bytes: this.payloadAt(at) }
      case EffectCode.dial: {
        const host = this.text.decode(this.payloadAt(at))
        return { type: 'dial', connection, address: { host, port: this.view.getUint16(at + 6, true) } }
      }
      case EffectCode.shutdown:
        return { type: 'closeGracefully', connection }
      default:
        return { type: 'destroy', connection, reset: this.view.getUint8(at + 5) !== 0 }
    }
  }

  private eventAt(at: number): Effect {
    const event = this.events.recordAt(at)
    if (event instanceof TypeError) throw event
    return { type: 'event', event: event as Extract<Effect, { type: 'event' }>['event'] }
  }

  private handOverAt(at: number, unread: Uint8Array): Effect {
    const event = this.events.recordAt(at)
    if (event === undefined || event instanceof TypeError || event.type !== 'laneHandOver') throw event
    const { peer, lane, dial, dialler, handOver } = event
    return { type: 'handOver', connection: handOver, peer, lane, dial, dialler, unread }
  }

  private payloadAt(at: number): Uint8Array {
    const start = at + EFFECT_HEAD_BYTES
    return this.bytes.slice(start, start + this.view.getUint32(at + 16, true))
  }
}

/** Shared by all planes. That is safe because each log is read immediately. */
const LOG = new LogReader(new ArrayBuffer(NATIVE_LIMITS.planeLogBytes))

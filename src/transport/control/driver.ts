/**
 * Runs a `ControlEngine` for an adapter (the `net` or `memory` transport): applies its effects in order,
 * batches events for the sink, and keeps one timer armed. The adapter supplies the sockets and the clock
 * through `DriverPorts`.
 */

import type { Address, Uid } from '../../base/address.js'
import type { EchoAges } from '../echoes.js'
import type { LaneSocket } from '../lane-socket.js'
import { CONTROL_LINK_LIMITS } from '../limits.js'
import type { PeerCertificate } from '../peer-certificate.js'
import type {
  HeartbeatOptions,
  LaneName,
  PeerStatus,
  QuarantineReason,
  SendResult,
  TransportCounters,
  TransportEvent,
} from '../transport.js'
import type { ControlEngine } from './engine.js'
import type { ConnectionId, Effect, Input } from './io.js'

type HandOver = Extract<Effect, { type: 'handOver' }>

export type SocketEffect = Exclude<Effect, { type: 'event' | 'handOver' }>
export type EventSink = (batch: readonly TransportEvent[]) => void

export interface DriverPorts {
  nowMs(): number
  /** Schedules `onDeadline`, replacing the previous time. Pending socket data must be read first. */
  arm(atMs: number | undefined): void
  apply(effect: SocketEffect): void
  /**
   * Converts a connection into a lane socket, preserving queued writes. The connection id gets no more
   * inputs. Returns undefined if the socket has closed.
   */
  handOver(connection: ConnectionId, unread: Uint8Array): LaneSocket | undefined
  certificateOf?(connection: ConnectionId): PeerCertificate | undefined
  /** Calls `run` soon, outside of the caller's stack. */
  postpone(run: () => void): void
}

export class ControlDriver {
  private sink: EventSink | undefined
  private pending: TransportEvent[] = []
  private heldMessageBytes = 0
  private delivering = false
  private flushPosted = false
  private held = false
  private stopped = false
  private onDrained: (() => void) | undefined

  constructor(
    private readonly uid: Uid,
    private readonly engine: ControlEngine,
    private readonly ports: DriverPorts,
  ) {}

  start(sink: EventSink, bind: Address, advertised: Address): void {
    this.sink = sink
    this.command({ type: 'started', bind, advertised })
  }

  newConnectionId(): ConnectionId {
    return this.engine.newConnectionId()
  }

  /** Runs a `Transport` command. Its events reach the sink asynchronously. */
  command(input: Input): void {
    if (this.stopped) return
    this.run(input)
    this.postFlush()
  }

  /** Handles a socket event. May call the sink synchronously. */
  socketInput(input: Input): void {
    if (this.stopped) return
    this.run(input)
    this.flush()
  }

  onDeadline(): void {
    this.socketInput({ type: 'deadline' })
  }

  connect(address: Address, uid?: Uid): void {
    this.command(uid === undefined ? { type: 'connect', address } : { type: 'connect', address, uid })
  }

  disconnect(address: Address): void {
    this.command({ type: 'disconnect', address })
  }

  watch(uid: Uid, address: Address): void {
    this.command({ type: 'watch', uid, address })
  }

  unwatch(uid: Uid): void {
    this.command({ type: 'unwatch', uid })
  }

  probe(uid: Uid, address: Address): void {
    this.command({ type: 'probe', uid, address })
  }

  openLane(uid: Uid, lane: LaneName, dial: number, address?: Address): void {
    this.command({ type: 'openLane', uid, lane, dial, ...(address && { address }) })
  }

  quarantine(uid: Uid, reason: QuarantineReason): void {
    // Also drop this incarnation's messages and lanes that are queued for the sink.
    this.pending = this.pending.filter((event) => {
      const isMessage = event.type === 'message' && event.uid === uid
      if (isMessage) this.engine.noteQuarantinedFrame()
      return !isMessage && !this.dropLane(event, uid)
    })
    this.command({ type: 'quarantine', uid, reason })
  }

  noteRemoved(uid: Uid): void {
    this.engine.noteRemoved?.(uid)
  }

  setHeartbeat(heartbeat: HeartbeatOptions): void {
    this.command({ type: 'setHeartbeat', heartbeat })
  }

  recordBeats(on: boolean): void {
    this.command({ type: 'recordBeats', on })
  }

  send(uid: Uid, bytes: Uint8Array): SendResult {
    if (this.stopped) return 'noLink'
    // Hot path: bypass `handle`, because a send changes no deadline and emits no event.
    const result = this.engine.send(uid, bytes)
    if (result === 'sent') this.applyAll(this.engine.takeEffects())
    return result
  }

  noteWritten(connection: ConnectionId, bytes: number): void {
    this.engine.noteWritten(connection, bytes)
  }

  peers(): readonly PeerStatus[] {
    return this.engine.peers(this.ports.nowMs())
  }

  echoes(uids: readonly Uid[]): readonly EchoAges[] {
    return this.engine.echoes(uids, this.ports.nowMs())
  }

  counters(): TransportCounters {
    return this.engine.counters()
  }

  /** Delivers pending events now. Does nothing when called from the sink. */
  drain(): void {
    this.flush()
  }

  /** Withholds events, to simulate a blocked event loop. */
  hold(): void {
    this.held = true
  }

  release(): void {
    this.held = false
    this.postFlush()
  }

  /** Sends goodbyes and resolves when all sockets have closed. Emits no more events. */
  shutdown(): Promise<void> {
    // Detach the sink first, so that the goodbyes emit nothing.
    this.sink = undefined
    this.dropPending()
    return new Promise((resolve) => {
      this.onDrained = resolve
      this.command({ type: 'shutdown' })
      this.finishShutdownIfDrained()
    })
  }

  /** Stops immediately, as if the process had exited. */
  stop(): void {
    this.stopped = true
    this.sink = undefined
    this.dropPending()
    this.ports.arm(undefined)
    const resolve = this.onDrained
    this.onDrained = undefined
    resolve?.()
  }

  private run(input: Input): void {
    this.applyAll(this.engine.handle(input, this.ports.nowMs()))
    if (this.onDrained !== undefined) this.finishShutdownIfDrained()
    if (!this.stopped) this.ports.arm(this.engine.nextDeadline())
  }

  private applyAll(effects: readonly Effect[]): void {
    for (const effect of effects) {
      if (effect.type === 'event') this.enqueue(effect.event)
      else if (effect.type === 'handOver') this.handOver(effect)
      else this.ports.apply(effect)
    }
  }

  private handOver(effect: HandOver): void {
    const { connection, peer, lane, dial, dialler, unread, isSameHost } = effect
    const certificate = this.ports.certificateOf?.(connection)
    const socket = this.ports.handOver(connection, unread)
    const details = { ...(isSameHost && { isSameHost }), ...(certificate && { certificate }) }
    if (socket !== undefined)
      this.enqueue({ type: 'laneOpened', peer, lane, dial, dialler, socket, ...details })
    // Only the dialler waits for an outcome. A remote dialler sees the socket close and retries.
    else if (dialler === this.uid)
      this.enqueue({ type: 'laneFailed', uid: peer.uid, lane, dial, reason: 'handshake' })
  }

  /** Discards undelivered events and destroys their lane sockets, which would otherwise leak. */
  private dropPending(): void {
    for (const event of this.pending) this.dropLane(event)
    this.pending = []
  }

  /** Destroys the socket of a `laneOpened` event, if it matches `uid` or no `uid` is given. */
  private dropLane(event: TransportEvent, uid?: Uid): boolean {
    if (event.type !== 'laneOpened' || (uid !== undefined && event.peer.uid !== uid)) return false
    event.socket.destroy()
    return true
  }

  private enqueue(event: TransportEvent): void {
    this.pending.push(event)
    if (!this.held || event.type !== 'message') return
    this.heldMessageBytes += event.bytes.length
    if (this.heldMessageBytes <= CONTROL_LINK_LIMITS.inboxBytesMax) return
    // Defer the command, because the engine's effects are still being applied.
    this.ports.postpone(() => this.command({ type: 'inboxFull', uid: event.uid }))
  }

  private postFlush(): void {
    if (this.flushPosted || this.pending.length === 0) return
    this.flushPosted = true
    this.ports.postpone(() => {
      this.flushPosted = false
      this.flush()
    })
  }

  private flush(): void {
    // `delivering` prevents re-entry when the sink calls `drain`.
    if (this.delivering || this.held || this.sink === undefined || this.pending.length === 0) return
    // Swap the list first, so that events caused by the sink go into the next batch.
    const batch = this.pending
    this.pending = []
    this.heldMessageBytes = 0
    this.engine.noteDelivered()
    this.delivering = true
    try {
      this.sink(batch)
    } finally {
      this.delivering = false
    }
  }

  private finishShutdownIfDrained(): void {
    if (this.onDrained !== undefined && this.engine.connectionCount === 0) this.stop()
  }
}

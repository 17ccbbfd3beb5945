/**
 * The control plane as a sans-IO state machine, specified in docs/internals/protocol.md. It maps timestamped
 * inputs to effects and never throws because of a peer. It is deterministic: randomness is injected and
 * iteration follows insertion order. `native/core/control_plane.h` is the C++ equivalent.
 *
 * It manages handshakes, control links, heartbeats and failure detection. This file connects those parts,
 * routes inputs to them, and discounts local pauses. `driver.ts` runs it.
 */
import type { Address, Uid } from '../../base/address.js'
import { encodeFrame, FrameKind, GoodbyeReason } from '../../wire/frame.js'
import { FRAME_OVERHEAD_BYTES } from '../../wire/frame-layout.js'
import type { EchoAges } from '../echoes.js'
import { CONTROL_LINK_LIMITS, TRANSPORT_LIMITS } from '../limits.js'
import type { PeerStatus, QuarantineReason, SendResult, TransportCounters } from '../transport.js'
import { Beats } from './beats.js'
import { ConnectionTable } from './connection-table.js'
import { ControlLinks } from './control-links.js'
import { Dialler } from './dialler.js'
import { type ControlEngine, checkMessage } from './engine.js'
import { Handshake } from './handshake.js'
import { type ConnectionId, DialPriority, type Effect, type Input } from './io.js'
import { Lanes } from './lanes.js'
import { type PeerRecord, PeerTable } from './peers.js'
import { Pings } from './pings.js'
import { type ControlPlaneOptions, PlaneContext } from './plane-context.js'
import { SocketInputs } from './socket-inputs.js'
import { detectionOf } from './watch.js'
import { Watcher } from './watcher.js'

export type { ControlPlaneOptions } from './plane-context.js'

export class ControlPlane implements ControlEngine {
  private readonly context: PlaneContext
  private readonly peerTable: PeerTable
  private readonly dialler: Dialler
  private readonly watcher: Watcher
  private readonly pings: Pings
  private readonly links: ControlLinks
  private readonly lanes: Lanes
  private readonly handshake: Handshake
  private readonly connections: ConnectionTable
  private readonly sockets: SocketInputs
  private lastTurnMs = 0
  /** Set after a local pause. No deadline fires until the adapter has read the sockets. */
  private deadlinesDeferred = false
  /** The last deadline input was skipped for that reason. */
  private hasSkipped = false

  constructor(options: ControlPlaneOptions) {
    const context = new PlaneContext(options)
    this.context = context
    this.peerTable = new PeerTable(context.counters)
    this.connections = new ConnectionTable(context, (connection) => this.sockets.onDeadline(connection))
    this.dialler = new Dialler(context, this.peerTable, this.connections, (watch) =>
      this.watcher.onGone(watch),
    )
    this.watcher = new Watcher(context, this.dialler)
    this.pings = new Pings(context, this.peerTable)
    this.links = new ControlLinks(
      context,
      this.peerTable,
      this.dialler,
      this.watcher,
      new Beats(context),
      this.pings,
      this.connections,
    )
    this.lanes = new Lanes(context, this.peerTable, this.connections)
    this.handshake = new Handshake(context, this.peerTable, this.dialler, this.links, this.lanes, (...bad) =>
      this.sockets.closeForBadInput(...bad),
    )
    this.sockets = new SocketInputs(
      context,
      this.connections,
      this.peerTable,
      this.dialler,
      this.links,
      this.lanes,
      this.handshake,
    )
  }

  newConnectionId(): ConnectionId {
    return this.connections.newId()
  }

  get connectionCount(): number {
    return this.connections.size
  }

  nextDeadline(): number | undefined {
    if (!this.context.started) return undefined
    return this.nextTurnMs
  }

  private get nextTurnMs(): number {
    if (this.deadlinesDeferred) return this.context.nowMs
    return Math.min(this.context.deadlines.firstMs, this.lastTurnMs + this.tickMs)
  }

  private get tickMs(): number {
    return this.context.deadlines.size === 0 ? CONTROL_LINK_LIMITS.idleTickMs : CONTROL_LINK_LIMITS.tickMs
  }

  handle(input: Input, nowMs: number): readonly Effect[] {
    const { context } = this
    const plannedMs = this.nextTurnMs
    context.nowMs = Math.max(context.nowMs, nowMs)
    const paused = this.discountLocalPause(plannedMs)
    if (input.type === 'deadline') this.onDeadline(paused)
    else this.dispatch(input)
    return context.takeEffects()
  }

  send(uid: Uid, bytes: Uint8Array): SendResult {
    checkMessage(uid, bytes)
    const { counters } = this.context
    const link = this.peerTable.get(uid)?.link
    if (link === undefined) {
      counters.sendNoLink += 1
      return 'noLink'
    }
    if (link.unsentBytes + FRAME_OVERHEAD_BYTES + bytes.length > TRANSPORT_LIMITS.controlOutboxBytesMax) {
      counters.sendOutboxFull += 1
      return 'outboxFull'
    }
    link.messageSequence += 1
    counters.messagesOut += 1
    this.context.write(link, encodeFrame(FrameKind.message, bytes, { sequence: link.messageSequence }))
    return 'sent'
  }

  takeEffects(): readonly Effect[] {
    return this.context.takeEffects()
  }

  noteWritten(connection: ConnectionId, bytes: number): void {
    this.connections.get(connection)?.noteWritten(bytes)
  }

  peers(nowMs: number): readonly PeerStatus[] {
    const { context } = this
    const detectorMs = nowMs - context.pausedMs
    return [...this.peerTable.all()]
      .filter((peer) => peer.link !== undefined || peer.watch !== undefined)
      .sort((a, b) => (a.uid < b.uid ? -1 : 1))
      .map((peer) =>
        statusOf(
          peer,
          detectorMs,
          context.healthMultiplier(peer.watch?.detector),
          context.heartbeat.intervalMs,
        ),
      )
  }

  echoes(uids: readonly Uid[], nowMs: number): readonly EchoAges[] {
    return uids.map((uid) => this.pings.agesOf(uid, nowMs))
  }

  counters(): TransportCounters {
    return { ...this.context.counters }
  }

  noteRemoved(uid: Uid): void {
    this.peerTable.noteRemoved(uid)
  }

  /** Messages wait for a connection to this address, for which `connect` has been called. */
  noteAwaited(address: Address): void {
    const target = this.dialler.get(address)
    if (target !== undefined) target.awaitedUntilMs = this.context.nowMs + TRANSPORT_LIMITS.awaitedMs
  }

  /** Returns the current `DialPriority` of a dial. */
  priorityOf(id: ConnectionId): number {
    const dial = this.connections.get(id)
    return dial === undefined ? DialPriority.background : this.dialler.priorityOf(dial)
  }

  /** Whether the connection is a link, or a superseded one that still drains. */
  deliversMessages(id: ConnectionId): boolean {
    const phase = this.connections.get(id)?.phase
    return phase === 'linked' || phase === 'superseded'
  }

  noteDelivered(): void {
    this.context.counters.wakeups += 1
  }

  noteQuarantinedFrame(): void {
    this.context.counters.quarantinedFramesDropped += 1
  }

  /**
   * Discounts the time since the planned wake-up, so that no peer is blamed for a local pause. Returns true
   * if this process was late or paused.
   */
  private discountLocalPause(plannedMs: number): boolean {
    const { context } = this
    const { nowMs } = context
    const gapMs = nowMs - this.lastTurnMs
    const lateMs = nowMs - Math.max(plannedMs, this.lastTurnMs)
    this.lastTurnMs = nowMs
    if (!context.started) return false
    const isPause = gapMs > TRANSPORT_LIMITS.selfPauseMs + this.tickMs - CONTROL_LINK_LIMITS.tickMs
    const isLate = lateMs >= CONTROL_LINK_LIMITS.latenessMinMs
    if (isLate) {
      if (context.uses('ownPauses')) context.pausedMs += lateMs
      context.health.noteLate(lateMs, context.detectorMs)
      context.counters.selfPausedMs += Math.floor(lateMs)
      this.watcher.onPauseDiscounted()
    }
    if (isPause) {
      context.counters.selfPauses += 1
      this.watcher.onPause()
      context.emit({ type: 'paused', gapMs })
    }
    this.deadlinesDeferred ||= isLate || isPause
    return isLate || isPause
  }

  private onDeadline(justPaused: boolean): void {
    // Heartbeats may be waiting in the sockets. The adapter reads them before the next deadline input.
    // Never skip twice in a row, or a busy event loop would send no heartbeats at all. The C++ control plane
    // needs no such limit, because the application cannot keep its thread busy.
    this.hasSkipped = justPaused && !this.hasSkipped
    if (this.hasSkipped) return
    this.deadlinesDeferred = false
    const { deadlines, nowMs } = this.context
    // Bound the loop, because a callback may set another deadline that is already due.
    for (let left = deadlines.size; left > 0; left -= 1) {
      const due = deadlines.popDue(nowMs)
      if (due === undefined) return
      due.run()
    }
  }

  private dispatch(input: Exclude<Input, { type: 'deadline' }>): void {
    switch (input.type) {
      case 'started':
        return this.onStarted(input.bind, input.advertised)
      case 'connect':
        return this.onConnect(input.address, input.uid)
      case 'disconnect':
        return this.onDisconnect(input.address)
      case 'watch':
        return this.onWatch(input.uid, input.address)
      case 'unwatch':
        return this.onUnwatch(input.uid)
      case 'probe':
        return this.onProbe(input.uid, input.address)
      case 'openLane':
        return this.lanes.open(input.uid, input.lane, input.dial, input.address)
      case 'quarantine':
        return this.onQuarantine(input.uid, input.reason)
      case 'setHeartbeat':
        this.context.heartbeat = input.heartbeat
        return this.watcher.onHeartbeatChanged()
      case 'recordBeats':
        this.context.recordsBeats = input.on
        return
      case 'planPings':
        return this.pings.plan(input.plan)
      case 'shutdown':
        return this.onShutdown()
      case 'accepted':
        return this.sockets.onAccepted(input.connection, input.remote)
      case 'inboxFull':
        return this.onInboxFull(input.uid)
      default:
        return this.sockets.onSocket(input)
    }
  }

  private onStarted(bind: Address, advertised: Address): void {
    this.context.started = true
    this.context.bind = bind
    this.context.advertised = advertised
    this.lastTurnMs = this.context.nowMs
    this.dialler.scheduleAll()
  }

  private onConnect(address: Address, uid: Uid | undefined): void {
    if (uid !== undefined && this.peerTable.quarantineReason(uid) !== undefined) return
    const target = this.dialler.ensure(address)
    if (target === undefined) return
    // Cancel any `disconnect` that is still pending because of a watch.
    for (const peer of this.dialler.linksTo(address)) peer.unwanted = false
    const named = uid === undefined ? undefined : this.peerTable.get(uid)
    if (named !== undefined) named.unwanted = false
    this.dialler.connect(target, uid)
  }

  private onDisconnect(address: Address): void {
    const target = this.dialler.get(address)
    // Look up the links first: `disconnect` may delete the target, and its `lastUid` with it.
    const linked = this.dialler.linksTo(address)
    if (target !== undefined) this.dialler.disconnect(target)
    for (const peer of linked) {
      peer.unwanted = true
      this.links.closeIfUnwanted(peer)
    }
  }

  private onWatch(uid: Uid, address: Address): void {
    if (uid === this.context.uid || this.peerTable.quarantineReason(uid) !== undefined) return
    const target = this.dialler.ensure(address)
    if (target === undefined) return
    const peer = this.peerTable.ensure(uid)
    peer.unwanted = false
    const known = peer.watch
    if (known?.target === target) return
    if (known === undefined) {
      const watch = this.watcher.start(peer, target)
      this.peerTable.setWatch(peer, watch)
      this.dialler.addWatch(target, watch)
      return
    }
    // The peer's address changed. Keep its detector and suspicions.
    this.dialler.removeWatch(known)
    known.target = target
    this.dialler.addWatch(target, known)
  }

  private onUnwatch(uid: Uid): void {
    const peer = this.peerTable.get(uid)
    const watch = peer?.watch
    if (peer === undefined || watch === undefined) return
    this.watcher.stop(watch)
    this.peerTable.setWatch(peer, undefined)
    this.dialler.removeWatch(watch)
    this.links.closeIfUnwanted(peer)
  }

  private onProbe(uid: Uid, address: Address): void {
    const target = this.dialler.ensure(address)
    if (target === undefined) this.context.emit({ type: 'probed', uid, outcome: 'unknown' })
    else this.dialler.probe(target, uid)
  }

  private onQuarantine(uid: Uid, reason: QuarantineReason): void {
    if (uid === this.context.uid) return
    this.peerTable.quarantine(uid, reason)
    // Prevent `onUnwatch` from closing the link: it is closed below, with the quarantine reason.
    const peer = this.peerTable.get(uid)
    if (peer !== undefined) peer.unwanted = false
    this.onUnwatch(uid)
    this.dialler.forgetUid(uid)
    this.lanes.onQuarantine(uid)
    for (const connection of this.connections.all()) {
      if (connection.hello?.uid !== uid) continue
      // A superseded socket is already shut down. Just stop delivering its messages.
      if (connection.phase === 'superseded') connection.phase = 'closing'
      else if (connection.phase !== 'closing') this.links.closeAsQuarantined(connection, uid, reason)
    }
  }

  private onShutdown(): void {
    if (this.context.closing) return
    // Set this first, to suppress the events and redials that the goodbyes would cause.
    this.context.closing = true
    this.dialler.scheduleAll()
    for (const connection of this.connections.all()) {
      switch (connection.phase) {
        case 'connecting':
          this.connections.destroy(connection)
          break
        case 'awaitHello':
          this.handshake.refuse(connection, 'shuttingDown')
          break
        case 'linked':
          this.links.closeWithGoodbye(connection, GoodbyeReason.shutdown, 'goodbye')
          break
        default:
          this.context.closeGracefully(connection, 'closing')
      }
    }
  }

  private onInboxFull(uid: Uid): void {
    const link = this.peerTable.get(uid)?.link
    if (link === undefined) return
    this.context.counters.inboxFull += 1
    this.context.closeGracefully(link, 'closing')
    this.links.down(link, 'ioError', false)
  }
}

function statusOf(peer: PeerRecord, detectorMs: number, multiplier: number, intervalMs: number): PeerStatus {
  return {
    uid: peer.uid,
    address: peer.watch?.target.address ?? peer.address!,
    linked: peer.link !== undefined,
    watched: peer.watch !== undefined,
    phi: peer.watch?.detector?.phi(detectorMs, multiplier) ?? 0,
    silentMs: peer.watch?.detector?.silentMs(detectorMs) ?? 0,
    loopAgeMs: peer.loopAgeMs,
    rttMs: peer.rttMs,
    outboxBytes: peer.link?.unsentBytes ?? 0,
    detection: detectionOf(peer.watch, detectorMs, multiplier, intervalMs),
  }
}

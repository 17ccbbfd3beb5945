/**
 * Maintains the single control link of each pair of incarnations: establishes, replaces and closes it, and
 * handles the frames that arrive on it.
 *
 * Both ends may dial at once. Each ranks connections by `(dial number, dialler's uid)` and keeps the highest,
 * so they choose the same one. The other is *superseded*.
 */
import { type Address, formatAddress, type Uid } from '../../base/address.js'
import {
  decodeGoodbye,
  decodeHeartbeat,
  decodeQuarantined,
  decodeWatch,
  encodeGoodbye,
  encodeQuarantined,
  type Frame,
  FrameKind,
  GoodbyeReason,
  QuarantineReason as WireQuarantineReason,
} from '../../wire/frame.js'
import { PROTOCOL_VERSION_MAX, TRANSPORT_LIMITS } from '../limits.js'
import type { LinkDownReason, QuarantineReason } from '../transport.js'
import type { Beats } from './beats.js'
import { type Connection, compareLinks, peerHello } from './connection.js'
import type { ConnectionTable } from './connection-table.js'
import type { Dialler } from './dialler.js'
import { DIAL_MAX, type PeerRecord, type PeerTable } from './peers.js'
import type { Pings } from './pings.js'
import type { PlaneContext } from './plane-context.js'
import type { Watcher } from './watcher.js'

/** The result of handling a frame. Anything but `ok` closes the connection as bad input. */
export type FrameOutcome = 'ok' | 'frameTooShort' | 'unexpectedFrame'

export class ControlLinks {
  constructor(
    private readonly context: PlaneContext,
    private readonly peers: PeerTable,
    private readonly dialler: Dialler,
    private readonly watcher: Watcher,
    private readonly beats: Beats,
    private readonly pings: Pings,
    private readonly connections: ConnectionTable,
  ) {}

  /** Whether a connection of rank `(dial, dialUid)` would replace the current link. */
  wouldWin(peer: PeerRecord | undefined, dial: number, dialUid: Uid): boolean {
    const link = peer?.link
    if (link === undefined) return true
    const order = compareLinks(dial, dialUid, link.dial, link.dialUid)
    // Liveness: once dial numbers saturate, the later dial wins a tie, so a dead link can be replaced.
    return order > 0 || (order === 0 && dial === DIAL_MAX)
  }

  /**
   * Makes a connection the link after its handshake, unless the current link ranks higher. `advertised` is the
   * peer's own address, which a standalone node has replaced in the hello.
   */
  complete(connection: Connection, advertised = connection.hello!.advertised): void {
    const { context } = this
    const hello = connection.hello!
    const peer = this.peers.ensure(hello.uid)
    connection.peer = peer
    connection.pendingInbound = false
    context.deadlines.clear(connection.deadline)
    context.counters.handshakesCompleted += 1
    context.noteHandshake(connection)
    peer.noteDial(connection.dial)
    if (!this.wouldWin(peer, connection.dial, connection.dialUid)) {
      // Drop its messages: it has no session here, and they could overtake those of the link.
      this.supersede(connection, 'closing')
      return
    }
    if (peer.link !== undefined) this.supersede(peer.link, 'superseded')
    connection.phase = 'linked'
    this.peers.setLink(peer, connection, hello.advertised, context.isClaim(connection))
    context.counters.linksUp += 1
    if (connection.address === undefined) context.options.onLinkAccepted?.(connection.id, hello.advertised)
    this.emitLinkUp(connection, advertised)
    // Notify the watcher first, because the dialler reads its `redial` flag.
    this.watcher.onLinkUp(peer)
    this.dialler.onLinkUp(peer)
  }

  /** Reports the loss of the link. With `atOnce`, the redial skips the backoff. */
  down(connection: Connection, reason: LinkDownReason, atOnce: boolean): void {
    const peer = connection.peer
    // Ignore a socket that was replaced or never became the link.
    if (peer?.link !== connection) return
    this.peers.clearLink(peer)
    this.context.counters.linksDown += 1
    this.context.emit({ type: 'linkDown', uid: peer.uid, session: connection.session, reason })
    this.dialler.onLinkDown(peer, atOnce)
  }

  /** Closes a link deliberately, with a goodbye frame. */
  closeWithGoodbye(connection: Connection, goodbye: GoodbyeReason, reason: LinkDownReason): void {
    this.context.write(connection, encodeGoodbye(goodbye))
    this.context.closeGracefully(connection, 'closing')
    this.down(connection, reason, false)
  }

  /** Completes a `disconnect` by closing the link, once neither end watches the other. */
  closeIfUnwanted(peer: PeerRecord): void {
    const { link } = peer
    if (link === undefined || !peer.unwanted || peer.watch !== undefined || link.beatIntervalMs !== 0) return
    this.closeWithGoodbye(link, GoodbyeReason.unwanted, 'disconnected')
  }

  /** Closes a link that was held open for a replacement whose handshake has failed. */
  releaseHeld(uid: Uid): void {
    const link = this.peers.get(uid)?.link
    if (link?.heldForSuccessor !== true || this.connections.awaitsReady(uid)) return
    this.context.closeGracefully(link, 'closing')
    this.down(link, 'superseded', true)
  }

  /** Notifies the peer that this node has quarantined it, and closes the connection. */
  closeAsQuarantined(connection: Connection, uid: Uid, reason: QuarantineReason): void {
    this.context.write(connection, encodeQuarantined(uid, WireQuarantineReason[reason]))
    this.context.closeGracefully(connection, 'closing')
    this.down(connection, 'quarantined', false)
  }

  /** Handles the peer's FIN on an established link. */
  onEnded(connection: Connection): void {
    const uid = connection.peer!.uid
    if (connection.supersededByPeer && this.connections.awaitsReady(uid)) {
      // The replacement is about to complete. Keep sending on this socket until then.
      connection.heldForSuccessor = true
      const { deadlines, nowMs } = this.context
      deadlines.set(connection.deadline, nowMs + TRANSPORT_LIMITS.drainTimeoutMs)
      return
    }
    this.context.closeGracefully(connection, 'closing')
    this.down(connection, connection.supersededByPeer ? 'superseded' : 'closedByPeer', true)
  }

  /** Handles a frame on the current link or on a superseded one. */
  onFrame(connection: Connection, frame: Frame): FrameOutcome {
    switch (frame.kind) {
      case FrameKind.message:
        this.onMessage(connection, frame)
        return 'ok'
      case FrameKind.heartbeat:
        return this.onHeartbeat(connection, frame)
      case FrameKind.echo:
        return this.onEcho(connection, frame)
      case FrameKind.ping:
        this.pings.onPing(connection)
        return 'ok'
      case FrameKind.pong:
        this.pings.onPong(connection)
        return 'ok'
      case FrameKind.watch:
        return this.onWatch(connection, frame)
      case FrameKind.quarantined:
        return this.onQuarantined(connection, frame)
      case FrameKind.goodbye:
        return this.onGoodbye(connection, frame)
      default:
        return 'unexpectedFrame'
    }
  }

  /** Handles the notice that the peer has quarantined this node. */
  onQuarantined(connection: Connection, frame: Frame): FrameOutcome {
    const body = decodeQuarantined(frame.body)
    if (body === undefined) return 'frameTooShort'
    if (body.uid !== this.context.uid) return 'unexpectedFrame'
    const { uid, advertised } = connection.hello!
    this.raiseQuarantinedBy(uid, advertised, body.reason)
    this.context.closeGracefully(connection, 'closing')
    // Block the address first, because `down` would trigger a redial.
    this.dialler.onQuarantinedBy(uid, this.context.isClaim(connection) ? undefined : advertised)
    this.down(connection, 'quarantined', false)
    return 'ok'
  }

  raiseQuarantinedBy(uid: Uid, address: Address, wireReason: number): void {
    const known = WireQuarantineReason[wireReason]
    const reason = known === 'removedAfterDown' || known === 'deathWatch' ? known : 'operator'
    this.context.emit({ type: 'quarantinedBy', uid, address, reason })
  }

  private emitLinkUp(connection: Connection, advertised: Address): void {
    const { context } = this
    const { id, address, hello, session } = connection
    const isNamed = context.isStandalone && address !== undefined
    const certifiedHost = isNamed ? context.options.certifiedInsteadOf?.(id, address.host) : undefined
    context.emit({
      type: 'linkUp',
      peer: peerHello(connection),
      session,
      protocolVersion: Math.min(hello!.versionMax, PROTOCOL_VERSION_MAX),
      ...(hello!.hasSystemLanes && { hasSystemLanes: true }),
      ...(formatAddress(advertised) !== formatAddress(hello!.advertised) && { advertised }),
      ...(context.isClaim(connection) && { isInbound: true }),
      ...(certifiedHost !== undefined && { certifiedHost }),
    })
  }

  private supersede(connection: Connection, phase: 'closing' | 'superseded'): void {
    this.context.counters.superseded += 1
    this.context.write(connection, encodeGoodbye(GoodbyeReason.superseded))
    this.context.closeGracefully(connection, phase)
  }

  private onMessage(connection: Connection, frame: Frame): void {
    this.context.counters.messagesIn += 1
    const uid = connection.peer!.uid
    this.context.emit({ type: 'message', uid, session: connection.session, bytes: ownBytes(frame.body) })
  }

  private onHeartbeat(connection: Connection, frame: Frame): FrameOutcome {
    const body = decodeHeartbeat(frame.body)
    if (body === undefined) return 'frameTooShort'
    this.context.counters.beatsIn += 1
    // Heartbeats that drain from a superseded socket are stale, and do not show liveness.
    if (connection.phase !== 'linked') return 'ok'
    const peer = connection.peer!
    peer.loopAgeMs = body.loopAgeMs
    this.beats.onBeat(connection, frame)
    this.watcher.onBeat(peer, frame.sequence, body.sentUs / 1000)
    this.watcher.onLoopAge(peer, body.loopAgeMs)
    return 'ok'
  }

  private onEcho(connection: Connection, frame: Frame): FrameOutcome {
    const body = decodeHeartbeat(frame.body)
    if (body === undefined) return 'frameTooShort'
    this.context.counters.echoesIn += 1
    if (connection.phase !== 'linked') return 'ok'
    const peer = connection.peer!
    peer.rttMs = this.beats.roundTripMs(connection, frame) ?? peer.rttMs
    peer.loopAgeMs = body.loopAgeMs
    this.watcher.onLoopAge(peer, body.loopAgeMs)
    return 'ok'
  }

  private onWatch(connection: Connection, frame: Frame): FrameOutcome {
    const intervalMs = decodeWatch(frame.body)
    if (intervalMs === undefined) return 'frameTooShort'
    if (connection.phase !== 'linked') return 'ok'
    this.beats.onWatch(connection, intervalMs)
    this.closeIfUnwanted(connection.peer!)
    return 'ok'
  }

  private onGoodbye(connection: Connection, frame: Frame): FrameOutcome {
    const reason = decodeGoodbye(frame.body)
    if (reason === undefined) return 'frameTooShort'
    if (reason === GoodbyeReason.superseded) {
      // The replacement supersedes this socket when its own handshake completes here.
      connection.supersededByPeer = true
      return 'ok'
    }
    this.context.closeGracefully(connection, 'closing')
    this.down(connection, 'goodbye', reason === GoodbyeReason.shutdown)
    return 'ok'
  }
}

/** Returns bytes that the receiver may retain. Copies them if the view would pin a larger buffer. */
function ownBytes(body: Uint8Array): Uint8Array {
  return body.buffer.byteLength <= body.length + 64 ? body : body.slice()
}

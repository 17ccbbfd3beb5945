/**
 * Handles socket events and connection timeouts. Splits bytes into frames, validates them, and routes them to
 * the handshake or the link. Bad input is counted and closes its connection.
 */
import { decodeFrame, FrameKind, frameCrcMatches, isFrameKind, Lane } from '../../wire/frame.js'
import { FRAME_HEADER_BYTES } from '../../wire/frame-layout.js'
import { hasHelloMagic } from '../../wire/hello.js'
import { TRANSPORT_LIMITS } from '../limits.js'
import type { BadInputReason, Stranger } from '../transport.js'
import type { Connection } from './connection.js'
import type { ConnectionTable } from './connection-table.js'
import type { ControlLinks } from './control-links.js'
import type { Dialler } from './dialler.js'
import type { Handshake } from './handshake.js'
import type { ConnectionId, DialFailure, Input } from './io.js'
import type { Lanes } from './lanes.js'
import type { PeerTable } from './peers.js'
import type { PlaneContext } from './plane-context.js'

/** Inputs that name a connection which exists already. */
export type SocketInput = Extract<
  Input,
  { type: 'opened' | 'failed' | 'rejected' | 'data' | 'ended' | 'closed' | 'written' }
>

const DOWN_REASONS = { closed: 'closedByPeer', reset: 'resetByPeer', error: 'ioError' } as const

export class SocketInputs {
  constructor(
    private readonly context: PlaneContext,
    private readonly connections: ConnectionTable,
    private readonly peers: PeerTable,
    private readonly dialler: Dialler,
    private readonly links: ControlLinks,
    private readonly lanes: Lanes,
    private readonly handshake: Handshake,
  ) {}

  onAccepted(id: ConnectionId, remote: string): void {
    const { context } = this
    context.counters.accepts += 1
    if (context.closing || !this.makeRoom()) {
      if (!context.closing) context.countBadInput({ id, remote }, 'tooManyConnections')
      context.push({ type: 'destroy', connection: id })
      return
    }
    this.connections.addAccepted(id, remote)
  }

  /** At the limit of pending handshakes, closes the oldest idle one. Returns false if there is no room. */
  private makeRoom(): boolean {
    // Draining connections count too, so that a flood of refused handshakes is also bounded.
    const pending = this.connections.countPendingInbound()
    if (pending < TRANSPORT_LIMITS.pendingHandshakesMax) return true
    // The callers of a standalone transport may all start at once, so it takes as many as its backlog holds.
    const hasReserve = this.context.isStandalone && pending < TRANSPORT_LIMITS.listenBacklog
    const idle = this.connections.oldestIdleHandshake(hasReserve)
    if (idle === undefined) return hasReserve
    this.context.countBadInput(idle, 'tooManyConnections')
    this.connections.destroy(idle)
    if (idle.hello !== undefined) this.links.releaseHeld(idle.hello.uid)
    return true
  }

  onSocket(input: SocketInput): void {
    const connection = this.connections.get(input.connection)
    if (connection === undefined) return
    // An old link may be held open for this handshake. Release it if the handshake fails.
    const wasAwaitingReady = connection.phase === 'awaitReady'
    this.route(connection, input)
    if (wasAwaitingReady) this.links.releaseHeld(connection.hello!.uid)
  }

  private route(connection: Connection, input: SocketInput): void {
    switch (input.type) {
      case 'data':
        return this.onData(connection, input.bytes)
      case 'written':
        return connection.noteWritten(input.bytes)
      case 'opened':
        if (connection.phase === 'connecting') this.handshake.onOpened(connection)
        return
      case 'failed':
        if (connection.phase !== 'connecting') return this.onClosed(connection, 'error')
        this.connections.forget(connection)
        return this.dialFailed(connection, input.reason)
      case 'rejected':
        return this.onRejected(connection, input.reason)
      case 'ended':
        return this.onEnded(connection)
      case 'closed':
        return this.onClosed(connection, input.how)
    }
  }

  onDeadline(connection: Connection): void {
    switch (connection.phase) {
      case 'connecting':
        if (this.connections.extendDial(connection)) return
        this.connections.destroy(connection)
        return this.dialFailed(connection, 'timeout')
      case 'helloSent':
        if (this.connections.extendDial(connection)) return
        this.connections.reset(connection)
        return this.dialFailed(connection, 'timeout')
      case 'awaitHello':
      case 'awaitReady':
        this.closeForBadInput(connection, 'handshakeTimeout')
        if (connection.hello !== undefined) this.links.releaseHeld(connection.hello.uid)
        return
      case 'linked':
        // The peer superseded this link, but the replacement never completed.
        this.context.closeGracefully(connection, 'closing')
        return this.links.down(connection, 'superseded', true)
      default:
        return this.connections.destroy(connection)
    }
  }

  closeForBadInput(connection: Connection, reason: BadInputReason, stranger?: Stranger): void {
    const { phase } = connection
    connection.unreadable = true
    connection.buffer.clear()
    // Ignore bad input on a connection that is already closing.
    if (phase === 'closing') return
    this.context.countBadInput(connection, reason, stranger)
    this.context.closeGracefully(connection, 'closing')
    if (phase === 'linked') this.links.down(connection, 'badInput', false)
    if (phase === 'helloSent' || phase === 'connecting') this.dialFailed(connection, 'handshake')
  }

  private onRejected(connection: Connection, reason: BadInputReason): void {
    if (connection.phase !== 'awaitHello' || reason !== 'unauthenticated')
      return this.closeForBadInput(connection, reason)
    // No hello has arrived, but a refusal still tells the peer why it was rejected.
    connection.unreadable = true
    this.context.countBadInput(connection, reason)
    this.handshake.refuse(connection, reason)
  }

  private dialFailed(connection: Connection, reason: DialFailure | 'handshake'): void {
    if (connection.lane === undefined) this.dialler.onFailure(connection, reason)
    else this.lanes.onFailure(connection, reason)
  }

  private onData(connection: Connection, bytes: Uint8Array): void {
    this.context.counters.bytesIn += bytes.length
    // After bad input, frame boundaries are unknown.
    if (connection.unreadable || connection.phase === 'connecting') return
    connection.buffer.push(bytes)
    while (!connection.unreadable) {
      // Recheck the limit per frame: a large frame may follow the handshake in the same chunk.
      const isPastHandshake = connection.peer !== undefined
      const { controlFrameBytesMax, helloFrameBytesMax } = TRANSPORT_LIMITS
      const step = connection.buffer.next(isPastHandshake ? controlFrameBytesMax : helloFrameBytesMax)
      if (step === undefined) return
      if (typeof step === 'string') return this.closeForBadInput(connection, step)
      this.context.counters.framesIn += 1
      this.onFrame(connection, step)
    }
  }

  private onFrame(connection: Connection, bytes: Uint8Array): void {
    if (connection.phase === 'closing') return this.dropFrame(connection, bytes)
    // Check the magic before the CRC, so that another protocol is not counted as corruption.
    if (connection.phase === 'awaitHello' && !hasHelloMagic(bytes.subarray(FRAME_HEADER_BYTES))) {
      return this.closeForBadInput(connection, 'badMagic')
    }
    if (!frameCrcMatches(bytes)) return this.closeForBadInput(connection, 'badCrc')
    const frame = decodeFrame(bytes)
    if (!isFrameKind(frame.kind)) return this.closeForBadInput(connection, 'unknownKind')
    if (frame.lane !== Lane.control) return this.closeForBadInput(connection, 'unexpectedFrame')
    switch (connection.phase) {
      case 'awaitHello':
        return this.handshake.onHelloFrame(connection, frame)
      case 'awaitReady':
        return this.handshake.onReadyFrame(connection, frame)
      case 'helloSent':
        return this.handshake.onAnswerFrame(connection, frame)
      default: {
        const outcome = this.links.onFrame(connection, frame)
        if (outcome !== 'ok') this.closeForBadInput(connection, outcome)
      }
    }
  }

  /** Counts a frame that is dropped because its connection is closing. */
  private dropFrame(connection: Connection, bytes: Uint8Array): void {
    const uid = connection.hello?.uid
    const { counters } = this.context
    const isQuarantined = uid !== undefined && this.peers.quarantineReason(uid) !== undefined
    if (isQuarantined) counters.quarantinedFramesDropped += 1
    else if (bytes[4] === FrameKind.message) counters.messagesDropped += 1
  }

  private onEnded(connection: Connection): void {
    const { phase } = connection
    if (phase === 'closing' || phase === 'superseded' || phase === 'connecting') return
    const isTruncated = connection.buffer.byteLength > 0
    if (isTruncated) this.context.countBadInput(connection, 'truncatedFrame')
    if (phase === 'linked' && !isTruncated) return this.links.onEnded(connection)
    this.context.closeGracefully(connection, 'closing')
    // Redial immediately, unlike after other bad input: a killed process also truncates frames.
    if (phase === 'linked') this.links.down(connection, 'badInput', true)
    if (phase === 'helloSent') this.dialFailed(connection, 'handshake')
  }

  private onClosed(connection: Connection, how: 'closed' | 'reset' | 'error'): void {
    this.connections.forget(connection)
    switch (connection.phase) {
      case 'connecting':
        return this.dialFailed(connection, 'unreachable')
      case 'helloSent':
        return this.dialFailed(connection, 'handshake')
      case 'linked':
        return this.links.down(
          connection,
          connection.supersededByPeer ? 'superseded' : DOWN_REASONS[how],
          true,
        )
      default:
    }
  }
}

/**
 * Negotiates the move of one lane from TCP to a Unix socket. The dialler listens and sends an offer. The
 * acceptor connects and sends the decision. If the Unix socket cannot be set up, the lane continues on TCP. A
 * timeout or a malformed message closes the lane.
 */
import { randomBytes } from 'node:crypto'
import type { Socket } from 'node:net'
import { FRAME_LENGTH_BYTES, viewOf } from '../../wire/frame-layout.js'
import {
  decodeMove,
  encodeMove,
  MOVE_PART_BYTES,
  type MoveMessage,
  type MoveOffer,
} from '../../wire/handshake/lane-move.js'
import type { LaneEnd, LaneSocket, LaneSocketHandler, TcpEnds } from '../lane-socket.js'
import { UNIX_LIMITS } from '../limits.js'
import type { WhyNotUnix } from '../transport.js'
import { awaitPeer, connectToPeer, type TicketResult } from './rendezvous.js'
import { endsDigest, isLocalConnection } from './same-host.js'

/** The operations that differ between the `native` and `net` transports. */
export interface UnixPorts {
  /** Takes ownership of a paused socket and wraps it as a lane socket. Undefined on failure. */
  adopt(socket: Socket): LaneSocket | undefined
  /** Returns the peer's user id, if the kernel provides it. */
  userAt?(socket: Socket): number | undefined
}

/** `ended`: the TCP connection closed. `malformed`: the peer sent an invalid or unexpected message. */
export type MoveFailure = 'ended' | 'timeout' | 'malformed'

export interface MoveOutcomes {
  /** At most one of `onOpened` and `onFailed` is called, once. */
  onOpened(socket: LaneSocket): void
  onFailed(why: MoveFailure): void
  /** The move has released its resources. */
  onOver(): void
  /** A connection to the Unix socket was closed because it had no valid ticket. */
  onStranger(): void
}

export class LaneMove {
  readonly ends: TcpEnds | undefined
  private readonly leg: TcpLeg
  private readonly timer: NodeJS.Timeout
  /** Closes the listener, or the connection that is exchanging tickets. */
  private endRendezvous: (() => void) | undefined
  /** The dialler's Unix socket, until the decision arrives. */
  private unix: LaneSocket | undefined
  private hasOffered = false
  private isReported = false
  private isOver = false

  constructor(
    socket: LaneSocket,
    isDialler: boolean,
    private readonly ports: UnixPorts,
    private readonly outcomes: MoveOutcomes,
  ) {
    this.ends = socket.ends?.()
    this.leg = new TcpLeg(socket, {
      onMessage: (message) => {
        if (this.isOver) return
        if (isDialler) this.onDecision(message)
        else this.onOffer(message)
      },
      onEnd: () => this.fail('ended'),
    })
    this.timer = setTimeout(() => this.fail('timeout'), UNIX_LIMITS.moveTimeoutMs).unref()
    if (isDialler) this.offer()
  }

  /** Aborts the move and closes the sockets that it owns. Returns true if no outcome had been reported. */
  abandon(): boolean {
    if (this.isOver) return false
    this.leg.destroy()
    this.finish()
    return !this.isReported
  }

  private offer(): void {
    const name = randomBytes(MOVE_PART_BYTES)
    const acceptorTicket = randomBytes(MOVE_PART_BYTES)
    const diallerTicket = randomBytes(MOVE_PART_BYTES)
    this.endRendezvous = awaitPeer(name, acceptorTicket, {
      // Send the name only after binding it, so that no other process can take it.
      onListening: () => {
        if (this.ends === undefined) return this.fail('ended')
        const ends = endsDigest(this.ends.local, this.ends.remote)
        const offer = { user: process.geteuid?.() ?? 0, name, acceptorTicket, diallerTicket, ends }
        this.hasOffered = true
        if (!this.leg.send({ offer })) this.fail('ended')
      },
      onFailed: () => this.decideToStay('noSocket'),
      // If adoption fails, the acceptor sees the socket close and stays on TCP.
      onPeer: (socket) => {
        this.unix = this.ports.adopt(socket)
        this.unix?.write(diallerTicket, 0, diallerTicket.length)
      },
      onStranger: () => this.outcomes.onStranger(),
    })
  }

  private onDecision(message: MoveMessage | undefined): void {
    const { unix } = this
    if (message === undefined || !this.hasOffered) return this.fail('malformed')
    if (message.stay !== undefined) return this.stay(message.stay)
    if (unix === undefined) return this.fail('malformed')
    this.unix = undefined
    this.leg.destroy()
    this.finish()
    this.outcomes.onOpened(unix)
  }

  private onOffer(message: MoveMessage | undefined): void {
    if (message?.stay !== undefined) return this.stay(message.stay)
    const { ends } = this
    const offer = message?.offer
    if (offer === undefined) return this.fail('malformed')
    if (ends === undefined) return this.fail('ended')
    // Do not bypass a proxy: the operator presumably wants traffic to pass through it.
    if (Buffer.compare(offer.ends, endsDigest(ends.remote, ends.local)) !== 0)
      return this.decideToStay('proxy')
    if (!isLocalConnection(ends)) return this.decideToStay('otherHost')
    try {
      const socket = connectToPeer(offer.name, offer.acceptorTicket, offer.diallerTicket, (result) => {
        if (!this.isOver) this.onTicket(socket, result, offer)
      })
      this.endRendezvous = () => socket.destroy()
    } catch {
      this.decideToStay('noSocket')
    }
  }

  private onTicket(socket: Socket, result: TicketResult, offer: MoveOffer): void {
    if (result === 'nothing') return this.decideToStay('noSocket')
    const isOtherUser = (this.ports.userAt?.(socket) ?? offer.user) !== offer.user
    if (result === 'wrong' || isOtherUser) return this.decideToStay('stranger')
    this.endRendezvous = undefined
    const unix = this.ports.adopt(socket)
    if (unix === undefined) return this.decideToStay('noSocket')
    if (!this.leg.send({})) {
      unix.destroy()
      return this.fail('ended')
    }
    // Let the dialler close the TCP connection. Closing it here could lose the decision.
    this.leg.awaitEnd()
    this.isReported = true
    this.outcomes.onOpened(unix)
  }

  private decideToStay(why: WhyNotUnix): void {
    if (this.leg.send({ stay: why })) this.stay(why)
    else this.fail('ended')
  }

  private stay(why: WhyNotUnix): void {
    this.leg.stay(why)
    this.finish()
    this.outcomes.onOpened(this.leg)
  }

  private fail(why: MoveFailure): void {
    if (this.abandon()) this.outcomes.onFailed(why)
  }

  private finish(): void {
    this.isOver = true
    clearTimeout(this.timer)
    this.endRendezvous?.()
    this.unix?.destroy()
    this.outcomes.onOver()
  }
}

interface LegListener {
  /** Called once, asynchronously, with the peer's message. Undefined means that it was malformed. */
  onMessage(message: MoveMessage | undefined): void
  onEnd(): void
}

/**
 * Wraps a lane's TCP connection while `LaneMove` negotiates its move to a Unix socket. Each end sends at
 * most one message. If the lane stays on TCP, this becomes its socket and passes on the bytes after that
 * message.
 */
export class TcpLeg implements LaneSocket {
  readonly writev?: (parts: readonly Uint8Array[]) => number
  whyNotUnix: WhyNotUnix | undefined
  private owner: LaneSocketHandler | undefined
  private ownerReads = true
  /** The socket became writable before the owner attached. */
  private owesWritable = false
  private hasMessage = false

  constructor(
    private readonly socket: LaneSocket,
    private readonly listener: LegListener,
  ) {
    if (socket.writev !== undefined) this.writev = socket.writev.bind(socket)
    socket.attach({
      onData: (bytes, from, to) =>
        this.owner?.onData(bytes, from, to) ?? this.readMessage(bytes.subarray(from, to)),
      onWritable: () => this.onWritable(),
      onEnd: (how) => this.onEnd(how),
    })
  }

  get hasUnwritten(): boolean {
    return this.socket.hasUnwritten
  }

  get waitsForTurn(): boolean {
    return this.socket.waitsForTurn === true
  }

  /** Sends a message. False means that the connection has ended, because a new one always has room. */
  send(message: MoveMessage): boolean {
    const bytes = encodeMove(message)
    return this.socket.write(bytes, 0, bytes.length) === bytes.length
  }

  /** Resumes reading to detect the peer's close. Any further data also counts as the end. */
  awaitEnd(): void {
    this.socket.setReading(true)
  }

  /** Keeps the lane on TCP, and pauses reading until its owner attaches. */
  stay(why: WhyNotUnix): void {
    this.whyNotUnix = why
    this.socket.setReading(false)
  }

  attach(handler: LaneSocketHandler): void {
    this.owner = handler
    this.socket.setReading(this.ownerReads)
    if (this.owesWritable) setImmediate(() => this.owner?.onWritable())
  }

  write(bytes: Uint8Array, from: number, to: number, isBatch = false): number {
    return this.socket.write(bytes, from, to, isBatch)
  }

  uncork(): void {
    this.socket.uncork?.()
  }

  holdUntilExit(): boolean {
    return this.socket.holdUntilExit?.() ?? false
  }

  setReading(on: boolean): void {
    this.ownerReads = on
    if (this.owner !== undefined) this.socket.setReading(on)
  }

  busyPoll(micros: number): void {
    this.socket.busyPoll?.(micros)
  }

  shutdown(): void {
    this.socket.shutdown()
  }

  destroy(): void {
    this.owner = undefined
    this.socket.destroy()
  }

  private readMessage(bytes: Uint8Array): number {
    if (this.hasMessage) {
      this.listener.onEnd()
      return bytes.length
    }
    if (bytes.length < FRAME_LENGTH_BYTES) return 0
    const length = viewOf(bytes).getUint32(0, true)
    const fits = length <= UNIX_LIMITS.messageBytesMax
    const end = fits ? FRAME_LENGTH_BYTES + length : bytes.length
    if (bytes.length < end) return 0
    const message = fits ? decodeMove(bytes.subarray(FRAME_LENGTH_BYTES, end)) : undefined
    this.hasMessage = true
    this.socket.setReading(false)
    // Defer the callback until the socket has recorded how many bytes were consumed.
    queueMicrotask(() => this.listener.onMessage(message))
    return end
  }

  private onWritable(): void {
    if (this.owner === undefined) this.owesWritable = true
    else this.owner.onWritable()
  }

  private onEnd(how: LaneEnd): void {
    const { owner } = this
    this.owner = undefined
    if (owner === undefined) this.listener.onEnd()
    else owner.onEnd(how)
  }
}

/**
 * Negotiates the move of one lane from TCP to a Unix socket. The dialler listens and sends an offer. The
 * acceptor connects and sends the decision. If the Unix socket cannot be set up, the lane continues on TCP. A
 * timeout or a malformed message closes the lane.
 */
import { randomBytes } from 'node:crypto'
import type { Socket } from 'node:net'
import { MOVE_PART_BYTES, type MoveMessage, type MoveOffer } from '../../wire/handshake/lane-move.js'
import type { LaneSocket, TcpEnds } from '../lane-socket.js'
import { UNIX_LIMITS } from '../limits.js'
import type { WhyNotUnix } from '../transport.js'
import { awaitPeer, connectToPeer, type TicketResult } from './rendezvous.js'
import { endsDigest, isLocalConnection } from './same-host.js'
import { TcpLeg } from './tcp-leg.js'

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

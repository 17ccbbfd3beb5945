/** Holds TCP connections back until it is their turn to start a TLS handshake. */
import type { Socket } from 'node:net'
import { setImmediate } from 'node:timers'
import { type Address, formatAddress } from '../../base/address.js'
import { DialPriority, type DialProgress } from '../control/io.js'
import { NET_LIMITS, TRANSPORT_LIMITS } from '../limits.js'
import { Connector, type ConnectorEvents, type Route } from './connector.js'

const { tlsStartsMax, tlsDialsPerAddressMax, tlsQueueMaxMs, tlsOldestEvery } = TRANSPORT_LIMITS

interface QueuedHandshake {
  /** The IP address and port of the peer. */
  readonly address: string
  /** Read at each choice, because a message may begin to wait for a dial that is already queued. */
  priority(): number
  onTurn(): void
}

interface Destination {
  tickets: number
  inFlight: number
  /** When it reached its limit, unless it has completed a handshake since. */
  fullSinceMs: number | undefined
}

export interface Ticket extends QueuedHandshake {
  readonly destination: Destination
  readonly enteredMs: number
  state: 'waiting' | 'starting' | 'started' | 'ended'
  /** Set when the wait ends. */
  waitedMs: number
}

const hasRoom = ({ destination }: Ticket) => destination.inFlight < tlsDialsPerAddressMax

/**
 * Decides when TLS handshakes start, like `native/io/handshake_queue.h`. If a process starts more than it can
 * finish, they all time out, and their retries keep it overloaded.
 *
 * A handshake needs two slots. It holds one of `tlsStartsMax` only until its first message is ready, and one of
 * its address's `tlsDialsPerAddressMax` until it ends. So a frozen peer holds no slot that another peer needs.
 * A dead peer holds none at all, because a dial enters the queue after its TCP connect.
 */
export class HandshakeQueue {
  /** The total length of the turns in which the event loop has worked on a backlog of handshakes. */
  backlogMs = 0
  private readonly destinations = new Map<string, Destination>()
  private readonly waiting = new Set<Ticket>()
  private starting = 0
  /** Starts that have ended in this turn of the event loop. They keep their slots until it has read its sockets. */
  private finishedStarts = 0
  private turns = 0
  private isPosted = false

  constructor(
    private readonly nowMs = () => performance.now(),
    private readonly postpone: (run: () => void) => void = setImmediate,
  ) {}

  /** Unless the new ticket is `waiting`, its handshake may start at once, and `onTurn` is not called. */
  enter(handshake: QueuedHandshake): Ticket {
    const destination = this.destinations.get(handshake.address) ?? {
      tickets: 0,
      inFlight: 0,
      fullSinceMs: undefined,
    }
    this.destinations.set(handshake.address, destination)
    destination.tickets += 1
    const ticket: Ticket = {
      ...handshake,
      destination,
      enteredMs: this.nowMs(),
      state: 'waiting',
      waitedMs: 0,
    }
    const wouldOvertake = this.isPosted && this.waiting.size > 0
    if (!wouldOvertake && this.starting < tlsStartsMax && hasRoom(ticket)) this.takeSlots(ticket)
    else this.waiting.add(ticket)
    return ticket
  }

  /** The wait so far, without the time for which the address has been at its limit and silent. */
  queuedMs(ticket: Ticket): number {
    if (ticket.state !== 'waiting') return ticket.waitedMs
    const untilMs = hasRoom(ticket) ? this.nowMs() : ticket.destination.fullSinceMs!
    return Math.min(Math.max(0, untilMs - ticket.enteredMs), tlsQueueMaxMs)
  }

  /** The handshake now waits for its peer. */
  onStarted(ticket: Ticket): void {
    if (ticket.state !== 'starting') return
    ticket.state = 'started'
    this.finishedStarts += 1
    this.post()
  }

  /** Releases the ticket's place or slots. Idempotent. */
  leave(ticket: Ticket, isAnswered = false): void {
    if (ticket.state === 'ended') return
    const { destination } = ticket
    if (!this.waiting.delete(ticket)) {
      this.onStarted(ticket)
      destination.inFlight -= 1
      if (isAnswered) destination.fullSinceMs = undefined
      this.post()
    }
    ticket.state = 'ended'
    if (--destination.tickets === 0) this.destinations.delete(ticket.address)
  }

  private post(): void {
    if (this.isPosted) return
    this.isPosted = true
    const postedMs = this.nowMs()
    this.postpone(() => {
      if (this.waiting.size > 0) this.backlogMs += this.nowMs() - postedMs
      this.startNext()
    })
  }

  private startNext(): void {
    this.isPosted = false
    this.starting -= this.finishedStarts
    this.finishedStarts = 0
    while (this.starting < tlsStartsMax) {
      const next = this.choose()
      if (next === undefined) return
      this.turns += 1
      next.waitedMs = this.queuedMs(next)
      this.waiting.delete(next)
      this.takeSlots(next)
      next.onTurn()
    }
  }

  private choose(): Ticket | undefined {
    const isByAge = (this.turns + 1) % tlsOldestEvery === 0
    let best: Ticket | undefined
    let bestPriority = Number.POSITIVE_INFINITY
    for (const ticket of this.waiting) {
      if (!hasRoom(ticket)) continue
      const priority = ticket.priority()
      if (isByAge || priority === DialPriority.detection) return ticket
      if (priority >= bestPriority) continue
      best = ticket
      bestPriority = priority
    }
    return best
  }

  private takeSlots(ticket: Ticket): void {
    ticket.state = 'starting'
    this.starting += 1
    ticket.destination.inFlight += 1
    if (!hasRoom(ticket)) ticket.destination.fullSinceMs ??= this.nowMs()
  }
}

/** All transports of this thread share the queues. There are two, so that neither direction starves the other. */
const dials = new HandshakeQueue()
const accepts = new HandshakeQueue()
const backlogMs = () => dials.backlogMs + accepts.backlogMs

/** A TLS record begins with its type, two bytes of version and two bytes of length. */
const HANDSHAKE_RECORD = 0x16
const RECORD_HEAD_BYTES = 5
const RECORD_BODY_BYTES_MAX = 16 * 1024

/** Node.js passes bytes that were put back into a socket on to its TLS layer. Other runtimes may not. */
const CAN_READ_AHEAD = !('bun' in process.versions || 'deno' in process.versions)

/** Like `Connector`, but reports the connection only when its TLS handshake may start. */
export class QueuedDial {
  private readonly first: Connector
  private second: Connector | undefined
  private ticket: Ticket | undefined
  private backlogAtTurnMs: number | undefined
  private timer: NodeJS.Timeout | undefined

  constructor(
    private readonly address: Address,
    private readonly route: Route,
    private readonly events: ConnectorEvents,
    private readonly priority: () => number,
  ) {
    this.first = new Connector(address, route, { ...events, onConnected: (socket) => this.enter(socket) })
  }

  get progress(): DialProgress {
    const { ticket } = this
    const { progress } = this.first
    if (ticket === undefined) return progress
    const repeatedMs = this.second === undefined ? 0 : progress.connectMs!
    // A backlog also slows the handshakes that have started, because they share the event loop with it.
    const slowedMs = backlogMs() - (this.backlogAtTurnMs ?? backlogMs())
    const queuedMs = Math.min(dials.queuedMs(ticket) + repeatedMs + slowedMs, TRANSPORT_LIMITS.tlsQueueMaxMs)
    return { ...progress, isQueued: ticket.state === 'waiting', queuedMs }
  }

  /** Must be called when the handshake ends or is abandoned. No callback follows. */
  stop(isAnswered = false): void {
    this.first.stop()
    this.second?.stop()
    clearTimeout(this.timer)
    if (this.ticket !== undefined) dials.leave(this.ticket, isAnswered)
  }

  private enter(socket: Socket): void {
    const remote = { host: socket.remoteAddress ?? this.address.host, port: this.address.port }
    const { priority } = this
    this.ticket = dials.enter({
      address: formatAddress(remote),
      priority,
      onTurn: () => this.reconnect(remote),
    })
    // The connection would only occupy the acceptor until it times out.
    if (this.ticket.state === 'waiting') socket.destroy()
    else this.start(socket)
  }

  private reconnect(remote: Address): void {
    this.backlogAtTurnMs = backlogMs()
    this.timer = setTimeout(() => dials.onStarted(this.ticket!), NET_LIMITS.reconnectHoldMs).unref()
    this.second = new Connector(remote, this.route, {
      onConnected: (socket) => this.start(socket),
      onFailed: (reason) => {
        this.stop()
        // Without a fresh lookup, a refusal does not show that the process is gone.
        this.events.onFailed(reason === 'refused' ? 'unreachable' : reason)
      },
    })
  }

  private start(socket: Socket): void {
    this.backlogAtTurnMs ??= backlogMs()
    dials.onStarted(this.ticket!)
    this.events.onConnected(socket)
  }
}

/** Reads the ClientHello of an accepted socket, and calls `onTurn` unless the dialler gives up first. */
export class QueuedAccept {
  private received = Buffer.alloc(0)
  private hasHello = false
  private startedMs: number | undefined
  private ticket: Ticket | undefined

  constructor(
    private readonly socket: Socket,
    private readonly remote: string,
    private readonly onTurn: () => void,
  ) {
    if (CAN_READ_AHEAD) socket.on('data', this.onData).once('close', () => this.leave())
    else {
      this.startedMs = performance.now()
      onTurn()
    }
  }

  /** How long the handshake has been waiting for its peer. Undefined without a ClientHello. */
  get idleMs(): number | undefined {
    if (this.startedMs !== undefined) return performance.now() - this.startedMs
    return this.hasHello ? 0 : undefined
  }

  private readonly onData = (chunk: Buffer): void => {
    const received = Buffer.concat([this.received, chunk])
    this.received = received
    if (this.hasHello) return void this.socket.pause()
    if (received.length < RECORD_HEAD_BYTES) return
    const bodyBytes = received.readUInt16BE(3)
    // The TLS layer rejects anything else at little cost, and names the fault.
    if (received[0] !== HANDSHAKE_RECORD || bodyBytes > RECORD_BODY_BYTES_MAX) return this.start()
    if (received.length < RECORD_HEAD_BYTES + bodyBytes) return
    this.hasHello = true
    // The event loop reads a FIN one turn after the data that precedes it.
    setImmediate(() => setImmediate(() => this.enter()))
  }

  private enter(): void {
    if (!this.socket.readable) return
    // The purpose of a connection is still unknown, so all have the same priority.
    const priority = () => DialPriority.detection
    this.ticket = accepts.enter({ address: this.remote, priority, onTurn: () => this.start() })
    if (this.ticket.state !== 'waiting') this.start()
  }

  private start(): void {
    this.leave()
    if (!this.socket.readable) return
    this.socket.off('data', this.onData).pause().unshift(this.received)
    this.received = Buffer.alloc(0)
    this.startedMs = performance.now()
    this.onTurn()
  }

  private leave(): void {
    if (this.ticket !== undefined) accepts.leave(this.ticket)
  }
}

/**
 * Decides when TLS handshakes start, like `native/io/handshake_queue.h`. If a process starts more than it can
 * finish, they all time out, and their retries keep it overloaded.
 *
 * A handshake needs two slots. It holds one of `tlsStartsMax` only until its first message is ready, and one of
 * its address's `tlsDialsPerAddressMax` until it ends. So a frozen peer holds no slot that another peer needs.
 * A dead peer holds none at all, because a dial enters the queue after its TCP connect.
 */
import { setImmediate } from 'node:timers'
import { DialPriority } from '../control/io.js'
import { TRANSPORT_LIMITS } from '../limits.js'

const { tlsStartsMax, tlsDialsPerAddressMax, tlsQueueMaxMs, tlsOldestEvery } = TRANSPORT_LIMITS

export interface QueuedHandshake {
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

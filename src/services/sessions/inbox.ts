/** Manages this node's inbound sessions: routes their frames, and schedules acks and retries. */

import type { Uid } from '../../base/address.js'
import { needsAction } from '../../base/options/default-logger.js'
import { Deadline } from '../../base/time/deadlines.js'
import type { Sender } from '../../messaging/messaging.js'
import { areEntries } from './entries.js'
import { type Ack, ackFrame, type Frame, shortFrame, welcomeFrame } from './frames.js'
import { Incoming } from './incoming.js'
import { SESSION_LIMITS } from './limits.js'
import type { SessionPorts } from './ports.js'
import { type ReceiverPorts, type ResumeAfter, SessionReceiver } from './receiver.js'

interface Timers {
  set(deadline: Deadline, atMs: number): void
  clear(deadline: Deadline): void
}

interface Entry {
  readonly receiver: SessionReceiver
  readonly ackDue: Deadline
  readonly retryDue: Deadline
}

type FrameOf<K extends Frame['kind']> = Extract<Frame, { kind: K }>

export class Inbox implements ReceiverPorts {
  resumeAfter: ResumeAfter | undefined
  /** Stops all handler calls. They could no longer be acknowledged, so another node might repeat them. */
  isClosed = false
  readonly counters = { sessionMessagesIn: 0, sessionFramesRefused: 0, sessionsRefused: 0 }
  private readonly entries = new Map<string, Entry>()
  /** For each peer, the latest session with a delayed ack that can be piggybacked. */
  private readonly pendingAcks = new Map<Uid, Entry>()
  /** When the sender of each session was removed, oldest first. Its next incarnation may resume it. */
  private readonly orphans = new Map<Entry, number>()
  private readonly held = { bytes: 0 }
  /** Epochs are unique within one incarnation. */
  private lastEpoch = 0

  constructor(
    private readonly ports: SessionPorts,
    private readonly timers: Timers,
  ) {}

  get size(): number {
    return this.entries.size
  }

  get heldBytes(): number {
    return this.held.bytes
  }

  onHello(from: Sender, { session, base, isDurable }: FrameOf<'hello'>): void {
    const known = this.entries.get(session)
    if (known === undefined && !this.hasRoomFor(from)) {
      this.counters.sessionsRefused += 1
      needsAction(this.ports.logger, 'SKEIN_TOO_MANY_SESSIONS').warn(
        { from },
        `a session of ${from.nodeId} must wait: this node has too many inbound sessions. Close unused sessions on the senders`,
      )
      return
    }
    if (known !== undefined) {
      const { receiver } = known
      if (from.nodeId !== receiver.from.nodeId) {
        this.counters.sessionsRefused += 1
        this.ports.send(from.uid, shortFrame('unknown', session, 0))
        return
      }
      // Ignore a delayed hello from an older incarnation.
      if (from.uid < receiver.from.uid) return
      if (from.uid !== receiver.from.uid) this.lastEpoch += 1
      receiver.from = from
      receiver.isEnding = receiver.isWithdrawn = receiver.isOrphan = false
      this.orphans.delete(known)
      receiver.incoming.onHello(from.uid, this.lastEpoch, isDurable)
    } else this.open(from, session, base, isDurable)
    const { receiver } = this.entries.get(session)!
    const { incoming } = receiver
    this.ports.send(from.uid, welcomeFrame(session, incoming.epoch, incoming.resumesAfter))
  }

  onBatch(from: Sender, batch: FrameOf<'batch'>): void {
    const { session, epoch, bytes, at, count } = batch
    const entry = this.entries.get(session)
    if (entry === undefined) {
      this.ports.send(from.uid, shortFrame('unknown', session, epoch))
      return
    }
    const { incoming } = entry.receiver
    if (incoming.from !== from.uid) return
    if (incoming.epoch !== epoch) {
      this.ports.send(from.uid, welcomeFrame(session, incoming.epoch, incoming.resumesAfter))
      return
    }
    if (!areEntries(bytes, at, bytes.length, count)) {
      this.counters.sessionFramesRefused += 1
      return
    }
    const delivery = incoming.take({ ...batch, sender: from }, this.ports.clock.nowMs())
    if (delivery !== undefined) entry.receiver.run(delivery, delivery.bytes === bytes)
    else if (entry.receiver.awaitsSender) entry.receiver.resume()
    this.ackAndCleanUp(entry)
  }

  onEnd(from: Sender, { session, epoch }: FrameOf<'end'>): void {
    const entry = this.entries.get(session)
    if (entry?.receiver.incoming.from !== from.uid || entry.receiver.incoming.epoch !== epoch) return
    entry.receiver.isEnding = entry.receiver.isWithdrawn = true
    this.ackAndCleanUp(entry)
  }

  /** Ends the sessions of a removed member, except those that its next incarnation may resume. */
  onRemoved(uid: Uid): void {
    this.pendingAcks.delete(uid)
    for (const entry of this.entries.values())
      if (entry.receiver.incoming.from === uid) this.loseSender(entry)
    this.endOldOrphans()
  }

  /** Catches up with the removals for which this node got no events. */
  onReturned(): void {
    for (const { receiver } of this.entries.values())
      if (!receiver.isOrphan && !this.ports.isMember(receiver.incoming.from))
        this.onRemoved(receiver.incoming.from)
  }

  /** See `SessionReceiver.backlog`. */
  backlog(): () => boolean {
    const all = [...this.entries.values()].map(({ receiver }) => receiver.backlog())
    return () => all.every((isHandled) => isHandled())
  }

  /** Takes the pending ack for a peer, to piggyback it on a batch. */
  takeAckFor(uid: Uid): Ack | undefined {
    const entry = this.pendingAcks.get(uid)
    if (entry === undefined) return undefined
    const { incoming } = entry.receiver
    if (!incoming.canPiggyback) return undefined
    this.pendingAcks.delete(uid)
    this.timers.clear(entry.ackDue)
    return incoming.takeAck()
  }

  // ---- `ReceiverPorts`

  get clock() {
    return this.ports.clock
  }

  get logger() {
    return this.ports.logger
  }

  topicOf(name: string) {
    return this.ports.topicOf(name)
  }

  isFenced(): boolean {
    return this.isClosed || this.ports.isFenced()
  }

  notHandled(from: Sender, topic: string, bytes: number): void {
    this.ports.notHandled(from, topic, bytes)
  }

  get draining() {
    return this.ports.draining
  }

  get blocked() {
    return this.ports.blocked
  }

  get handlerStarted() {
    return this.ports.handlerStarted
  }

  handlerFailed(topic: string, from: Sender, error: unknown): void {
    this.ports.handlerFailed(topic, from, error)
  }

  moved({ incoming }: SessionReceiver): void {
    const entry = this.entries.get(incoming.session)
    if (entry !== undefined) this.ackAndCleanUp(entry)
  }

  retry({ incoming }: SessionReceiver, delayMs: number): void {
    const entry = this.entries.get(incoming.session)
    if (entry !== undefined) this.timers.set(entry.retryDue, this.ports.clock.nowMs() + delayMs)
  }

  private open(from: Sender, session: string, base: number, isDurable: boolean): void {
    this.lastEpoch += 1
    const incoming = new Incoming(session, from.uid, this.lastEpoch, isDurable, base, this.held)
    const receiver = new SessionReceiver(incoming, from, this)
    const entry: Entry = {
      receiver,
      ackDue: new Deadline(() => this.ackAndCleanUp(entry)),
      retryDue: new Deadline(() => receiver.resume()),
    }
    this.entries.set(session, entry)
  }

  private loseSender(entry: Entry): void {
    const { receiver } = entry
    receiver.releaseBuffer()
    if (!receiver.incoming.isDurable) {
      receiver.isEnding = true
      this.ackAndCleanUp(entry)
    } else if (!receiver.isOrphan) {
      receiver.isOrphan = true
      this.orphans.set(entry, this.ports.clock.nowMs())
    }
  }

  /** A crashed sender looks like one that will rejoin, so only a bound can end its sessions. */
  private endOldOrphans(): void {
    const { orphansKept, orphanAgeMs } = SESSION_LIMITS
    for (const [entry, sinceMs] of this.orphans) {
      if (this.orphans.size <= orphansKept || this.ports.clock.nowMs() < sinceMs + orphanAgeMs) return
      this.orphans.delete(entry)
      entry.receiver.isEnding = entry.receiver.isWithdrawn = true
      this.ackAndCleanUp(entry)
    }
  }

  /** Sends or schedules the pending ack, and deletes the session if it has ended. */
  private ackAndCleanUp(entry: Entry): void {
    const { receiver, ackDue } = entry
    const { incoming } = receiver
    const { dueMs, session, from } = incoming
    if (dueMs <= this.ports.clock.nowMs()) {
      this.timers.clear(ackDue)
      if (this.pendingAcks.get(from) === entry) this.pendingAcks.delete(from)
      this.ports.send(from, ackFrame(incoming.takeAck()))
    } else if (dueMs !== Number.POSITIVE_INFINITY) {
      if (ackDue.atMs !== dueMs) this.timers.set(ackDue, dueMs)
      this.pendingAcks.set(from, entry)
    }
    if (!receiver.isEnding || !receiver.isIdle) return
    this.forget(entry, session)
  }

  private forget(entry: Entry, session: string): void {
    this.timers.clear(entry.ackDue)
    this.timers.clear(entry.retryDue)
    this.held.bytes -= entry.receiver.incoming.heldBytes
    this.entries.delete(session)
    this.orphans.delete(entry)
    if (this.pendingAcks.get(entry.receiver.incoming.from) === entry)
      this.pendingAcks.delete(entry.receiver.incoming.from)
  }

  /** Checks the session limits. At the total limit, evicts the oldest idle session of a non-member. */
  private hasRoomFor({ uid }: Sender): boolean {
    let ofPeer = 0
    for (const { receiver } of this.entries.values()) if (receiver.incoming.from === uid) ofPeer += 1
    if (ofPeer >= SESSION_LIMITS.sessionsPerPeerMax) return false
    if (this.entries.size < SESSION_LIMITS.sessionsMax) return true
    for (const [session, entry] of this.entries) {
      if (!entry.receiver.isIdle || this.ports.isMember(entry.receiver.incoming.from)) continue
      this.forget(entry, session)
      return true
    }
    return false
  }
}

/** The session service of a node. It opens sessions, routes their frames, and runs one timer for all. */
import { NO_UID, type Uid } from '../../base/address.js'
import { SkeinError } from '../../base/errors.js'
import { needsAction } from '../../base/options/default-logger.js'
import { InvalidOptionError } from '../../base/options/invalid-option.js'
import { OneTimer } from '../../base/time/clock.js'
import { type Deadline, DeadlineHeap } from '../../base/time/deadlines.js'
import type { AnyMessageType } from '../../messaging/codecs/message-type.js'
import { lossLogger } from '../../messaging/dead-letter-warnings.js'
import { SESSION_TOPIC } from '../../messaging/dispatch/topics.js'
import type { Sender } from '../../messaging/messaging.js'
import { requestingTurn } from '../../messaging/turns/running-turn.js'
import type { Storage } from '../storage/storage.js'
import { ENTRY_OVERHEAD_BYTES_MAX } from './entries.js'
import { type Ack, addAck, BATCH_HEAD_BYTES, canCarryAck, readFrame } from './frames.js'
import { Inbox } from './inbox.js'
import { SESSION_LIMITS } from './limits.js'
import { type ResolvedSessionOptions, resolveSessionOptions, type SessionOptions } from './options.js'
import type { OutgoingInput } from './outgoing-io.js'
import type { MembershipListener, SessionPorts, Undelivered } from './ports.js'
import type { ResumeAfter } from './receiver.js'
import { SessionSegments } from './segments.js'
import { ReliableSession, type Session, type SessionOwner, type SessionTarget } from './session.js'
import { SessionOutbox } from './session-outbox.js'
import { OutboxStore, readOutbox, type StoredOutbox } from './store.js'

export type { SessionTarget } from './session.js'

export class Sessions implements SessionOwner, MembershipListener {
  readonly counters = { sessionFramesOut: 0, sessionMessagesLost: 0 }
  readonly messageBytesMax: number
  private readonly sessions = new Map<string, ReliableSession>()
  private readonly inbox: Inbox
  private readonly pool = new SessionSegments()
  private readonly deadlines = new DeadlineHeap()
  private readonly timer: OneTimer
  private armedMs = Number.POSITIVE_INFINITY
  private isWatching = false
  private isClosed = false
  private closing = Promise.resolve()
  /** Durable outboxes that are open, or being opened. */
  private readonly names = new Set<string>()
  /** The final writes of closed durable outboxes, by name. */
  private readonly endings = new Map<string, Promise<void>>()

  constructor(
    private readonly ports: SessionPorts,
    private readonly storage: Storage | undefined,
    frameBytesMax: number,
  ) {
    this.messageBytesMax = frameBytesMax - BATCH_HEAD_BYTES - ENTRY_OVERHEAD_BYTES_MAX
    this.inbox = new Inbox(ports, this)
    this.timer = new OneTimer(ports.clock, () => this.onDue())
  }

  get clock() {
    return this.ports.clock
  }

  get rejoins(): boolean {
    return this.ports.rejoins
  }

  /** See `Cluster.session`. */
  async open(to: SessionTarget, given: SessionOptions = {}): Promise<Session> {
    const options = resolveSessionOptions(given)
    const peer = this.peerOf(to)
    if (this.isClosed) throw closedError()
    const { durable } = options
    const session =
      durable === undefined ? this.make(peer, options) : await this.restore(peer, options, durable)
    this.sessions.set(session.id, session)
    this.watch()
    // Look the receiver up again: it may have restarted while the outbox was loading.
    this.resolvePeer(session)
    return new SessionHandle(session)
  }

  /** See `Cluster.resumeSessions`. */
  resume(after: ResumeAfter): void {
    if (typeof after !== 'function') throw new InvalidOptionError('after', after, 'a function')
    this.inbox.resumeAfter = after
  }

  allCounters(): Record<string, number> {
    return { ...this.counters, ...this.inbox.counters }
  }

  /** The outbound sessions that have unacknowledged messages. */
  unflushed(): readonly ReliableSession[] {
    return [...this.sessions.values()].filter(({ outbox }) => outbox.messages > 0)
  }

  /** The number of inbound sessions. */
  get received(): number {
    return this.inbox.size
  }

  /** The bytes that inbound sessions have buffered. */
  get heldBytes(): number {
    return this.inbox.heldBytes
  }

  /** Routes a received frame. Malformed frames are counted and dropped. */
  onFrame(from: Sender, bytes: Uint8Array): void {
    const frame = readFrame(bytes)
    if (frame === undefined) {
      this.inbox.counters.sessionFramesRefused += 1
      return
    }
    switch (frame.kind) {
      case 'hello':
        this.watch()
        return this.inbox.onHello(from, frame)
      case 'batch':
        if (frame.ack !== undefined) this.onAck(from.uid, frame.ack)
        return this.inbox.onBatch(from, frame)
      case 'end':
        return this.inbox.onEnd(from, frame)
      case 'ack':
        return this.onAck(from.uid, frame)
      case 'welcome':
        return this.dispatch(frame.session, { ...frame, type: 'welcome', from: from.uid })
      case 'unknown':
        return this.dispatch(frame.session, { ...frame, type: 'unknown', from: from.uid })
    }
  }

  // ---- `SessionOwner`

  peerOf(to: SessionTarget): Sender {
    const nodeId = typeof to === 'string' ? to : to?.nodeId
    if (typeof nodeId !== 'string' || nodeId === '')
      throw new InvalidOptionError('to', to, 'a nodeId or a member')
    return this.ports.memberOf(nodeId) ?? { uid: NO_UID, nodeId, address: { host: 'unknown', port: 0 } }
  }

  resolvePeer(session: ReliableSession): void {
    const peer = this.ports.memberOf(session.to)
    if (peer !== undefined) session.setPeer(peer)
  }

  send(to: Uid, frame: Buffer): void {
    this.counters.sessionFramesOut += 1
    if (canCarryAck(frame)) {
      const ack = this.inbox.takeAckFor(to)
      if (ack !== undefined) addAck(frame, ack)
    }
    this.ports.send(to, frame)
  }

  defer(run: () => void): void {
    this.ports.defer(run)
  }

  undelivered(
    to: Sender,
    reason: Undelivered['reason'],
    messages: readonly Undelivered[],
    isReturned: boolean,
  ): void {
    this.counters.sessionMessagesLost += messages.length
    if (!this.isClosed) this.ports.undelivered(to, reason, messages, isReturned)
    else if (!isReturned)
      lossLogger(this.ports.logger, to.nodeId).warn(
        { to: to.nodeId, count: messages.length },
        `the node has closed, and ${messages.length} message(s) of a session to ${to.nodeId} may not have been handled. Await flushed() first, or pass onUndelivered`,
      )
  }

  set(deadline: Deadline, atMs: number): void {
    if (this.isClosed) return
    this.deadlines.set(deadline, atMs)
    if (atMs < this.armedMs) this.arm(atMs)
  }

  clear(deadline: Deadline): void {
    this.deadlines.clear(deadline)
  }

  ended(session: ReliableSession): void {
    this.sessions.delete(session.id)
    const { name, store } = session
    if (name === undefined || store === undefined) return
    this.names.delete(name)
    this.endings.set(
      name,
      store.settled().then(() => void this.endings.delete(name)),
    )
  }

  /** Returns a predicate that holds once the messages received so far are handled, or none can be. */
  inboundBacklog(): () => boolean {
    return this.inbox.backlog()
  }

  // ---- `MembershipListener`

  changed(nodeId: string): void {
    for (const session of this.sessions.values()) if (session.to === nodeId) this.resolvePeer(session)
  }

  removed(uid: Uid, nodeId: string, cause: 'left' | 'quarantined'): void {
    this.inbox.onRemoved(uid)
    for (const session of this.sessions.values())
      if (session.to === nodeId) session.handle([{ type: 'removed', uid, cause }])
    this.changed(nodeId)
  }

  left(): void {
    for (const session of this.sessions.values()) session.handle([{ type: 'renamed' }])
  }

  /** Catches up with removals, for which this node got no events while it was rejoining. */
  returned(): void {
    this.inbox.onReturned()
    for (const session of this.sessions.values()) {
      const { boundTo } = session.machine
      if (boundTo !== undefined && !this.ports.isMember(boundTo))
        session.handle([{ type: 'removed', uid: boundTo, cause: 'quarantined' }])
      this.resolvePeer(session)
    }
  }

  closed(): void {
    void this.close()
  }

  /** Ends all sessions. Resolves when the durable outboxes are on disk. */
  close(): Promise<void> {
    if (!this.isClosed) {
      this.isClosed = true
      this.closing = this.endAll()
    }
    return this.closing
  }

  private async endAll(): Promise<void> {
    this.inbox.isClosed = true
    this.timer.arm(undefined)
    await Promise.all([...this.sessions.values()].map((session) => session.close()))
    await Promise.all(this.endings.values())
  }

  private watch(): void {
    if (this.isWatching) return
    this.isWatching = true
    this.ports.watch(this)
  }

  private make(peer: Sender, options: ResolvedSessionOptions): ReliableSession {
    return new ReliableSession(this.newId(), peer, this.newOutbox(options, 1), options, this, undefined)
  }

  private newOutbox({ ageMsMax }: ResolvedSessionOptions, first: number): SessionOutbox {
    return new SessionOutbox(this.pool, first, ageMsMax && ageMsMax / SESSION_LIMITS.ageSteps)
  }

  private async restore(
    peer: Sender,
    options: ResolvedSessionOptions,
    name: string,
  ): Promise<ReliableSession> {
    const { storage } = this
    if (storage === undefined)
      throw new InvalidOptionError(
        'durable',
        name,
        'no value on a node without `dataDir`. Pass `dataDir` to joinCluster() for durable sessions',
      )
    if (this.names.has(name))
      throw new InvalidOptionError('durable', name, 'the name of an outbox that no open session has')
    this.names.add(name)
    try {
      // The previous session of this name may still be deleting dropped messages.
      await this.endings.get(name)
      const part = storage.part('sessions')
      const stored = await readOutbox(part, name)
      if (this.isClosed) throw closedError()
      const session = this.fromStored(peer, options, stored)
      session.store = new OutboxStore(part, name, session, stored?.batches)
      const own = this.ports.chosenNodeId()
      this.warnIfTooLarge(name, stored)
      session.from = session.id === stored?.record.session ? stored.record.from : own
      if (session.from !== undefined && session.from !== own) session.refuseAsCopy()
      return session
    } catch (error) {
      this.names.delete(name)
      throw error
    }
  }

  /** The session cannot send a batch that was stored under a higher limit. It stays on disk. */
  private warnIfTooLarge(name: string, stored: StoredOutbox | undefined): void {
    const bytesMax = this.messageBytesMax + ENTRY_OVERHEAD_BYTES_MAX
    const batch = stored?.batches.find(
      ({ first, count, entries }) => first + count > stored.record.base && entries.length > bytesMax,
    )
    if (batch === undefined) return
    needsAction(this.ports.logger, 'SKEIN_MESSAGE_TOO_LARGE', name).warn(
      { durable: name, sequence: batch.first },
      `the outbox ${JSON.stringify(name)} cannot send message ${batch.first} or any later one. Raise messageBytesMax to at least ${batch.entries.length + BATCH_HEAD_BYTES} on both nodes`,
    )
  }

  private fromStored(
    peer: Sender,
    options: ResolvedSessionOptions,
    stored: StoredOutbox | undefined,
  ): ReliableSession {
    if (stored === undefined) return this.make(peer, options)
    const { record, batches } = stored
    const outbox = this.newOutbox(options, batches[0]?.first ?? record.base)
    const wallToClockMs = this.ports.clock.nowMs() - Date.now()
    for (const { entries, count, atMs } of batches) outbox.restore(entries, count, atMs + wallToClockMs)
    outbox.acknowledge(record.base - 1)
    if (record.to === peer.nodeId)
      return new ReliableSession(record.session, peer, outbox, options, this, record.boundTo)
    if (outbox.messages === 0) return this.make(peer, options)
    throw new InvalidOptionError(
      'durable',
      options.durable,
      `the name of an outbox for ${peer.nodeId}: this one holds ${outbox.messages} messages for ${record.to}. Open it for ${record.to}; \`moveTo\` gives them to another node`,
    )
  }

  /** 64 random bits. */
  private newId(): string {
    const half = () =>
      Math.floor(this.ports.random() * 2 ** 32)
        .toString(16)
        .padStart(8, '0')
    return half() + half()
  }

  private onAck(from: Uid, ack: Ack): void {
    this.dispatch(ack.session, { type: 'ack', from, ack })
  }

  private dispatch(session: string, input: OutgoingInput): void {
    this.sessions.get(session)?.handle([input])
  }

  private arm(atMs: number): void {
    this.armedMs = atMs
    this.timer.arm(atMs === Number.POSITIVE_INFINITY ? undefined : atMs)
  }

  private onDue(): void {
    this.armedMs = Number.POSITIVE_INFINITY
    const nowMs = this.ports.clock.nowMs()
    for (let due = this.deadlines.popDue(nowMs); due !== undefined; due = this.deadlines.popDue(nowMs))
      due.run()
    if (this.deadlines.firstMs < this.armedMs) this.arm(this.deadlines.firstMs)
  }
}

function closedError(): SkeinError {
  return new SkeinError('ERR_SKEIN_CLOSED', 'this node is closed; no session was opened')
}

/** The session that the application gets. Its state refers to all other sessions, which a log of it must not show. */
class SessionHandle implements Session {
  readonly id: string
  readonly #session: ReliableSession

  constructor(session: ReliableSession) {
    this.id = session.id
    this.#session = session
  }

  get to(): string {
    return this.#session.to
  }

  get waiting(): Session['waiting'] {
    return this.#session.waiting
  }

  get sequence(): number {
    return this.#session.sequence
  }

  get writableNeedDrain(): boolean {
    return this.#session.writableNeedDrain
  }

  send(topic: string | AnyMessageType, value: unknown, extra?: unknown): boolean {
    return this.#session.send(topic, value, extra)
  }

  drain(extra?: unknown): Promise<void> {
    return this.#session.drain(extra)
  }

  flushed(extra?: unknown): Promise<void> {
    return this.#afterSends(() => this.#session.flushed(extra))
  }

  stored(extra?: unknown): Promise<void> {
    return this.#afterSends(() => this.#session.stored(extra))
  }

  moveTo(to: SessionTarget): Promise<void> {
    return this.#afterSends(() => this.#session.moveTo(to))
  }

  close(): Promise<void> {
    return this.#afterSends(() => this.#session.close())
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#afterSends(() => this.#session[Symbol.asyncDispose]())
  }

  /** The messages of a unit's handler enter the session only once its changes are saved. */
  #afterSends(start: () => Promise<void>): Promise<void> {
    const limits = () => ({ timeoutMs: Number.POSITIVE_INFINITY })
    const turn = requestingTurn()
    const to = turn?.heldFor(this.#session) && this.#session
    return turn?.request({ to, topic: SESSION_TOPIC, limits, start }) ?? start()
  }
}

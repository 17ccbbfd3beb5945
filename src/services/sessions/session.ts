/** The public `Session`, and its implementation, which drives the sender's state machine and its store. */
import { SkeinError } from '../../base/errors.js'
import { refuseOptions, withoutOptions } from '../../base/options/argument.js'
import { InvalidOptionError } from '../../base/options/invalid-option.js'
import { inCleanContext } from '../../base/platform/async-context.js'
import { Deadline } from '../../base/time/deadlines.js'
import { throwLater } from '../../base/time/unfaked.js'
import { bytesFor, type Payload } from '../../messaging/bytes.js'
import {
  type AnyMessageType,
  type Fixed,
  type Sendable,
  typeOf,
} from '../../messaging/codecs/message-type.js'
import { checkTopic } from '../../messaging/dispatch/topics.js'
import type { Sender } from '../../messaging/messaging.js'
import { SHUTDOWN_LIMITS } from '../../messaging/shutdown/limits.js'
import { releaseBatch } from '../../messaging/turns/held-batch.js'
import { holdingTurn, type RunningTurn, TURNS } from '../../messaging/turns/running-turn.js'
import { ENTRY_OVERHEAD_BYTES } from './entries.js'
import { SESSION_LIMITS } from './limits.js'
import type { ResolvedSessionOptions } from './options.js'
import { Outgoing } from './outgoing.js'
import type { OutgoingEffect, OutgoingInput, SessionLoss } from './outgoing-io.js'
import type { SessionPorts, Undelivered } from './ports.js'
import type { DroppedMessage, SessionOutbox } from './session-outbox.js'
import { type OutboxStore, STORED_MESSAGE_BYTES_MAX, type StoredSession, type StoreOwner } from './store.js'

/**
 * A reliable channel to one node. Messages arrive once and in order, even across reconnects. If the receiver
 * restarts, the session by default resumes at the first unacknowledged message. A message that was handled
 * but not acknowledged is then delivered again.
 */
export interface Session extends AsyncDisposable {
  /** Identifies the session at both ends. A durable session keeps its ID across restarts. */
  readonly id: string
  /** The receiver's nodeId. `moveTo` changes it. */
  readonly to: string
  /** The number and size of the unacknowledged messages. */
  readonly waiting: { readonly messages: number; readonly bytes: number }
  /**
   * Queues a value of a `message()` type. Returns and throws like the overload for bytes. A value that fails
   * validation at the receiver is dropped with the reason `unhandled`.
   */
  send<Given>(type: Sendable<Given>, value: Fixed<Given>): boolean
  /**
   * Queues a string, or a copy of the bytes, for the receiver's handler of `topic`. Returns false if you
   * should await `drain()`. Throws `ERR_SKEIN_OUTBOX_FULL`, `ERR_SKEIN_FRAME_TOO_LARGE`,
   * `ERR_SKEIN_SESSION_ENDED` or `ERR_SKEIN_CLOSED` without queuing the message.
   */
  send(topic: string, bytes: Payload): boolean
  /** The number of the last message sent, counted from 1. After reopening, that of the last one persisted. */
  readonly sequence: number
  readonly writableNeedDrain: boolean
  /** Resolves once there is room again, or the session has ended. */
  drain(): Promise<void>
  /**
   * Resolves when every message sent so far has been handled or passed to `onUndelivered`. Without that
   * callback, it rejects with `ERR_SKEIN_UNDELIVERED` if the session has given up a message that no earlier call
   * has reported. Rejects with `ERR_SKEIN_SESSION_ENDED` if the session ends first.
   */
  flushed(): Promise<void>
  /**
   * Resolves when every message sent so far is on disk, handled or dropped. Rejects if the session ends
   * first, or is not durable.
   */
  stored(): Promise<void>
  /**
   * Redirects all unacknowledged and future messages to another node. Use it when the receiver will not
   * return: if it still runs, it may also handle the messages that it has received. For a durable session,
   * resolves once the change is on disk.
   */
  moveTo(to: SessionTarget): Promise<void>
  /**
   * Ends the session and drops its unacknowledged messages, so await `flushed()` first. A durable session
   * keeps them on disk instead, and sends them when it is reopened. `await using` first gives the messages of a
   * session that is not durable up to 20 s.
   */
  close(): Promise<void>
}

export interface SessionOwner extends Pick<SessionPorts, 'clock' | 'defer' | 'undelivered'> {
  send(to: string, frame: Buffer): void
  set(deadline: Deadline, atMs: number): void
  clear(deadline: Deadline): void
  ended(session: ReliableSession): void
  /** Throws if `to` is neither a nodeId nor a member. */
  peerOf(to: SessionTarget): Sender
  /** Gives the session its receiver's current incarnation, if that is a member. */
  resolvePeer(session: ReliableSession): void
  messageBytesMax: number
  readonly rejoins: boolean
}

/** A node: its nodeId, or a member. */
export type SessionTarget = string | { readonly nodeId: string }

interface Waiter {
  readonly upTo: number
  resolve(): void
  reject(error: SkeinError): void
}

export class ReliableSession implements Session, StoreOwner {
  to: string
  readonly machine: Outgoing
  store: OutboxStore | undefined
  /** See `StoredSession`. */
  from: string | undefined
  private isCopy = false
  private readonly due = new Deadline(() => this.handle([]))
  /** Deletes acknowledged batches from disk, if no other write does so first. */
  private readonly pruneDue = new Deadline(() => this.store?.write())
  private readonly highWaterBytes: number
  private readonly highWaterMessages: number
  private isFlushScheduled = false
  /** Pending `moveTo` calls. The handshake waits until the new receiver is recorded on disk. */
  private moves = 0
  private turnMs = 0
  private checkedTopic = ''
  private drainWaiters: (() => void)[] = []
  private readonly flushWaits = new FlushWaits(this)
  private readonly storeWaiters: Waiter[] = []
  private error: SkeinError | undefined
  /** Why messages were dropped when the session ended, if any were. */
  private lastLoss: SessionLoss | undefined
  private isClosing = false
  private closing = Promise.resolve()

  constructor(
    readonly id: string,
    private peer: Sender,
    readonly outbox: SessionOutbox,
    private readonly options: ResolvedSessionOptions,
    private readonly owner: SessionOwner,
    boundTo: string | undefined,
  ) {
    this.to = peer.nodeId
    const { bytesMax, messagesMax, durable, onNewIncarnation, ageMsMax } = options
    this.highWaterBytes = Math.min(SESSION_LIMITS.highWaterBytes, bytesMax / 2)
    this.highWaterMessages = messagesMax / 2
    const isDurable = durable !== undefined
    const outlivesSender = isDurable || owner.rejoins
    const mustKeep = isDurable && options.onUndelivered === undefined
    const settings = { session: id, isDurable, outlivesSender, mustKeep, onNewIncarnation, ageMsMax, boundTo }
    this.machine = new Outgoing(settings, outbox)
  }

  /** The name of the durable outbox. */
  get name(): string | undefined {
    return this.options.durable
  }

  get waiting(): { readonly messages: number; readonly bytes: number } {
    return { messages: this.outbox.messages, bytes: this.outbox.bytes }
  }

  get sequence(): number {
    return this.outbox.next - 1
  }

  get writableNeedDrain(): boolean {
    const { outbox } = this
    const held = TURNS.count > 0 ? holdingTurn()?.heldFor(this) : undefined
    const messages = held?.messages ?? 0
    const bytes = (held?.bytes ?? 0) + messages * ENTRY_OVERHEAD_BYTES
    return outbox.bytes + bytes > this.highWaterBytes || outbox.messages + messages > this.highWaterMessages
  }

  send(topic: string | AnyMessageType, value: unknown, extra?: unknown): boolean {
    if (extra !== undefined) refuseOptions(extra)
    if (typeof topic !== 'string') {
      const type = typeOf(topic)
      return this.send(type.topic, type.input.encode(value))
    }
    const { outbox } = this
    if (this.error !== undefined || this.isClosing) throw this.whyEnded()
    if (topic !== this.checkedTopic || topic === '') {
      checkTopic(topic)
      this.checkedTopic = topic
    }
    const bytes = bytesFor(topic, value)
    if (bytes.length > SESSION_LIMITS.batchBytesMax) this.checkLength(bytes.length)
    const size = bytes.length + ENTRY_OVERHEAD_BYTES
    if (outbox.bytes + size > this.options.bytesMax || outbox.messages >= this.options.messagesMax)
      this.makeRoom(size)
    const turn = TURNS.count > 0 ? holdingTurn() : undefined
    if (turn !== undefined) return this.sendInTurn(turn, topic, new Uint8Array(bytes))
    if (!this.isFlushScheduled) {
      this.isFlushScheduled = true
      this.turnMs = this.owner.clock.nowMs()
      this.owner.defer(() => this.flush())
    }
    // The previous batch is full, so send it now.
    if (outbox.append(topic, bytes, this.turnMs) && outbox.length > 1)
      this.apply(this.machine.sendFull(this.turnMs))
    return !this.writableNeedDrain
  }

  private sendInTurn(turn: RunningTurn, topic: string, bytes: Uint8Array): boolean {
    turn.hold({ to: this, topic, bytes: bytes.length, send: () => this.send(topic, bytes) })
    return !this.writableNeedDrain
  }

  drain(extra?: unknown): Promise<void> {
    if (extra !== undefined) return withoutOptions(extra, () => this.drain())
    if (!this.writableNeedDrain || this.error !== undefined) return Promise.resolve()
    if (holdingTurn()?.heldFor(this) !== undefined) return releaseBatch(this, () => this.drain())
    return new Promise((resolve) => this.drainWaiters.push(resolve))
  }

  flushed(extra?: unknown): Promise<void> {
    if (extra !== undefined) return withoutOptions(extra, () => this.flushed())
    return this.emptied(true)
  }

  /** Resolves when the messages sent so far have left the outbox. Only `flushed()` reports their loss. */
  emptied(reportsLoss = false): Promise<void> {
    if (this.error !== undefined) return Promise.reject(this.error)
    const wait = this.flushWaits.add(this.sequence, reportsLoss)
    if (this.outbox.messages === 0) this.flushWaits.settleUpTo(this.sequence)
    return wait
  }

  stored(extra?: unknown): Promise<void> {
    if (extra !== undefined) return withoutOptions(extra, () => this.stored())
    if (this.store === undefined)
      return Promise.reject(
        new InvalidOptionError('durable', undefined, 'a name: stored() requires a durable session'),
      )
    // Check this first: a failed write also empties the outbox.
    if (this.error?.code === 'ERR_SKEIN_STORAGE') return Promise.reject(this.error)
    if (this.lastLoss !== undefined) return Promise.reject(this.error ?? endedError(this.to, this.lastLoss))
    if (this.outbox.batch(this.outbox.length - 1)?.isStored !== false) return Promise.resolve()
    if (this.error !== undefined) return Promise.reject(this.error)
    return new Promise((resolve, reject) => this.storeWaiters.push({ upTo: this.sequence, resolve, reject }))
  }

  async moveTo(to: SessionTarget): Promise<void> {
    const peer = this.owner.peerOf(to)
    if (this.error !== undefined || this.isClosing) throw this.whyEnded()
    if (peer.nodeId === this.to) return this.moves > 0 ? this.store?.settled() : undefined
    this.peer = peer
    this.to = peer.nodeId
    this.moves += 1
    this.handle([{ type: 'moved' }])
    this.store?.write()
    await this.store?.settled()
    this.moves -= 1
    if (this.error !== undefined) throw this.error
    this.owner.resolvePeer(this)
  }

  close(): Promise<void> {
    if (!this.isClosing) {
      this.isClosing = true
      this.closing = this.finish()
    }
    return this.closing
  }

  /**
   * Ends the session after the current turn, because its outbox was copied from another node. No hello is
   * sent: a receiver that does not yet know the session would accept the copy, and then refuse the original.
   */
  refuseAsCopy(): void {
    this.isCopy = true
    this.owner.set(new Deadline(() => void this.finish()), this.owner.clock.nowMs())
  }

  private async finish(): Promise<void> {
    if (this.store !== undefined && this.error === undefined) {
      this.handle([])
      this.store.write()
      await this.store.settled()
    }
    this.handle([
      this.isCopy ? { type: 'close', loss: 'refused', isKept: true } : { type: 'close', loss: 'closed' },
    ])
    await this.store?.settled()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    // A durable outbox keeps its messages.
    if (this.store === undefined && this.outbox.messages > 0) {
      const limit = new Deadline(() => void this.close())
      this.owner.set(limit, this.owner.clock.nowMs() + SHUTDOWN_LIMITS.timeoutMs)
      // It rejects if the session ends first, which reports the messages.
      await this.emptied().catch(() => {})
      this.owner.clear(limit)
    }
    return this.close()
  }

  /** Sets the receiver's current incarnation. */
  setPeer(peer: Sender): void {
    if (this.moves > 0 || this.isCopy) return
    this.peer = peer
    this.handle([{ type: 'peer', uid: peer.uid }])
  }

  handle(inputs: readonly OutgoingInput[]): void {
    if (this.machine.isOver) return
    this.apply(this.machine.handle(inputs, this.owner.clock.nowMs()))
    const atMs = this.machine.nextDeadline()
    if (atMs === undefined) this.owner.clear(this.due)
    else if (atMs !== this.due.atMs) this.owner.set(this.due, atMs)
  }

  // ---- `StoreOwner`

  record(): StoredSession {
    const { id: session, from, to } = this
    return { session, from, to, boundTo: this.machine.boundTo, base: this.outbox.base }
  }

  wallMs(atMs: number): number {
    return Math.max(0, Math.round(Date.now() - (this.owner.clock.nowMs() - atMs)))
  }

  onStored(upTo: number): void {
    this.handle([{ type: 'stored', upTo }])
    this.requestAckIfAwaited()
    resolveUpTo(this.storeWaiters, upTo)
  }

  onStoreFailed(error: unknown): void {
    this.error ??= new SkeinError(
      'ERR_SKEIN_STORAGE',
      `the outbox of the session to ${this.to} cannot be written: ${String(error)}. The session has ended; earlier messages stay on disk. Repair the disk, and reopen the session`,
      { cause: error },
    )
    this.handle([{ type: 'close', loss: 'closed' }])
  }

  private flush(): void {
    this.isFlushScheduled = false
    this.handle([])
    this.requestAckIfAwaited()
  }

  /** Spares `flushed()` the receiver's ack delay. */
  private requestAckIfAwaited(): void {
    if (this.flushWaits.upTo === this.sequence) this.apply(this.machine.requestAck())
  }

  /** Sends frames first, because the other effects run user code that may reuse the frames' memory. */
  private apply(effects: readonly OutgoingEffect[]): void {
    for (const effect of effects) if (effect.type === 'send') this.owner.send(effect.to, effect.frame)
    // Safety: `progress` settles `flushed()` up to the outbox's base, so all losses of this step come first.
    for (const effect of effects)
      if (effect.type === 'undelivered') this.reportDropped(effect.loss, effect.messages)
    for (const effect of effects) {
      if (effect.type === 'store') this.store?.write()
      else if (effect.type === 'progress') this.progress()
      else if (effect.type === 'ended') this.end(effect.loss, effect.isKept)
    }
  }

  private progress(): void {
    const { outbox } = this
    if (
      this.drainWaiters.length > 0 &&
      outbox.bytes <= Math.min(SESSION_LIMITS.lowWaterBytes, this.highWaterBytes / 2)
    ) {
      if (outbox.messages <= this.highWaterMessages / 2) this.releaseDrain()
    }
    this.flushWaits.settleUpTo(outbox.base - 1)
    resolveUpTo(this.storeWaiters, outbox.base - 1)
    if (this.store?.hasStale === true && this.pruneDue.index < 0)
      this.owner.set(this.pruneDue, this.owner.clock.nowMs() + SESSION_LIMITS.forgetDelayMs)
  }

  private releaseDrain(): void {
    for (const resolve of this.drainWaiters.splice(0)) resolve()
  }

  private reportDropped(reason: SessionLoss, dropped: readonly DroppedMessage[]): void {
    if (this.machine.isOver) this.lastLoss = reason
    const messages = dropped.map((message): Undelivered => ({ ...message, reason }))
    const { onUndelivered } = this.options
    if (onUndelivered === undefined) this.flushWaits.noteLoss(messages)
    this.owner.undelivered(this.peer, reason, messages, onUndelivered !== undefined)
    if (onUndelivered === undefined) return
    for (const message of messages) {
      try {
        inCleanContext(() => onUndelivered(message))
      } catch (error) {
        // Rethrow the user's error in a separate task, so that the session's state stays consistent.
        throwLater(error)
      }
    }
  }

  private end(loss: SessionLoss, isKept: boolean): void {
    this.owner.clear(this.due)
    this.owner.clear(this.pruneDue)
    if (!isKept) this.store?.erase()
    this.error ??=
      loss === 'refused' && isKept
        ? copiedError(this.to, this.isCopy ? this.from : undefined)
        : endedError(this.to, loss)
    this.releaseDrain()
    this.flushWaits.rejectAll(this.error)
    for (const { reject } of this.storeWaiters.splice(0)) reject(this.error)
    this.owner.ended(this)
  }

  private makeRoom(size: number): void {
    const { bytesMax, messagesMax, overflow } = this.options
    const { outbox } = this
    if (overflow === 'refuse' || size > bytesMax) {
      throw new SkeinError(
        'ERR_SKEIN_OUTBOX_FULL',
        `the session to ${this.to} holds ${outbox.messages} messages of ${outbox.bytes} bytes, and may hold ${messagesMax} of ${bytesMax}; nothing was queued. Await drain(), or send less`,
        { retryable: size <= bytesMax },
      )
    }
    while (outbox.messages > 0 && (outbox.bytes + size > bytesMax || outbox.messages >= messagesMax))
      this.machine.dropOldest()
    // The state machine reports the dropped messages at the end of the turn.
  }

  private checkLength(bytes: number): void {
    const storedMax = this.name === undefined ? Number.POSITIVE_INFINITY : STORED_MESSAGE_BYTES_MAX
    const bytesMax = Math.min(this.owner.messageBytesMax, storedMax)
    if (bytes <= bytesMax) return
    throw new SkeinError(
      'ERR_SKEIN_FRAME_TOO_LARGE',
      `a message of ${bytes} bytes exceeds the limit of this session (${bytesMax}); nothing was queued. Use a stream`,
    )
  }

  private whyEnded(): SkeinError {
    return this.error ?? endedError(this.to, 'closed')
  }
}

function resolveUpTo(waiters: Waiter[], upTo: number): void {
  while (waiters[0] !== undefined && waiters[0].upTo <= upTo) waiters.shift()!.resolve()
}

// The errors that tell the user why a session has ended.

/** `from` is the sender's nodeId as recorded in the outbox. */
function copiedError(to: string, from?: string): SkeinError {
  const why =
    from === undefined
      ? `${to} already has this session with another nodeId`
      : `it was created under another nodeId, ${from}`
  return new SkeinError(
    'ERR_SKEIN_SESSION_ENDED',
    `the session to ${to} has ended: ${why}, so this outbox is a copy of that node's, or this node was renamed. The messages stay on disk. Open the outbox on the original node, and use another name here`,
  )
}

function endedError(to: string, loss: SessionLoss): SkeinError {
  const why = {
    replaced: 'its receiver came back as a new incarnation',
    left: 'its receiver has left',
    quarantined: 'its receiver was removed',
    refused: 'its receiver has seen later messages than this outbox, which must be an old copy',
  }
  const reason = loss in why ? why[loss as keyof typeof why] : 'it was closed'
  return new SkeinError(
    'ERR_SKEIN_SESSION_ENDED',
    `the session to ${to} has ended: ${reason}. Any dropped messages were passed to onUndelivered. Open a new session`,
  )
}

/** Dropped messages that no callback has received. */
interface Loss {
  readonly first: Pick<Undelivered, 'sequence' | 'topic' | 'reason'>
  readonly count: number
}

interface Wait {
  readonly upTo: number
  readonly reportsLoss: boolean
  loss: Loss | undefined
  resolve(): void
  reject(error: SkeinError): void
}

/** The pending calls of `flushed()`, and the losses that they must report. */
class FlushWaits {
  readonly #waits: Wait[] = []
  /** The loss that no pending call covers. The next call reports it. */
  #unreported: Loss | undefined

  constructor(private readonly session: { readonly to: string }) {}

  /** The last message that a call waits for. */
  get upTo(): number | undefined {
    return this.#waits.at(-1)?.upTo
  }

  /** With `reportsLoss` false, the call leaves every loss to the others. */
  add(upTo: number, reportsLoss: boolean): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#waits.push({
        upTo,
        loss: reportsLoss ? this.#unreported : undefined,
        resolve,
        reject,
        reportsLoss,
      })
      if (reportsLoss) this.#unreported = undefined
    })
  }

  noteLoss(messages: readonly Undelivered[]): void {
    const reporting = this.#waits.filter(({ reportsLoss }) => reportsLoss)
    for (const wait of reporting)
      wait.loss = withMessages(
        wait.loss,
        messages.filter(({ sequence }) => sequence <= wait.upTo),
      )
    const coveredUpTo = reporting.at(-1)?.upTo ?? 0
    this.#unreported = withMessages(
      this.#unreported,
      messages.filter(({ sequence }) => sequence > coveredUpTo),
    )
  }

  /** Settles the calls whose messages have all left the outbox. */
  settleUpTo(sequence: number): void {
    while (this.#waits[0] !== undefined && this.#waits[0].upTo <= sequence) {
      const { loss, resolve, reject } = this.#waits.shift()!
      if (loss === undefined) resolve()
      else reject(undeliveredError(this.session.to, loss))
    }
  }

  rejectAll(error: SkeinError): void {
    for (const { reject } of this.#waits.splice(0)) reject(error)
  }
}

function withMessages(loss: Loss | undefined, messages: readonly Undelivered[]): Loss | undefined {
  if (messages[0] === undefined) return loss
  const { sequence, topic, reason } = loss?.first ?? messages[0]
  return { first: { sequence, topic, reason }, count: (loss?.count ?? 0) + messages.length }
}

function undeliveredError(to: string, { first, count }: Loss): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_UNDELIVERED',
    `the session to ${to} has given up ${count} message(s), first number ${first.sequence} of ${JSON.stringify(first.topic)} (${first.reason}). The session stays open. Pass onUndelivered to get such messages back`,
  )
}

/**
 * Delivers the messages of one inbound session to their handlers, one at a time. `Incoming` supplies them in
 * order. Delivery pauses while an async handler runs, this node is fenced, a topic has no handler yet, a failed
 * message waits for its retry, or `resumeAfter` has not said where to start.
 */

import { needsAction } from '../../base/options/default-logger.js'
import { InvalidOptionError } from '../../base/options/invalid-option.js'
import { sharedController } from '../../base/options/signals.js'
import { share } from '../../base/platform/shared-buffers.js'
import { backoffMs } from '../../base/time/delays.js'
import { isThenable } from '../../messaging/bytes.js'
import { certificateOf } from '../../messaging/caller-certificate.js'
import { lossLogger } from '../../messaging/dead-letter-warnings.js'
import { RequestDeclined } from '../../messaging/failures.js'
import { type Turns, turnsOf } from '../../messaging/flow/backlog.js'
import { FLOW_LIMITS } from '../../messaging/flow/limits.js'
import { takeRetry, WorkUnfinished } from '../../messaging/flow/session-retry.js'
import { type MessageHeaders, NO_HEADERS } from '../../messaging/headers.js'
import { refusedIssues } from '../../messaging/invalid-message.js'
import { MESSAGING_LIMITS } from '../../messaging/limits.js'
import { ViewMaker } from '../../messaging/memory/view-maker.js'
import { noDeadline } from '../../messaging/message-context.js'
import type { BorrowedBytes, MessageContext, Sender, SessionPlace } from '../../messaging/messaging.js'
import { EntryReader } from './entries.js'
import type { Delivery, Incoming } from './incoming.js'
import { SESSION_LIMITS } from './limits.js'
import type { HandledTopic, SessionPorts } from './ports.js'

/**
 * Returns the sequence number of the last message that the application has already processed, or 0. It is
 * called for a session that is new to this node, before its first message is handled. An error or invalid
 * result emits `handlerFailed`, and the call is retried after 5 s.
 */
export type ResumeAfter = (session: string, from: Sender) => number | PromiseLike<number>

export interface ReceiverPorts
  extends Pick<
    SessionPorts,
    | 'clock'
    | 'logger'
    | 'topicOf'
    | 'isFenced'
    | 'notHandled'
    | 'handlerFailed'
    | 'handlerStarted'
    | 'draining'
    | 'blocked'
  > {
  readonly resumeAfter: ResumeAfter | undefined
  readonly counters: { sessionMessagesIn: number }
  /** Reports asynchronous progress, which may need an ack. */
  moved(receiver: SessionReceiver): void
  retry(receiver: SessionReceiver, delayMs: number): void
}

/** `resumeAfter` has not answered yet. */
const POSITION_UNKNOWN = -1
const UNHANDLED: HandledTopic = { handler: undefined }
const NO_HANDLER = 'no handler accepts it'

class SessionContext implements MessageContext {
  #place: SessionPlace | undefined
  #signal: AbortSignal | undefined
  readonly #draining: SessionPorts['draining']

  constructor(
    readonly from: Sender,
    readonly topic: string,
    private readonly id: string,
    private readonly sequence: number,
    draining: SessionPorts['draining'],
  ) {
    this.#draining = draining
  }

  get certificate(): MessageContext['certificate'] {
    return certificateOf(this.from)
  }

  get lane(): 'ordinary' {
    return 'ordinary'
  }

  get headers(): MessageHeaders {
    return NO_HEADERS
  }

  get signal(): AbortSignal {
    this.#signal ??= sharedController().signal
    return this.#signal
  }

  get draining(): AbortSignal {
    return this.#draining?.() ?? this.signal
  }

  get remainingMs(): () => number {
    return noDeadline
  }

  get session(): SessionPlace {
    this.#place ??= { id: this.id, sequence: this.sequence }
    return this.#place
  }
}

export class SessionReceiver {
  /** The sender has closed the session, or was removed for good. */
  isEnding = false
  /** The sender was removed. It confirms nothing, unless it returns as a new incarnation. */
  isOrphan = false
  /** The sender has closed or moved the session, and so takes care of the unacknowledged messages. */
  isWithdrawn = false
  /** Delivery pauses until the sender has confirmed the messages that have failed. */
  awaitsSender = false
  /** Set while the current message is being retried. */
  private retry:
    | {
        readonly context: SessionContext
        readonly attempts: number
        readonly atMs: number
        readonly cause: unknown
      }
    | undefined
  /** The message that is reported as blocking the session. */
  private blocker: { readonly sequence: number; readonly release: (() => void) | undefined } | undefined
  private delivery: Delivery | undefined
  private readonly reader = new EntryReader(Buffer.alloc(0), 0)
  private views = new ViewMaker()
  /** The sequence number of the current message. */
  private sequence = 0
  /** The current message has been read but not yet handled. */
  private isPending = false
  /** The current message is to be rejected, because it is invalid, or has no subscriber or retry left. */
  private isDeclined = false
  private isBorrowed = false
  /** The removed sender whose absence was last logged. */
  private reportedAbsence: Sender | undefined
  /** The promise of a handler or of `resumeAfter` is pending, or the session waits for its turn. */
  private isBusy = false
  private topicName = ''
  private topic = UNHANDLED
  private waitsSinceMs: number | undefined
  /** The result of `resumeAfter`. Messages up to this one are skipped. */
  private after = POSITION_UNKNOWN
  /** Topics whose wait for a handler has timed out. Further messages are rejected at once, if they may be. */
  private readonly unhandled = new Set<string>()
  private readonly turns: Turns | undefined

  constructor(
    readonly incoming: Incoming,
    public from: Sender,
    private readonly ports: ReceiverPorts,
  ) {
    this.turns = turnsOf(ports.clock)
  }

  get isIdle(): boolean {
    return this.delivery === undefined
  }

  /** Returns a predicate that holds once the messages received so far are handled, or none can be. */
  backlog(): () => boolean {
    const { arrived } = this.incoming
    return () => !this.isBusy || this.incoming.handled >= arrived
  }

  /** If `isBorrowed`, the bytes are valid only during this call. */
  run(delivery: Delivery, isBorrowed: boolean): void {
    this.begin(delivery, isBorrowed)
    this.deliver()
    if (this.isBorrowed) this.copyRest()
  }

  /** Drops the references to the last batch, which pin a whole receive buffer. */
  releaseBuffer(): void {
    if (!this.isIdle) return
    this.reader.start(Buffer.alloc(0), 0)
    this.views = new ViewMaker()
  }

  /** Continues after a retry delay or an asynchronous handler. */
  resume(): void {
    if (this.isBusy || this.delivery === undefined) return
    this.deliver()
    this.releasePastBlocker()
    this.ports.moved(this)
  }

  private begin(delivery: Delivery, isBorrowed: boolean): void {
    this.delivery = delivery
    this.isBorrowed = isBorrowed
    share(delivery.bytes.buffer)
    this.reader.start(delivery.bytes, delivery.at)
    this.sequence = delivery.first - 1
  }

  private deliver(): void {
    if (this.ports.isFenced()) return this.ports.retry(this, SESSION_LIMITS.retryMs)
    for (let delivery = this.delivery; delivery !== undefined; delivery = this.delivery) {
      while (this.isPending || this.sequence < delivery.last) if (!this.step(delivery)) return
      this.delivery = undefined
      this.isBorrowed = false
      const next = this.incoming.finished(delivery.last, this.ports.clock.nowMs())
      if (next !== undefined) this.begin(next, false)
    }
  }

  /** Processes one message. Returns false if delivery must pause. */
  private step(delivery: Delivery): boolean {
    const { reader } = this
    if (this.isDeclined) return this.rejectCurrent()
    if (this.awaitsSender && this.isWithdrawn) return this.abandonRetry()
    if (this.awaitsSender && !this.isConfirmed()) return this.awaitSender()
    if (this.retry !== undefined || this.waitsSinceMs !== undefined) {
      // The sender has given the message up, or has moved it to another receiver.
      if (this.isWithdrawn || this.incoming.isDropped(this.sequence)) return this.abandonRetry()
      const waitMs = (this.retry?.atMs ?? 0) - this.ports.clock.nowMs()
      if (waitMs > 0) return this.block(this.retry?.cause, Math.min(waitMs, SESSION_LIMITS.resendMaxMs))
    }
    if (!this.isPending) {
      reader.next()
      this.sequence += 1
    }
    if (this.sequence <= delivery.after || this.sequence <= this.after) {
      this.isPending = false
      return true
    }
    this.isPending = true
    const { topic: name } = reader
    if (name !== this.topicName || this.topic.handler === undefined) {
      this.topicName = name
      this.topic = this.ports.topicOf(name)
    }
    const { handler } = this.topic
    if (handler === undefined) return this.awaitHandlerOrReject()
    this.waitsSinceMs = undefined
    if (this.after === POSITION_UNKNOWN) return this.requestPosition()
    if (this.turns?.mayContinue() === false) return this.yieldTurn(this.turns)
    this.isPending = false
    this.ports.counters.sessionMessagesIn += 1
    const view = this.views.view(reader.bytes, reader.from, reader.to) as BorrowedBytes
    const { retry } = this
    this.retry = undefined
    const attempts = (retry?.attempts ?? 0) + 1
    const context =
      retry?.context ??
      new SessionContext(
        delivery.sender ?? this.from,
        name,
        this.incoming.session,
        this.sequence,
        this.ports.draining,
      )
    try {
      const result = handler(view, context)
      if (result === undefined || !isThenable(result)) return true
      this.awaitHandler(result, context, attempts)
      return false
    } catch (error) {
      this.failed(error, context, attempts)
      return true
    }
  }

  /**
   * Lets timers and other peers run. The progress is acknowledged, so that the sender does not retransmit.
   */
  private yieldTurn(turns: Turns): false {
    this.isBusy = true
    this.incoming.progress(this.sequence - 1, this.ports.clock.nowMs())
    turns.continueLater(() => {
      this.isBusy = false
      this.resume()
    })
    return false
  }

  private failed(error: unknown, context: SessionContext, attempts: number): void {
    const { incoming, ports } = this
    const { topic, from } = context
    const nowMs = ports.clock.nowMs()
    const isNotTaken = error instanceof RequestDeclined
    const policy =
      takeRetry(context.session) ?? (isNotTaken && !incoming.mustKeep ? false : FLOW_LIMITS.retry)
    this.isPending = true
    if ((isNotTaken && policy === false) || refusedIssues(error) !== undefined) this.isDeclined = true
    else if (policy === false) {
      this.isPending = false
      incoming.fail(this.sequence, nowMs)
      this.awaitsSender = !incoming.hasRoomForFailure
    } else if (attempts < policy.attempts || incoming.mustKeep) {
      const atMs = nowMs + backoffMs(policy.backoffMinMs, policy.backoffMaxMs, attempts - 1)
      this.retry = { context, attempts, atMs, cause: isNotTaken ? NO_HANDLER : error }
      incoming.progress(this.sequence - 1, nowMs)
    } else {
      this.isDeclined = true
      // Safety: after a crash, `resumeAfter` would skip this message if a later one had been committed.
      this.awaitsSender = true
    }
    if (isNotTaken && !this.isDeclined) return
    if (isNotTaken) ports.notHandled(from, topic, this.reader.to - this.reader.from)
    else if (!(error instanceof WorkUnfinished)) ports.handlerFailed(topic, from, error)
  }

  private isConfirmed(): boolean {
    const { incoming } = this
    if (this.isEnding) incoming.forgetFailures()
    // Only `resumeAfter` can hide a rejection from a sender that returns.
    const needsConfirmation = !this.isOrphan || this.ports.resumeAfter !== undefined
    this.awaitsSender =
      !this.isEnding && ((needsConfirmation && incoming.hasUnconfirmedRefusal) || !incoming.hasRoomForFailure)
    return !this.awaitsSender
  }

  /** Pauses until the sender confirms the messages that have failed. It may never, if it was removed. */
  private awaitSender(): false {
    if (!this.isOrphan) return this.pause(SESSION_LIMITS.retryMs)
    const { from, incoming } = this
    const count = incoming.arrived - incoming.handled
    if (count > 0 && this.reportedAbsence !== from) {
      this.reportedAbsence = from
      lossLogger(this.ports.logger, from.nodeId).warn(
        { session: incoming.session, from, count },
        `session ${incoming.session}: ${count} message(s) wait behind a failed one, because their sender ${from.nodeId} was removed. They are lost unless it rejoins, or reopens a durable outbox`,
      )
    }
    return this.pause(SESSION_LIMITS.resendMaxMs)
  }

  /** Records the current message as `unhandled`. Returns false if the sender must first confirm others. */
  private refuse(): boolean {
    const { incoming, sequence } = this
    const nowMs = this.ports.clock.nowMs()
    if (incoming.refuse(sequence, nowMs) || this.isEnding) return true
    if (!this.isOrphan || !incoming.hasRoomForFailure) return false
    incoming.fail(sequence, nowMs)
    return true
  }

  /** Returns false if the whole session is over. */
  private abandonRetry(): boolean {
    this.retry = undefined
    this.waitsSinceMs = undefined
    this.isPending = false
    // Safety: if this node committed a later message, the session's next receiver would skip this one.
    if (this.isWithdrawn) this.delivery = undefined
    return !this.isWithdrawn
  }

  /** Pauses, and reports the current message as the cause. */
  private block(cause: unknown, delayMs: number): false {
    const { sequence, incoming, from } = this
    this.releasePastBlocker()
    const message = `number ${sequence} of session ${incoming.session} from ${from.nodeId}`
    this.blocker = { sequence, release: this.ports.blocked?.(this.topicName, message, cause) }
    return this.pause(delayMs)
  }

  private releasePastBlocker(): void {
    if (this.blocker === undefined || (this.blocker.sequence === this.sequence && !this.isIdle)) return
    this.blocker.release?.()
    this.blocker = undefined
  }

  private pause(delayMs: number): false {
    this.ports.retry(this, delayMs)
    return false
  }

  /** Rejects the current message as `unhandled`. Returns false while an earlier rejection is unconfirmed. */
  private rejectCurrent(): boolean {
    if (!this.refuse()) return this.awaitSender()
    this.isDeclined = false
    this.isPending = false
    return true
  }

  private awaitHandler(result: PromiseLike<unknown>, context: SessionContext, attempts: number): void {
    this.isBusy = true
    const finish = this.ports.handlerStarted?.(context.topic)
    const proceed = () => {
      finish?.()
      this.isBusy = false
      if (!this.isPending) this.incoming.progress(this.sequence, this.ports.clock.nowMs())
      this.resume()
    }
    result.then(proceed, (error) => {
      this.failed(error, context, attempts)
      proceed()
    })
  }

  /** Rejects a message that has had no handler for `handlerWaitMs`, if it may. Returns false while it still waits. */
  private awaitHandlerOrReject(): boolean {
    const { incoming, ports, unhandled } = this
    const nowMs = ports.clock.nowMs()
    if (this.waitsSinceMs === undefined) incoming.progress(this.sequence - 1, nowMs)
    this.waitsSinceMs ??= nowMs
    const { from, to, topic } = this.reader
    if (!unhandled.has(topic)) {
      if (nowMs < this.waitsSinceMs + SESSION_LIMITS.handlerWaitMs)
        return this.block(NO_HANDLER, SESSION_LIMITS.retryMs)
      if (unhandled.size >= SESSION_LIMITS.unhandledTopicsMax) unhandled.clear()
      unhandled.add(topic)
      if (incoming.mustKeep)
        needsAction(ports.logger, 'SKEIN_SESSION_BLOCKED', topic).warn(
          { session: incoming.session, from: this.from },
          `a durable session from ${this.from.nodeId} waits, because this node has no handler for ${JSON.stringify(topic)}. Register one, or open the session with onUndelivered`,
        )
    }
    if (incoming.mustKeep) return this.block(NO_HANDLER, SESSION_LIMITS.retryMs)
    if (!this.refuse()) return this.awaitSender()
    this.waitsSinceMs = undefined
    this.isPending = false
    this.retry = undefined
    ports.notHandled(this.from, topic, to - from)
    return true
  }

  /** Calls `resumeAfter`. Returns false if the position is not yet known. */
  private requestPosition(): boolean {
    const { resumeAfter } = this.ports
    if (resumeAfter === undefined) {
      this.after = 0
      return true
    }
    try {
      const after = resumeAfter(this.incoming.session, this.from)
      if (!isThenable(after)) return this.setPosition(after)
      this.isBusy = true
      after.then(
        (known) => {
          this.isBusy = false
          if (this.setPosition(known)) this.resume()
        },
        (error) => {
          this.isBusy = false
          this.positionFailed(error)
        },
      )
    } catch (error) {
      this.positionFailed(error)
    }
    return false
  }

  /** Sets the resume position. For an invalid one, schedules a retry and returns false. */
  private setPosition(after: number): boolean {
    if (!Number.isSafeInteger(after) || after < 0) {
      this.positionFailed(
        new InvalidOptionError('after', after, 'a sequence number or 0 from the callback of resumeSessions'),
      )
      return false
    }
    const { session, handled } = this.incoming
    this.after = after
    if (after >= handled) return true
    needsAction(this.ports.logger, 'SKEIN_SESSION_GAP').warn(
      { session, from: this.from },
      `session ${session}: messages up to ${handled} were acknowledged, but this node resumes after ${after}. The messages in between are not resent. Let handlers finish only after their effects are persisted`,
    )
    return true
  }

  private positionFailed(error: unknown): void {
    this.ports.handlerFailed(this.reader.topic, this.from, error)
    this.block(error, SESSION_LIMITS.resendMaxMs)
  }

  /** Copies the unhandled rest of a borrowed batch, including a running message, which may need a retry. */
  private copyRest(): void {
    this.isBorrowed = false
    const { reader } = this
    // A batch from the large lane owns its memory.
    if (reader.bytes.length > MESSAGING_LIMITS.largeMessageBytes) return
    const from = this.isPending || this.isBusy ? reader.from : reader.to
    reader.bytes = Buffer.from(reader.bytes.subarray(from))
    share(reader.bytes.buffer)
    reader.from -= from
    reader.to -= from
  }
}

/** Hands the messages of one session to their handlers, one after another, and says how far it has come. */

import { isThenable } from '../../messaging/bytes.js'
import { refusedIssues } from '../../messaging/codecs/invalid-message.js'
import { NotTaken } from '../../messaging/failures.js'
import { type MessageHeaders, NO_HEADERS } from '../../messaging/headers.js'
import type { BorrowedBytes, MessageContext, Sender } from '../../messaging/messaging.js'
import { ViewMaker } from '../../messaging/view-maker.js'
import { InvalidOptionError } from '../../options/invalid-option.js'
import { sharedController } from '../../options/signals.js'
import { EntryReader } from './entries.js'
import type { Incoming, Parcel } from './incoming.js'
import { SESSION_LIMITS } from './limits.js'
import type { HandledTopic, SessionPorts } from './ports.js'

/**
 * Where a session that this incarnation has not seen before is to go on: after this message, 0 for none. It is asked when the session's first
 * message has found its handler, which waits for the answer. One that is no such number, or an error, is told by `handlerFailed`; then it is asked
 * again after 5 s.
 */
export type ResumeAfter = (session: string, from: Sender) => number | PromiseLike<number>

export interface ReceptionPorts
  extends Pick<SessionPorts, 'clock' | 'logger' | 'topicOf' | 'isFenced' | 'notHandled' | 'handlerFailed'> {
  readonly resumeAfter: ResumeAfter | undefined
  readonly counters: { sessionMessagesIn: number }
  /** It has come further while nobody waited for it. */
  moved(reception: SessionReceiver): void
  retry(reception: SessionReceiver, delayMs: number): void
}

const NEVER = sharedController().signal
/** It has not been asked yet. */
const UNPLACED = -1
const UNHANDLED: HandledTopic = { handler: undefined }

class SessionContext implements MessageContext {
  constructor(
    readonly from: Sender,
    readonly topic: string,
    private readonly id: string,
    private readonly sequence: number,
  ) {}

  get lane(): 'ordinary' {
    return 'ordinary'
  }

  get headers(): MessageHeaders {
    return NO_HEADERS
  }

  get signal(): AbortSignal {
    return NEVER
  }

  get session(): { readonly id: string; readonly sequence: number } {
    return { id: this.id, sequence: this.sequence }
  }
}

export class SessionReceiver {
  /** Its sender will say no more. */
  isEnding = false
  private parcel: Parcel | undefined
  private readonly reader = new EntryReader(Buffer.alloc(0), 0)
  private readonly views = new ViewMaker()
  /** The message that was read last. */
  private sequence = 0
  /** It was read, and not given to a handler yet. */
  private isPending = false
  /** It is pending, and goes back to its sender: it is invalid, or whoever it was for has gone. */
  private isDeclined = false
  private isLent = false
  /** A handler, or whoever says where to go on, has not answered. */
  private isBusy = false
  private topicName = ''
  private topic = UNHANDLED
  private waitsSinceMs: number | undefined
  /** The application has done what came up to here before this incarnation. */
  private after = UNPLACED
  /** Topics for which no handler came in time: they are not waited for again. */
  private readonly unhandled = new Set<string>()

  constructor(
    readonly incoming: Incoming,
    public from: Sender,
    private readonly ports: ReceptionPorts,
  ) {}

  get isIdle(): boolean {
    return this.parcel === undefined
  }

  /** `isLent`: its bytes are gone when this returns. */
  run(parcel: Parcel, isLent: boolean): void {
    this.begin(parcel, isLent)
    this.go()
    if (this.isLent) this.keepRest()
  }

  /** After a pause of its own choice. */
  resume(): void {
    if (this.isBusy || this.parcel === undefined) return
    this.go()
    this.ports.moved(this)
  }

  private begin(parcel: Parcel, isLent: boolean): void {
    this.parcel = parcel
    this.isLent = isLent
    this.reader.start(parcel.bytes, parcel.at)
    this.sequence = parcel.first - 1
  }

  private go(): void {
    if (this.ports.isFenced()) return this.ports.retry(this, SESSION_LIMITS.retryMs)
    for (let parcel = this.parcel; parcel !== undefined; parcel = this.parcel) {
      while (this.isPending || this.sequence < parcel.last) if (!this.step(parcel)) return
      this.parcel = undefined
      this.isLent = false
      const next = this.incoming.finished(parcel.last, this.ports.clock.nowMs())
      if (next !== undefined) this.begin(next, false)
    }
  }

  /** One message. False: what follows has to wait. */
  private step(parcel: Parcel): boolean {
    const { reader } = this
    if (this.isDeclined) return this.giveBack()
    if (!this.isPending) {
      reader.next()
      this.sequence += 1
    }
    if (this.sequence <= parcel.after || this.sequence <= this.after) {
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
    if (handler === undefined) return this.isRefused()
    this.waitsSinceMs = undefined
    if (this.after === UNPLACED) return this.place()
    this.isPending = false
    this.ports.counters.sessionMessagesIn += 1
    const view = this.views.view(reader.bytes, reader.from, reader.to) as BorrowedBytes
    const context = new SessionContext(this.from, name, this.incoming.session, this.sequence)
    try {
      const result = handler(view, context)
      if (result === undefined || !isThenable(result)) return true
      this.wait(result, context)
      return false
    } catch (error) {
      this.failed(error, context)
      return true
    }
  }

  private failed(error: unknown, { topic, from }: SessionContext): void {
    const isNotTaken = error instanceof NotTaken
    this.isDeclined = isNotTaken || refusedIssues(error) !== undefined
    this.isPending = this.isDeclined
    if (isNotTaken) this.ports.notHandled(from, topic, this.reader.to - this.reader.from)
    else this.ports.handlerFailed(topic, from, error)
  }

  /** Its sender, who still has the bytes, is told as of one that nobody handles. False: that has yet to hear of an earlier one. */
  private giveBack(): boolean {
    if (!this.incoming.refuse(this.sequence, this.ports.clock.nowMs())) {
      this.ports.retry(this, SESSION_LIMITS.retryMs)
      return false
    }
    this.isDeclined = false
    this.isPending = false
    return true
  }

  private wait(result: PromiseLike<unknown>, context: SessionContext): void {
    this.isBusy = true
    const goOn = () => {
      this.isBusy = false
      if (!this.isDeclined) this.incoming.progress(this.sequence, this.ports.clock.nowMs())
      this.resume()
    }
    result.then(goOn, (error) => {
      this.failed(error, context)
      goOn()
    })
  }

  /** Nobody handles it: it waits for a while, since a node that has just started may not have come to it. */
  private isRefused(): boolean {
    const nowMs = this.ports.clock.nowMs()
    this.waitsSinceMs ??= nowMs
    const { from, to, topic } = this.reader
    const isLate = nowMs >= this.waitsSinceMs + SESSION_LIMITS.handlerWaitMs || this.unhandled.has(topic)
    if (!isLate || !this.incoming.refuse(this.sequence, nowMs)) {
      this.ports.retry(this, SESSION_LIMITS.retryMs)
      return false
    }
    this.waitsSinceMs = undefined
    this.isPending = false
    if (this.unhandled.size >= SESSION_LIMITS.unhandledTopicsMax) this.unhandled.clear()
    this.unhandled.add(topic)
    this.ports.notHandled(this.from, topic, to - from)
    return true
  }

  /** Asks where to go on. False: the answer has to be waited for. */
  private place(): boolean {
    const { resumeAfter } = this.ports
    if (resumeAfter === undefined) {
      this.after = 0
      return true
    }
    try {
      const after = resumeAfter(this.incoming.session, this.from)
      if (!isThenable(after)) return this.placeAfter(after)
      this.isBusy = true
      after.then(
        (known) => {
          this.isBusy = false
          if (this.placeAfter(known)) this.resume()
        },
        (error) => {
          this.isBusy = false
          this.notPlaced(error)
        },
      )
    } catch (error) {
      this.notPlaced(error)
    }
    return false
  }

  /** False for what is no answer: it is asked for again. */
  private placeAfter(after: number): boolean {
    if (!Number.isSafeInteger(after) || after < 0) {
      this.notPlaced(
        new InvalidOptionError('after', after, 'the number of a message, or 0, as answer to resumeSessions'),
      )
      return false
    }
    const { session, handled } = this.incoming
    this.after = after
    if (after >= handled) return true
    this.ports.logger.warn(
      { session, from: this.from },
      `session ${session}: messages up to ${handled} were acknowledged, and this node goes on after ${after}; those between are not sent again. A handler should finish when its effects are kept`,
    )
    return true
  }

  private notPlaced(error: unknown): void {
    this.ports.handlerFailed(this.reader.topic, this.from, error)
    this.ports.retry(this, SESSION_LIMITS.resendMaxMs)
  }

  /** What was lent and is not handled yet. */
  private keepRest(): void {
    this.isLent = false
    const { reader } = this
    const from = this.isPending ? reader.from : reader.to
    reader.bytes = Buffer.from(reader.bytes.subarray(from))
    reader.from -= from
    reader.to -= from
  }
}

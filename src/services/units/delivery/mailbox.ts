/** Serializes the messages and maintenance tasks of one unit or entity. The message queue is bounded. */

import type { X509Certificate } from 'node:crypto'
import type { NowOrLater } from '../../../base/platform/now-or-later.js'
import type { ShellClock } from '../../../base/time/clock.js'
import { DeliveryFailure } from '../../../cluster/events/handler-failure.js'
import { UNIT_TOPIC } from '../../../messaging/dispatch/topics.js'
import { isGivenUp, RequestDeclined, RequestShed } from '../../../messaging/failures.js'
import { turnsOf } from '../../../messaging/flow/backlog.js'
import { LoadShedder, type QueuedWork } from '../../../messaging/flow/load-shedder.js'
import { ServiceTime } from '../../../messaging/flow/service-time.js'
import {
  CURRENT_TURN,
  hasCaller,
  InboundContext,
  sheddingDeadlineOf,
} from '../../../messaging/message-context.js'
import type { HandlerContext, MessageContext } from '../../../messaging/types.js'
import { UNIT_LIMITS } from '../limits.js'
import type { RefuseLate } from '../unit.js'
import { dispatchedTypeOf } from './call-labels.js'

interface QueueEntry {
  /** The size of a message. Undefined for a task. */
  readonly bytes: number | undefined
  readonly refuseLate: RefuseLate
  readonly arrivedAtMs: number
  readonly type: string | undefined
  readonly begin: () => void
  readonly refuse: (error: unknown) => void
}

const neverLate: RefuseLate = () => {}

/** The measurements of a mailbox in which messages wait. */
class Load {
  readonly shedder = new LoadShedder()
  readonly #serviceTimes = new Map<string | undefined, ServiceTime>()
  /** When the current message left the queue. Undefined during a task, or if the message did not wait. */
  startedAtMs: number | undefined
  currentType: string | undefined

  /** Each message type has its own estimate, so that slow messages do not cause refusals of quick ones. */
  serviceTimeOf(type: string | undefined): ServiceTime {
    if (!this.#serviceTimes.has(type)) this.#serviceTimes.set(type, new ServiceTime())
    return this.#serviceTimes.get(type)!
  }
}

/** Speed: contexts that share one getter also share their shape. */
const CERTIFICATE = {
  get(this: { readonly [CURRENT_TURN]: Mailbox }) {
    return this[CURRENT_TURN].certificate
  },
}

/** Adds `certificate` to a context that has the `contextFields` of a mailbox. */
export function showCertificate(context: object): void {
  Object.defineProperty(context, 'certificate', CERTIFICATE)
}

export class Mailbox {
  #waiting: QueueEntry[] | undefined
  #isBusy = false
  /** The number and total size of the queued messages. */
  #messages = 0
  #bytes = 0
  readonly #onIdle: () => void
  readonly #clock: ShellClock | undefined
  #load: Load | undefined
  /** The context of the message whose turn it is. */
  #current: MessageContext | undefined

  /**
   * `onIdle` is called each time the mailbox becomes idle. With `clock`, a long queue lets timers run, and
   * refuses the requests that it cannot finish in time.
   */
  constructor(onIdle: () => void = () => {}, clock?: ShellClock) {
    this.#clock = clock
    this.#onIdle = onIdle
  }

  /** True if nothing is running or queued. */
  get isIdle(): boolean {
    return !this.#isBusy
  }

  /** The number of queued messages. */
  get depth(): number {
    return this.#messages
  }

  /** The request whose turn it is, if any. */
  get request(): HandlerContext | undefined {
    return hasCaller(this.#current) ? this.#current : undefined
  }

  /** The certificate of the message whose turn it is, if any. */
  get certificate(): X509Certificate | undefined {
    return this.#current?.certificate
  }

  /** Returns the fields through which a unit's context shows the current request, also to the option `parent`. */
  contextFields(): { remainingMs(): number; [CURRENT_TURN]: Mailbox } {
    return {
      remainingMs: () => this.request?.remainingMs() ?? Number.POSITIVE_INFINITY,
      [CURRENT_TURN]: this,
    }
  }

  /**
   * Handles a message at once if the mailbox is idle, and otherwise queues it. Rejects with `RequestDeclined` if the
   * mailbox is full; the sender then retries. `payload` gives the message's type.
   */
  message<T>(
    bytes: number,
    refuseLate: RefuseLate,
    handle: () => NowOrLater<T>,
    payload?: Uint8Array,
  ): NowOrLater<T> {
    if (this.#isBusy) return this.#queue(bytes, refuseLate, handle, payload && dispatchedTypeOf(payload))
    this.#isBusy = true
    // Speed: a synchronous handler allocates no continuations.
    let result: NowOrLater<T>
    try {
      refuseLate()
      this.#current = refuseLate.context
      result = handle()
    } catch (error) {
      this.#startNext()
      throw error
    }
    if (typeof result !== 'string' && typeof (result as Partial<Promise<T>> | null)?.then === 'function')
      return this.#startNextAfter(Promise.resolve(result))
    this.#startNext()
    return result
  }

  #startNextAfter<T>(result: Promise<T>): Promise<T> {
    return result.then(
      (answer) => {
        this.#startNext()
        return answer
      },
      (error) => {
        this.#startNext()
        throw error
      },
    )
  }

  async #queue<T>(
    bytes: number,
    refuseLate: RefuseLate,
    handle: () => NowOrLater<T>,
    type?: string,
  ): Promise<T> {
    if (this.#isFull(bytes)) this.#dropLate()
    if (this.#isFull(bytes)) throw new RequestDeclined('its mailbox is full')
    this.#messages += 1
    this.#bytes += bytes
    await this.#waitForTurn(bytes, refuseLate, false, type)
    const turns = this.#clock && turnsOf(this.#clock)
    if (turns?.mayContinue() === false) await new Promise<void>((resolve) => turns.continueLater(resolve))
    try {
      refuseLate()
      this.#current = refuseLate.context
      // Awaiting keeps the responses in order, even if the next handler throws at once.
      return await handle()
    } finally {
      this.#startNext()
    }
  }

  /** Keeps the next message behind the promises that the current handler has settled, even if it is synchronous. */
  deferNext(): void {
    if (this.#isBusy) void this.turn(() => {}, true)
  }

  /** Queues a task. `isNext` puts it at the front. */
  async turn<T>(task: () => T | Promise<T>, isNext = false): Promise<T> {
    if (this.#isBusy) await this.#waitForTurn(undefined, neverLate, isNext)
    else this.#isBusy = true
    try {
      return await task()
    } finally {
      this.#startNext()
    }
  }

  /** The current turn hangs, so its sender gets `error`. The waiting messages go back, for the next owner. */
  abandon(error: Error): void {
    if (this.#current instanceof InboundContext)
      this.#current.failEarly(new DeliveryFailure(UNIT_TOPIC, error, 'ownership'))
    this.#waiting = this.#waiting?.filter((waiting) => {
      if (waiting.bytes === undefined) return true
      this.#releaseCapacity(waiting)
      waiting.refuse(new RequestDeclined())
      return false
    })
  }

  #isFull(bytes: number): boolean {
    const { mailboxMessagesMax, mailboxBytesMax } = UNIT_LIMITS
    // An empty queue accepts a message of any size.
    if (this.#messages === 0) return false
    return this.#messages >= mailboxMessagesMax || this.#bytes + bytes > mailboxBytesMax
  }

  /** Resolves when the entry reaches the front of the queue. */
  #waitForTurn(
    bytes: number | undefined,
    refuseLate: RefuseLate,
    isNext: boolean,
    type?: string,
  ): Promise<void> {
    return new Promise((begin, refuse) => {
      const arrivedAtMs = bytes === undefined ? 0 : this.#onArrival(sheddingDeadlineOf(refuseLate.context))
      this.#waiting ??= []
      const waiting = { bytes, refuseLate, arrivedAtMs, type, begin, refuse }
      if (isNext) this.#waiting.unshift(waiting)
      else this.#waiting.push(waiting)
    })
  }

  /** Returns the time. */
  #onArrival(deadlineMs: number): number {
    const nowMs = this.#clock?.nowMs() ?? 0
    this.#load ??= new Load()
    this.#load.shedder.onRequest(deadlineMs - nowMs)
    if (this.#messages === 1) this.#load.shedder.onQueueFormed(nowMs)
    else this.#shedIfDue(this.#load, nowMs)
    return nowMs
  }

  #onTurnEnd(load: Load): void {
    const nowMs = this.#clock?.nowMs() ?? 0
    if (load.startedAtMs !== undefined)
      load.serviceTimeOf(load.currentType).add(nowMs, nowMs - load.startedAtMs)
    this.#shedIfDue(load, nowMs)
    load.startedAtMs = this.#waiting?.[0]?.bytes === undefined ? undefined : nowMs
    load.currentType = this.#waiting?.[0]?.type
  }

  #shedIfDue(load: Load, nowMs: number): void {
    const { shedder } = load
    if (this.#waiting === undefined || !shedder.isDue(nowMs)) return
    const refused = new Set<QueueEntry>()
    const queued: QueuedWork[] = []
    for (const entry of this.#waiting) {
      const { context } = entry.refuseLate
      if (context === undefined || isGivenUp(context, nowMs)) continue
      const { arrivedAtMs, type } = entry
      const costMs = load.serviceTimeOf(type).estimateMs(nowMs)
      queued.push({
        arrivedAtMs,
        deadlineMs: sheddingDeadlineOf(context),
        costMs,
        refuse: () => refused.add(entry),
      })
    }
    shedder.shed(nowMs, [queued.values()])
    if (refused.size === 0) return
    this.#waiting = this.#waiting.filter((entry) => !refused.has(entry))
    for (const entry of refused) {
      this.#releaseCapacity(entry)
      entry.refuse(new RequestShed(`${UNIT_TOPIC}/${entry.refuseLate.unit}`, entry.bytes!))
    }
  }

  #startNext(): void {
    this.#current = undefined
    if (this.#load !== undefined) this.#onTurnEnd(this.#load)
    const next = this.#waiting?.shift()
    if (next === undefined) {
      if (this.#load?.shedder.isOverloaded === false) this.#load = undefined
      this.#waiting = undefined
      this.#isBusy = false
      this.#onIdle()
      return
    }
    this.#releaseCapacity(next)
    next.begin()
  }

  /** Frees capacity by rejecting messages whose callers no longer wait. */
  #dropLate(): void {
    this.#waiting = this.#waiting?.filter((waiting) => {
      try {
        waiting.refuseLate()
        return true
      } catch (error) {
        this.#releaseCapacity(waiting)
        waiting.refuse(error)
        return false
      }
    })
  }

  #releaseCapacity({ bytes }: QueueEntry): void {
    if (bytes === undefined) return
    this.#messages -= 1
    this.#bytes -= bytes
  }
}

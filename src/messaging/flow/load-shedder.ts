/**
 * Refuses the waiting requests that a queue cannot finish in time. Lanes, handler queues and mailboxes use it.
 *
 * Skipping expired requests is not enough: a full queue then starts each request just before its deadline, and
 * every response is late. The first refusal needs clear evidence, so that a burst that fits is served whole.
 * From then on the queue is *overloaded*, and keeps a margin for the delays that it cannot measure.
 */
import { MESSAGING_LIMITS } from '../limits.js'
import { FLOW_LIMITS } from './limits.js'

const { shedIntervalMs, shedEntriesPerMs } = FLOW_LIMITS

/** A queue must persist for this part of a request's timeout before it may refuse that request. */
const PERSISTENCE = 1 / 4
/** The part of the predicted work that counts before the first refusal. */
const CONFIDENCE = 2 / 3
/** The part of a timeout that is certain, because the wire format rounds it up. */
const CERTAIN_TIMEOUT = 7 / 8
/** The part of its spare time that a request may wait if it arrives during an overload. */
const OVERLOAD_WAIT = 0.6
/** An overload concerns timeouts up to this multiple of a refused one. Longer ones may still be met. */
const SIMILAR_TIMEOUT = 1.25

export interface QueuedWork {
  readonly arrivedAtMs: number
  /** Infinite for work that must not be refused. */
  readonly deadlineMs: number
  readonly costMs: number
  refuse(): void
}

export class LoadShedder {
  private queuedSinceMs = 0
  private dueAtMs = 0
  private shortestTimeoutMs = Number.POSITIVE_INFINITY
  private overloadedSinceMs = 0
  private refusedAtMs = 0
  /** The longest timeout refused in this overload, or 0 without an overload. */
  private refusedTimeoutMs = 0

  get isOverloaded(): boolean {
    return this.refusedTimeoutMs > 0
  }

  /** The queue was empty until now. That ends an overload, unless refusals have just emptied it. */
  onQueueFormed(nowMs: number): void {
    if (this.isOverloaded && nowMs - this.refusedAtMs < PERSISTENCE * this.refusedTimeoutMs) return
    this.refusedTimeoutMs = 0
    this.queuedSinceMs = nowMs
    this.dueAtMs = nowMs + shedIntervalMs
  }

  onRequest(timeoutMs: number): void {
    if (timeoutMs < this.shortestTimeoutMs) this.shortestTimeoutMs = timeoutMs
  }

  /** Speed: a queue that is too young to refuse any request is not scanned. */
  isDue(nowMs: number): boolean {
    return nowMs >= this.dueAtMs && nowMs - this.queuedSinceMs >= PERSISTENCE * this.shortestTimeoutMs
  }

  /** Predicts when each entry starts, if `queues` take turns and `slots` entries run at once. */
  shed(nowMs: number, queues: readonly Iterator<QueuedWork>[], slots = 1): void {
    if (nowMs - this.refusedAtMs > this.refusedTimeoutMs) this.refusedTimeoutMs = 0
    let aheadMs = 0
    let entries = 0
    const hasMoreAfterTurn = (queue: Iterator<QueuedWork>) => {
      for (const endMs = aheadMs + MESSAGING_LIMITS.turnMs; aheadMs < endMs; entries += 1) {
        const { done, value } = queue.next()
        if (done === true) return false
        if (this.isTooLate(value, nowMs, aheadMs)) this.refuse(value, nowMs)
        else aheadMs += value.costMs / slots
      }
      return true
    }
    for (let rest = queues; rest.length > 0; ) rest = rest.filter(hasMoreAfterTurn)
    this.dueAtMs = nowMs + Math.max(shedIntervalMs, entries / shedEntriesPerMs)
  }

  private isTooLate(
    { arrivedAtMs, deadlineMs, costMs }: QueuedWork,
    nowMs: number,
    aheadMs: number,
  ): boolean {
    const timeoutMs = deadlineMs - arrivedAtMs
    const waitedMs = nowMs - arrivedAtMs
    const queuedMs = nowMs - this.queuedSinceMs
    if (queuedMs < PERSISTENCE * timeoutMs || waitedMs + aheadMs < shedIntervalMs) return false
    if (timeoutMs > SIMILAR_TIMEOUT * this.refusedTimeoutMs) {
      const limitMs = queuedMs > timeoutMs ? CERTAIN_TIMEOUT * timeoutMs : timeoutMs
      return waitedMs + CONFIDENCE * (aheadMs + costMs) > limitMs
    }
    if (arrivedAtMs > this.overloadedSinceMs) return waitedMs + aheadMs > OVERLOAD_WAIT * (timeoutMs - costMs)
    return waitedMs + aheadMs + costMs > CERTAIN_TIMEOUT * timeoutMs
  }

  private refuse(work: QueuedWork, nowMs: number): void {
    const timeoutMs = work.deadlineMs - work.arrivedAtMs
    if (timeoutMs > SIMILAR_TIMEOUT * this.refusedTimeoutMs) this.overloadedSinceMs = nowMs
    if (SIMILAR_TIMEOUT * timeoutMs >= this.refusedTimeoutMs) this.refusedAtMs = nowMs
    this.refusedTimeoutMs = Math.max(this.refusedTimeoutMs, timeoutMs)
    work.refuse()
  }
}

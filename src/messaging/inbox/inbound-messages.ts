/**
 * Dispatches the one-way messages of one peer to their handlers. It also counts the async handlers that still
 * run: while `hasRoom` is false, `LaneInbox` queues further messages.
 */

import type { DataLane } from '../../transport/transport.js'
import { isThenable } from '../bytes.js'
import { reportedTopic } from '../dispatch/dead-letters.js'
import { RESERVED_TOPICS, type Topic } from '../dispatch/topics.js'
import type { MessageHeaders } from '../headers.js'
import { MESSAGING_LIMITS } from '../limits.js'
import { InboundContext } from '../message-context.js'
import type { Link } from '../ports.js'
import type { BorrowedBytes } from '../types.js'

const { runningMessagesMax, runningBytesMax, runningStalledMs, runningForgottenMs } = MESSAGING_LIMITS

/** Counts the async handlers that have not finished. */
class RunningHandlers {
  count = 0
  /** An estimate: a handler that finishes frees the average size. */
  bytes = 0
  /** Since when they have been at a limit, with none finishing. */
  fullSinceMs: number | undefined

  constructor(private readonly link: Link) {}

  readonly onFinished = (): void => {
    this.bytes -= this.bytes / this.count
    this.count -= 1
    this.fullSinceMs = undefined
    this.link.wakeInboxes()
  }
}

export class InboundMessages {
  private running: RunningHandlers | undefined

  constructor(private readonly link: Link) {}

  get isIdle(): boolean {
    return (this.running?.count ?? 0) === 0
  }

  /**
   * Whether another handler may start. If the handlers are at a limit and none finishes for
   * `runningForgottenMs`, they are no longer counted, so that they cannot block the peer forever.
   */
  get hasRoom(): boolean {
    const { running } = this
    if (running === undefined || (running.count < runningMessagesMax && running.bytes < runningBytesMax))
      return true
    // The handlers may wait for responses or streams, which the peer has queued behind further messages.
    if (running.count <= 2 * this.link.pendingCalls) return true
    const nowMs = this.link.endpoint.plane.nowMs()
    running.fullSinceMs ??= nowMs
    if (nowMs - running.fullSinceMs < runningForgottenMs) return false
    this.running = undefined
    return true
  }

  /** Whether the handlers are at a limit, and none has finished for a while. */
  get isStalled(): boolean {
    const sinceMs = this.running?.fullSinceMs
    return sinceMs !== undefined && this.link.endpoint.plane.nowMs() - sinceMs >= runningStalledMs
  }

  /** Returns true if the handler is async. */
  onMessage(
    lane: DataLane,
    named: Topic | undefined,
    bytes: Uint8Array,
    from: number,
    to: number,
    headers: MessageHeaders | undefined,
  ): boolean {
    const { link } = this
    const { endpoint } = link
    endpoint.counters.messagesIn += 1
    const handler =
      named?.handler ?? (named === undefined ? undefined : endpoint.topics.messageHandlerOf(named, to - from))
    if (handler === undefined) {
      if (named?.name.startsWith(RESERVED_TOPICS) === false) {
        // Routers avoid this node even while the message waits, because its handler may never come.
        endpoint.topics.reports.onUnhandled(link, named.name)
        const context = this.contextOf(named, lane, headers)
        if (endpoint.topics.startup.keep(bytes.subarray(from, to), context)) return false
      }
      endpoint.notTaken(
        'noHandler',
        link.sender,
        reportedTopic(named?.name ?? '', bytes, from, to),
        to - from,
      )
      return false
    }
    const view = endpoint.views.view(bytes, from, to) as BorrowedBytes
    const context = this.contextOf(named!, lane, headers)
    try {
      const result = handler(view, context)
      if (result === undefined || !isThenable(result)) return false
      this.trackAsyncHandler(result, context, to - from)
      return true
    } catch (error) {
      endpoint.handlerFailed(error, context)
      return false
    }
  }

  /** A separate method, because a closure in `onMessage` would cost an allocation for every message. */
  trackAsyncHandler(result: PromiseLike<unknown>, context: InboundContext, bytes: number): void {
    this.running ??= new RunningHandlers(this.link)
    const { running } = this
    running.count += 1
    running.bytes += bytes
    // Services count their own handlers, under the application's topic.
    const { topic } = context
    const tally = topic.startsWith(RESERVED_TOPICS)
      ? undefined
      : this.link.endpoint.topics.running.start(topic)
    const onFinished = () => {
      tally?.finish()
      running.onFinished()
    }
    Promise.resolve(result).then(onFinished, (error) => {
      onFinished()
      this.link.endpoint.messageFailed(error, context, bytes)
    })
  }

  contextOf(topic: Topic, lane: DataLane, headers?: MessageHeaders): InboundContext {
    const { from, endpoint } = this.link
    return new InboundContext(from, topic.name, lane, headers, endpoint.contextHost)
  }
}

/** Tracks the incoming requests of one peer until they are answered, canceled or expired. */
import type { DataLane } from '../../transport/transport.js'
import { decodeTimeout, FailureCode } from '../../wire/data-frame.js'
import { isThenable, type Payload } from '../bytes.js'
import { InboundContext } from '../dispatch/message-context.js'
import { ASK_TOPIC, RELAY_TOPIC, RESERVED_TOPICS, type Topic, UNIT_TOPIC } from '../dispatch/topics.js'
import { failureText } from '../failures.js'
import type { MessageHeaders } from '../headers.js'
import { MESSAGING_LIMITS } from '../limits.js'
import type { Link } from '../ports.js'
import type { BorrowedBytes, Handler } from '../types.js'
import type { WaitingRequest } from './backlog.js'

const NO_BYTES = new Uint8Array(0)

export class InboundRequests {
  /** Requests whose async handler is running, by correlation id. */
  private readonly busy = new Map<number, InboundContext>()
  /** The number of async handlers running, including those of canceled requests. */
  private handling = 0
  /** Requests in the backlog, by correlation id. */
  private readonly waiting = new Map<number, Waiting>()

  constructor(private readonly link: Link) {}

  /** `patience` is the caller's encoded timeout. `lent` is true if the bytes are in a receive buffer. */
  onRequest(
    lane: DataLane,
    named: Topic | undefined,
    correlation: number,
    patience: number,
    bytes: Uint8Array,
    from: number,
    to: number,
    lent: boolean,
    headers: MessageHeaders | undefined,
  ): void {
    const { link } = this
    const { endpoint } = link
    endpoint.counters.requestsIn += 1
    // Ignore a duplicate correlation id: the caller could not tell the two responses apart.
    if (this.handling > 0 && this.busy.has(correlation)) return this.noteRepeated()
    const handler =
      named?.handler ?? (named === undefined ? undefined : endpoint.topics.handlerOf(named, to - from))
    if (handler === undefined) return link.fail(correlation, FailureCode.noHandler, '')
    const topic = named!.name
    if (endpoint.refusesWhileLeaving(link) && !topic.startsWith(RESERVED_TOPICS))
      return link.fail(correlation, FailureCode.noHandler, 'it is leaving the cluster')
    const deadlineMs =
      patience === 0 ? Number.POSITIVE_INFINITY : endpoint.plane.nowMs() + decodeTimeout(patience)
    if (endpoint.isPast(deadlineMs)) return endpoint.requestExpired(link.sender, topic, to - from)
    const context = new InboundContext(link.sender, topic, lane, true, headers, deadlineMs)
    if (endpoint.backlog.isOpen && !topic.startsWith(RESERVED_TOPICS)) {
      // `Buffer.prototype.slice` would return a view, not a copy.
      const kept = lent ? new Uint8Array(bytes.subarray(from, to)) : bytes
      return this.wait(new Waiting(this, handler, correlation, context, kept))
    }
    const view = endpoint.views.view(bytes, from, to) as BorrowedBytes
    this.begin(handler, correlation, context, view)
  }

  private noteRepeated(): void {
    this.link.endpoint.counters.requestsRepeated += 1
  }

  private wait(request: Waiting): void {
    if (this.waiting.has(request.correlation)) return this.noteRepeated()
    this.waiting.set(request.correlation, request)
    this.link.endpoint.backlog.add(request)
  }

  /** Runs this peer's backlogged requests now, so that a later message does not overtake them. */
  startWaiting(): void {
    for (const request of [...this.waiting.values()]) {
      const bytes = this.link.endpoint.backlog.take(request)
      if (bytes !== undefined) request.run(bytes)
    }
  }

  /** Runs a backlogged request. Returns false if it has expired instead. */
  endWait({ handler, correlation, context }: Waiting, bytes: Uint8Array): boolean {
    this.waiting.delete(correlation)
    const isInTime = !this.link.endpoint.isGivenUp(context)
    if (isInTime) this.begin(handler, correlation, context, bytes as BorrowedBytes)
    else this.link.endpoint.requestExpired(context.from, context.topic, bytes.length)
    return isInTime
  }

  private begin(handler: Handler, correlation: number, context: InboundContext, bytes: BorrowedBytes): void {
    const { link } = this
    if (this.handling >= MESSAGING_LIMITS.inboundRequestsMax)
      return link.fail(correlation, FailureCode.busy, 'too many requests of one peer are being handled')
    try {
      const result = handler(bytes, context)
      if (result !== undefined && isThenable(result))
        this.answerLater(correlation, context, Promise.resolve(result))
      else link.answer(correlation, context.topic, result ?? NO_BYTES)
    } catch (error) {
      link.fail(correlation, link.endpoint.handlerFailed(error, context), failureText(error), error)
    }
  }

  onCancel(correlation: number): void {
    const waiting = this.waiting.get(correlation)
    if (waiting !== undefined) {
      this.waiting.delete(correlation)
      const { endpoint } = this.link
      const { from, topic } = waiting.context
      return endpoint.requestExpired(from, topic, endpoint.backlog.take(waiting)?.length ?? 0)
    }
    const context = this.busy.get(correlation)
    if (context === undefined) return
    this.busy.delete(correlation)
    context.abort()
  }

  /** Aborts the running requests and discards the backlogged ones, because the caller is gone. */
  abortAll(): void {
    for (const context of this.busy.values()) context.abort()
    this.busy.clear()
    for (const request of this.waiting.values()) this.link.endpoint.backlog.take(request)
    this.waiting.clear()
  }

  /** Yields the topic of each request that application code has not answered yet. */
  *owed(): Generator<string> {
    for (const { context } of this.waiting.values()) yield context.topic
    for (const { topic } of this.busy.values())
      if (!topic.startsWith(RESERVED_TOPICS) || topic === UNIT_TOPIC || topic === ASK_TOPIC) yield topic
  }

  private answerLater(
    correlation: number,
    context: InboundContext,
    result: Promise<Payload | undefined | void>,
  ): void {
    const { link } = this
    this.busy.set(correlation, context)
    this.handling += 1
    const settled = () => {
      this.handling -= 1
      return this.busy.get(correlation) === context && this.busy.delete(correlation)
    }
    result.then(
      (bytes) => {
        if (!settled()) return
        if (context.topic === RELAY_TOPIC) this.answerProbe(correlation, bytes ?? NO_BYTES)
        else link.answer(correlation, context.topic, bytes ?? NO_BYTES)
      },
      (error) => {
        const isWaitedFor = settled()
        const code = link.endpoint.handlerFailed(error, context)
        if (isWaitedFor) link.fail(correlation, code, failureText(error), error)
      },
    )
  }

  /**
   * Marks the response to a relay query as a probe. Otherwise, on a slow link, it would trigger another
   * search.
   */
  private answerProbe(correlation: number, bytes: Payload): void {
    const { link } = this
    link.lane('ordinary').asProbe(() => link.answer(correlation, RELAY_TOPIC, bytes))
  }
}

class Waiting implements WaitingRequest {
  constructor(
    private readonly requests: InboundRequests,
    readonly handler: Handler,
    readonly correlation: number,
    readonly context: InboundContext,
    public bytes: Uint8Array | undefined,
  ) {}

  run(bytes: Uint8Array): boolean {
    return this.requests.endWait(this, bytes)
  }
}

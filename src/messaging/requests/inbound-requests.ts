/** Requests of one peer, from when they come until they are answered or nobody waits for the answer any more. */
import type { DataLane } from '../../transport/transport.js'
import { decodePatience, FailureCode } from '../../wire/data-frame.js'
import { isThenable, type Payload } from '../bytes.js'
import { InboundContext } from '../dispatch/message-context.js'
import { ASK_TOPIC, RELAY_TOPIC, RESERVED_TOPICS, type Topic, UNIT_TOPIC } from '../dispatch/topics.js'
import { failureText } from '../failures.js'
import type { MessageHeaders } from '../headers.js'
import { MESSAGING_LIMITS } from '../limits.js'
import type { BorrowedBytes, Handler } from '../messaging.js'
import type { PeerLink } from '../peers/peer-link.js'
import type { WaitingRequest } from './backlog.js'

export const POISON = 0xdb
const NO_BYTES = new Uint8Array(0)

export class InboundRequests {
  /** Those that asynchronous handlers are busy with, by correlation. */
  private readonly busy = new Map<number, InboundContext>()
  /** Asynchronous handlers that have not settled: also those whose request was given up. */
  private handling = 0
  /** Those that wait until the loop is less busy. */
  private readonly waiting = new Map<number, Waiting>()

  constructor(private readonly link: PeerLink) {}

  /** `patience`: how long its sender waits, see `decodePatience`. `lent`: the bytes lie in a receive buffer. */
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
    // No answer could be told from that of the first.
    if (this.handling > 0 && this.busy.has(correlation)) return this.noteRepeated()
    const handler =
      named?.handler ?? (named === undefined ? undefined : endpoint.topics.handlerOf(named, to - from))
    if (handler === undefined) return link.fail(correlation, FailureCode.noHandler, '')
    const topic = named!.name
    if (endpoint.isPartingFrom(link) && !topic.startsWith(RESERVED_TOPICS))
      return link.fail(correlation, FailureCode.noHandler, 'it leaves the cluster')
    const deadlineMs =
      patience === 0 ? Number.POSITIVE_INFINITY : endpoint.plane.nowMs() + decodePatience(patience)
    if (endpoint.isPast(deadlineMs)) return endpoint.requestExpired(link.sender, topic, to - from)
    const context = new InboundContext(link.sender, topic, lane, true, headers, deadlineMs)
    if (endpoint.backlog.isOpen && !topic.startsWith(RESERVED_TOPICS)) {
      // Not `slice`: that of a Buffer copies nothing.
      const kept = lent ? new Uint8Array(bytes.subarray(from, to)) : bytes
      return this.wait(new Waiting(this, handler, correlation, context, kept))
    }
    const view = endpoint.views.view(bytes, from, to) as BorrowedBytes
    this.begin(handler, correlation, context, view)
    if (lent && endpoint.options.debugPoison) view.fill(POISON)
  }

  private noteRepeated(): void {
    this.link.endpoint.counters.requestsRepeated += 1
  }

  private wait(request: Waiting): void {
    if (this.waiting.has(request.correlation)) return this.noteRepeated()
    this.waiting.set(request.correlation, request)
    this.link.endpoint.backlog.add(request)
  }

  /** Before what comes behind them. */
  beginWaiting(): void {
    for (const request of [...this.waiting.values()]) {
      const bytes = this.link.endpoint.backlog.take(request)
      if (bytes !== undefined) request.run(bytes)
    }
  }

  /** False: nobody waits for it any more. */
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
      link.fail(correlation, link.endpoint.handlerFailed(error, context), failureText(error))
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

  /** Nobody waits for any of them. */
  abortAll(): void {
    for (const context of this.busy.values()) context.abort()
    this.busy.clear()
    for (const request of this.waiting.values()) this.link.endpoint.backlog.take(request)
    this.waiting.clear()
  }

  /** Topics of those that users' code has not answered yet. */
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
        if (isWaitedFor) link.fail(correlation, code, failureText(error))
      },
    )
  }

  /** The answer to a search for a way is a probe as well: on a slow link it would else begin the next search. */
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

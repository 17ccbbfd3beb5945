/** Implements the option `concurrency`: one handler's own queue, whose calls start in the order of arrival. */
import { bindContext, inCleanContext } from '../../base/platform/async-context.js'
import { isShared } from '../../base/platform/shared-buffers.js'
import { Deadline } from '../../base/time/deadlines.js'
import { isBytes, isThenable } from '../bytes.js'
import { isGivenUp, RequestDeclined, RequestExpired, RequestShed } from '../failures.js'
import { MESSAGING_LIMITS } from '../limits.js'
import { deadlineOf, expectsResponse } from '../message-context.js'
import type { CallMeter } from '../metering/call-meter.js'
import type { BorrowedBytes, DeadLetter, MessageContext } from '../types.js'
import type { Work } from './backlog.js'
import type { FlowControl } from './flow-control.js'
import { FLOW_LIMITS } from './limits.js'
import { LoadShedder, type QueuedWork } from './load-shedder.js'
import type { QueueLoad, SenderLoad } from './queue-load.js'
import type { Tally } from './running-work.js'
import { ServiceTime } from './service-time.js'

type QueuedHandler = (bytes: BorrowedBytes, context: MessageContext) => unknown

const { waitingFrameBytes: ENTRY_BYTES, blockedCheckMs } = MESSAGING_LIMITS
const RESOLVED = Promise.resolve()

class Entry {
  next: Entry | undefined
  readonly size: number
  /** Set for a one-way message outside a session. The queue reports the outcome of those itself. */
  sender: SenderLoad | undefined
  tally: Tally | undefined
  resolve: ((result: unknown) => void) | undefined
  reject: ((error: unknown) => void) | undefined
  /** Why a waiting request is to be removed. */
  refusal: Error | undefined

  constructor(
    readonly bytes: Uint8Array,
    readonly context: MessageContext,
    readonly arrivedAtMs: number,
    readonly call: QueuedHandler,
  ) {
    this.size = bytes.length
  }
}

export interface QueueSettings {
  readonly topic: string
  readonly concurrency: number
  /** Set for a subscriber. */
  readonly subscription?: {
    readonly group: string
    readonly reportedTopic: string
    readonly meter?: CallMeter | undefined
  }
}

export class HandlerQueue implements Work {
  isListed = false
  readonly load: QueueLoad
  private readonly release: () => void
  private first: Entry | undefined
  private last: Entry | undefined
  private waitingBytes = 0
  private waitingRequests = 0
  private running = 0
  private isScheduled = false
  private isAsync = true
  private isClosed = false
  private readonly shedder = new LoadShedder()
  private readonly serviceTime = new ServiceTime()
  /** Nothing signals when the node stops being fenced. */
  private fenceCheck: Deadline | undefined

  constructor(
    private readonly flow: FlowControl,
    private readonly settings: QueueSettings,
    public handler: QueuedHandler,
  ) {
    const { topic, subscription, concurrency } = settings
    const { messages, bytes } = FLOW_LIMITS.windowMax
    const limit = { messages: Math.max(messages, 2 * concurrency), bytes }
    ;({ load: this.load, release: this.release } = flow.track(topic, subscription?.group, concurrency, limit))
    flow.queues.add(this)
  }

  /**
   * Returns a promise for a request or a session message. For other messages it does so only if the queue is full:
   * they then count as running handlers, which slows their whole lane.
   */
  readonly push = (lent: BorrowedBytes, context: MessageContext): Promise<never> | undefined => {
    const { flow, settings } = this
    const nowMs = this.nowMs()
    const isRequest = expectsResponse(context)
    const isOneWay = !isRequest && context.session === undefined
    // The scan also removes canceled requests, so it must run even if they have no timeout.
    if (isRequest)
      this.shedder.onRequest(Math.min(deadlineOf(context) - nowMs, MESSAGING_LIMITS.requestTimeoutMs))
    if (this.first === undefined) this.shedder.onQueueFormed(nowMs)
    else this.shedIfDue(nowMs)
    const isFull = this.waitingBytes > FLOW_LIMITS.queueBytesMax
    if (isFull && isRequest) throw new RequestShed(settings.topic, lent.length)
    if (isOneWay && this.waitingBytes > FLOW_LIMITS.queueBytesCeiling)
      return void flow.endpoint!.deadLetter(this.letterOf('refused', context, lent.length, 1))
    // The interceptors of a subscriber have run already, and may have set its async context.
    const call =
      settings.subscription !== undefined && flow.interceptors.isOn ? bindContext(this.call) : this.call
    const ownsMemory = context.lane === 'large' && !isShared(lent.buffer)
    const entry = new Entry(ownsMemory ? lent : new Uint8Array(lent), context, nowMs, call)
    this.append(entry)
    this.schedule()
    if (isOneWay) {
      entry.sender = this.load.add(context.from.uid, entry.size, context.lane !== undefined)
      entry.tally = flow.running.start(settings.topic)
      if (!isFull) return undefined
    }
    return new Promise((resolve, reject) => {
      entry.resolve = resolve as Entry['resolve']
      entry.reject = reject
    })
  }

  run(): void {
    const { backlog, plane } = this.flow.endpoint!
    if (this.isClosed) return this.discard('noHandler')
    if (plane.isClosing) return this.discard('closed')
    if (plane.isHeld) return this.checkFenceLater()
    while (this.running < this.settings.concurrency) {
      const nowMs = this.nowMs()
      this.shedIfDue(nowMs)
      if (this.first === undefined) return
      if (!backlog.hasTime(this)) return backlog.add(this)
      const entry = this.shift()
      if (isGivenUp(entry.context, nowMs)) entry.reject!(new RequestExpired(this.settings.topic, entry.size))
      else this.start(entry, nowMs)
    }
  }

  /** The handler was removed. */
  close(): void {
    this.isClosed = true
    this.release()
    this.flow.queues.delete(this)
    this.discard('noHandler')
  }

  /** Declines the waiting requests and session messages. The others become one dead letter per sender. */
  discard(reason: 'noHandler' | 'closed'): void {
    const letters = new Map<SenderLoad, DeadLetter>()
    const kept: Entry[] = []
    this.fenceCheck = undefined
    while (this.first !== undefined) {
      const entry = this.shift()
      const { sender, context, size } = entry
      if (sender !== undefined) {
        const { bytes = 0, count = 0 } = letters.get(sender) ?? {}
        letters.set(sender, this.letterOf(reason, context, bytes + size, count + 1))
        this.succeed(entry, undefined)
      } else if (reason === 'closed' && context.session !== undefined) kept.push(entry)
      else entry.reject!(new RequestDeclined())
    }
    // A session outlives this incarnation, and its sender still has the message.
    for (const entry of kept) this.append(entry)
    for (const letter of letters.values()) this.flow.endpoint!.deadLetter(letter)
  }

  private readonly call: QueuedHandler = (bytes, context) =>
    this.settings.subscription?.meter?.isWatching === true
      ? this.callSubscriber(bytes, context)
      : this.handler(bytes, context)

  private callSubscriber(bytes: BorrowedBytes, context: MessageContext): unknown {
    return this.settings.subscription!.meter!.deliver(context, () => this.handler(bytes, context))
  }

  private nowMs(): number {
    return this.flow.endpoint!.backlog.clock.nowMs()
  }

  private letterOf(
    reason: DeadLetter['reason'],
    { from }: MessageContext,
    bytes: number,
    count: number,
  ): DeadLetter {
    const topic = this.settings.subscription?.reportedTopic ?? this.settings.topic
    return { type: 'deadLetter', reason, peer: from, topic, bytes, count, maybeDelivered: false }
  }

  private append(entry: Entry): void {
    if (this.last === undefined) this.first = entry
    else this.last.next = entry
    this.last = entry
    this.count(entry, 1)
  }

  private shift(): Entry {
    const entry = this.first!
    this.first = entry.next
    entry.next = undefined
    if (this.first === undefined) this.last = undefined
    this.count(entry, -1)
    return entry
  }

  private count({ size, context }: Entry, step: number): void {
    this.waitingBytes += step * (size + ENTRY_BYTES)
    if (!expectsResponse(context)) return
    this.waitingRequests += step
    this.flow.waitingRequests += step
  }

  /** Never calls the handler at once: even a synchronous one must not hold up the lane. */
  schedule(): void {
    if (this.isScheduled || this.isListed || this.first === undefined) return
    this.isScheduled = true
    void RESOLVED.then(this.runScheduled)
  }

  private readonly runScheduled = (): void => {
    this.isScheduled = false
    this.flow.endpoint!.backlog.onBatch()
    inCleanContext(() => this.run())
  }

  private checkFenceLater(): void {
    this.fenceCheck ??= new Deadline(() => this.schedule())
    this.flow.endpoint!.plane.set(this.fenceCheck, this.nowMs() + blockedCheckMs)
  }

  private start(entry: Entry, startedAtMs: number): void {
    this.running += 1
    this.isAsync = false
    const onResult = (result: unknown) => {
      this.onCallEnd(startedAtMs)
      this.succeed(entry, result)
    }
    const onError = (error: unknown) => {
      this.onCallEnd(startedAtMs)
      if (entry.sender === undefined) return entry.reject!(error)
      this.succeed(entry, undefined)
      this.flow.endpoint!.messageFailed(error, entry.context, entry.size)
    }
    let result: unknown
    try {
      result = entry.call(entry.bytes as BorrowedBytes, entry.context)
      this.isAsync = isThenable(result)
    } catch (error) {
      return onError(error)
    }
    if (this.isAsync) Promise.resolve(result).then(onResult, onError)
    // The next call may reuse the response's memory before it is sent.
    else onResult(isBytes(result) ? new Uint8Array(result) : result)
  }

  private onCallEnd(startedAtMs: number): void {
    const nowMs = this.nowMs()
    this.running -= 1
    this.serviceTime.add(nowMs, nowMs - startedAtMs)
    this.schedule()
  }

  private succeed({ sender, size, tally, resolve }: Entry, result: unknown): void {
    if (sender !== undefined) this.load.remove(sender, size)
    tally?.finish()
    resolve?.(result)
  }

  private shedIfDue(nowMs: number): void {
    if (this.waitingRequests === 0 || !this.shedder.isDue(nowMs)) return
    this.shedder.shed(nowMs, [this.waitingWork(nowMs)], this.isAsync ? this.settings.concurrency : 1)
    for (let end = this.last; end !== undefined; ) {
      const entry = this.shift()
      if (entry === end) end = undefined
      if (entry.refusal === undefined) this.append(entry)
      else entry.reject!(entry.refusal)
    }
  }

  private *waitingWork(nowMs: number): Generator<QueuedWork> {
    const { topic } = this.settings
    const costMs = this.serviceTime.estimateMs(nowMs)
    for (let next = this.first; next !== undefined; next = next.next) {
      const entry = next
      const refuse = () => {
        entry.refusal = new RequestShed(topic, entry.size)
      }
      if (isGivenUp(entry.context, nowMs)) entry.refusal = new RequestExpired(topic, entry.size)
      else yield { arrivedAtMs: entry.arrivedAtMs, deadlineMs: deadlineOf(entry.context), costMs, refuse }
    }
  }
}

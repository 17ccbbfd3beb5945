/**
 * Queues incoming requests while slow handlers saturate the event loop, and runs a batch per iteration.
 *
 * Without it, requests would wait in kernel buffers with their cancellations behind them, and an overloaded
 * node would spend its time on requests that have already timed out.
 */
import type { EventLoop } from '../../time/clock.js'
import { MESSAGING_LIMITS } from '../limits.js'

export interface WaitingRequest {
  /** Undefined once the request has been run or canceled. */
  bytes: Uint8Array | undefined
  /** Runs the handler. Returns false if the request has expired instead. */
  run(bytes: Uint8Array): boolean
}

export class Backlog {
  /** True while new requests must be queued instead of being handled immediately. */
  isOpen = false
  private queue: WaitingRequest[] = []
  private next = 0
  private bytes = 0
  private isPosted = false
  /** The current batch size, and the start time of the previous batch. */
  private perTurn: number = MESSAGING_LIMITS.backlogPerTurn
  private turnAtMs: number | undefined
  /** The previous load sample: its time, the cumulative idle time and the cumulative request count. */
  private sampledAtMs: number | undefined
  private idleMs = 0
  private requests = 0

  /** `loop` is undefined under simulated time, in which case the backlog never opens. */
  constructor(
    private readonly nowMs: () => number,
    private readonly loop: EventLoop | undefined,
  ) {}

  /** Samples the event loop's load and opens the backlog if needed. `requests` is the cumulative count. */
  sample(nowMs: number, requests: number): void {
    if (this.loop === undefined) return
    const passedMs = nowMs - (this.sampledAtMs ?? nowMs)
    if (this.sampledAtMs !== undefined && passedMs < MESSAGING_LIMITS.backlogSampleMs) return
    const idleMs = this.loop.idleMs()
    const isBusy = idleMs - this.idleMs < passedMs * MESSAGING_LIMITS.backlogIdleShare
    // Fast handlers can also saturate the loop, but they empty the socket buffer quickly and need no queue.
    const isSlow = requests - this.requests < passedMs * MESSAGING_LIMITS.backlogRequestsPerMs
    if (isBusy && isSlow) this.isOpen = true
    this.sampledAtMs = nowMs
    this.idleMs = idleMs
    this.requests = requests
  }

  /** Queues a request. If the backlog is full, the oldest requests run first to make room. */
  add(request: WaitingRequest): void {
    const { length } = request.bytes!
    const { backlogRequestsMax, backlogBytesMax } = MESSAGING_LIMITS
    while (this.size >= backlogRequestsMax || (this.bytes > 0 && this.bytes + length > backlogBytesMax))
      this.runNext()
    this.queue.push(request)
    this.bytes += length
    if (!this.isPosted) this.post()
  }

  /** Marks a request as dequeued. Returns its bytes, or undefined if it was dequeued already. */
  take(request: WaitingRequest): Uint8Array | undefined {
    const { bytes } = request
    request.bytes = undefined
    this.bytes -= bytes?.length ?? 0
    return bytes
  }

  /** The queue length, including canceled entries that have not been skipped yet. */
  private get size(): number {
    return this.queue.length - this.next
  }

  private post(): void {
    this.isPosted = true
    this.loop!.nextTurn(() => this.turn())
  }

  private turn(): void {
    const { backlogTurnMs, backlogPerTurn, backlogRequestsMax } = MESSAGING_LIMITS
    const nowMs = this.nowMs()
    const untilMs = nowMs + backlogTurnMs
    this.adapt(nowMs)
    let left = this.perTurn
    while (this.size > 0 && left > 0 && this.nowMs() < untilMs) if (this.runNext()) left -= 1
    if (this.size === 0 || this.next >= backlogRequestsMax) {
      this.queue = this.queue.slice(this.next)
      this.next = 0
    }
    this.isPosted = false
    if (this.size > 0) return this.post()
    this.isOpen = false
    this.perTurn = backlogPerTurn
    this.turnAtMs = undefined
  }

  /**
   * Adapts the batch size to the length of a whole loop iteration, which includes the handlers' async work.
   */
  private adapt(nowMs: number): void {
    const { backlogTurnMs, backlogRequestsMax } = MESSAGING_LIMITS
    const tookMs = nowMs - (this.turnAtMs ?? nowMs - backlogTurnMs)
    this.turnAtMs = nowMs
    if (tookMs < backlogTurnMs) this.perTurn = Math.min(2 * this.perTurn, backlogRequestsMax)
    else if (tookMs > 2 * backlogTurnMs) this.perTurn = Math.max(1, this.perTurn >> 1)
  }

  /** Returns true if a handler ran. */
  private runNext(): boolean {
    const request = this.queue[this.next]!
    this.next += 1
    const bytes = this.take(request)
    return bytes !== undefined && request.run(bytes)
  }
}

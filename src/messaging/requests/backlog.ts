/**
 * Requests that wait while slow handlers keep the loop busy. Unread they would wait in the kernel's buffers, and behind them the word that nobody
 * wants an answer any more. So this node reads on, and handles a few of them in each turn of the loop.
 */
import type { EventLoop } from '../../time/clock.js'
import { MESSAGING_LIMITS } from '../limits.js'

export interface WaitingRequest {
  /** Undefined once it waits no more. */
  bytes: Uint8Array | undefined
  /** False: it came too late to be handled. */
  run(bytes: Uint8Array): boolean
}

export class Backlog {
  /** Requests are to wait here. */
  isOpen = false
  private queue: WaitingRequest[] = []
  private next = 0
  private bytes = 0
  private isPosted = false
  /** How many a turn may begin, and when the last one began. */
  private perTurn: number = MESSAGING_LIMITS.backlogPerTurn
  private turnAtMs: number | undefined
  /** When it was last looked how busy the loop is, how long it had been idle by then, and how many requests had come. */
  private lookedAtMs: number | undefined
  private idleMs = 0
  private requests = 0

  /** `loop`: undefined where time is simulated; then nothing waits. */
  constructor(
    private readonly nowMs: () => number,
    private readonly loop: EventLoop | undefined,
  ) {}

  /** To be called now and then while requests come. `requests`: how many, ever. */
  look(nowMs: number, requests: number): void {
    if (this.loop === undefined) return
    const passedMs = nowMs - (this.lookedAtMs ?? nowMs)
    if (this.lookedAtMs !== undefined && passedMs < MESSAGING_LIMITS.backlogLookMs) return
    const idleMs = this.loop.idleMs()
    const isBusy = idleMs - this.idleMs < passedMs * MESSAGING_LIMITS.backlogIdleShare
    // Quick handlers keep the loop busy too, and are done with a full buffer in no time.
    const isSlow = requests - this.requests < passedMs * MESSAGING_LIMITS.backlogRequestsPerMs
    if (isBusy && isSlow) this.isOpen = true
    this.lookedAtMs = nowMs
    this.idleMs = idleMs
    this.requests = requests
  }

  /** Where there is no room the first ones are handled at once, so that nobody is refused. */
  add(request: WaitingRequest): void {
    const { length } = request.bytes!
    const { backlogRequestsMax, backlogBytesMax } = MESSAGING_LIMITS
    while (this.size >= backlogRequestsMax || (this.bytes > 0 && this.bytes + length > backlogBytesMax))
      this.runNext()
    this.queue.push(request)
    this.bytes += length
    if (!this.isPosted) this.post()
  }

  /** It waits no more. Returns its bytes, or undefined where it did not wait. */
  take(request: WaitingRequest): Uint8Array | undefined {
    const { bytes } = request
    request.bytes = undefined
    this.bytes -= bytes?.length ?? 0
    return bytes
  }

  /** With those that were taken before their turn, and are passed over. */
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

  /** What handlers do later in a turn counts as well: so it is whole turns that are to be neither long nor idle. */
  private adapt(nowMs: number): void {
    const { backlogTurnMs, backlogRequestsMax } = MESSAGING_LIMITS
    const tookMs = nowMs - (this.turnAtMs ?? nowMs - backlogTurnMs)
    this.turnAtMs = nowMs
    if (tookMs < backlogTurnMs) this.perTurn = Math.min(2 * this.perTurn, backlogRequestsMax)
    else if (tookMs > 2 * backlogTurnMs) this.perTurn = Math.max(1, this.perTurn >> 1)
  }

  /** True when one was handled. */
  private runNext(): boolean {
    const request = this.queue[this.next]!
    this.next += 1
    const bytes = this.take(request)
    return bytes !== undefined && request.run(bytes)
  }
}

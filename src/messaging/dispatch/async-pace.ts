/**
 * Limits how many async handlers one lane starts in a row. Their continuations run only after the whole batch,
 * so the clock cannot interrupt them. The limit follows the time that earlier continuations took.
 */
import { MESSAGING_LIMITS } from '../limits.js'
import { afterMicrotasks, type Backlog } from './backlog.js'

const { turnMs, asyncBatchInitial, asyncBatchMax, asyncBatchKeptMs } = MESSAGING_LIMITS

export class AsyncPace {
  private limit: number = asyncBatchInitial
  private started = 0
  private startedAtMs = 0
  /** When a batch last came near the limit. */
  private neededAtMs = 0

  constructor(private readonly backlog: Pick<Backlog, 'clock' | 'isTimed'>) {}

  get hasRoom(): boolean {
    return this.started < this.limit
  }

  onStarted(): void {
    if (this.started > 0) this.started += 1
    else if (this.backlog.isTimed) this.begin()
  }

  private begin(): void {
    this.started = 1
    this.startedAtMs = this.backlog.clock.nowMs()
    // The next burst may be for a slower handler.
    if (this.startedAtMs - this.neededAtMs > asyncBatchKeptMs)
      this.limit = Math.min(this.limit, asyncBatchInitial)
    afterMicrotasks(this.adapt)
  }

  private readonly adapt = (): void => {
    const { started, limit } = this
    const nowMs = this.backlog.clock.nowMs()
    const tookMs = nowMs - this.startedAtMs
    this.started = 0
    if (tookMs > turnMs) this.limit = Math.max(1, Math.floor((started * turnMs) / tookMs))
    else if (started >= limit && 2 * tookMs <= turnMs) this.limit = Math.min(2 * limit, asyncBatchMax)
    if (4 * started >= this.limit) this.neededAtMs = nowMs
  }
}

/**
 * Limits how many async handlers one lane starts in a row. Their continuations run only after the whole batch,
 * so the clock cannot interrupt them. Each kind of handler therefore has a cost, which follows the time that its
 * earlier batches took.
 */

import { afterMicrotasks } from '../../base/time/microtasks.js'
import type { Backlog } from '../flow/backlog.js'
import { MESSAGING_LIMITS } from '../limits.js'

const { turnMs, asyncBatchInitial, asyncBatchMax: BATCH_BUDGET, asyncBatchKeptMs } = MESSAGING_LIMITS
const INITIAL_COST = BATCH_BUDGET / asyncBatchInitial
/** So many handlers of at most that cost cannot fill a batch. */
const UNMEASURED_MAX = asyncBatchInitial / 2

interface Estimate {
  /** The part of a batch that one handler takes, from 1 to `BATCH_BUDGET`. */
  cost: number
  /** When it was last in a batch that was not nearly empty. */
  neededAtMs: number
  isInBatch: boolean
}

export class AsyncPace {
  private readonly estimates = new WeakMap<object, Estimate>()
  private readonly batch: Estimate[] = []
  private used = 0
  private startedAtMs = 0
  /** The kind of the latest handler in this batch, and its cost. */
  private lastKind: object | undefined
  private lastCost = 0
  /** The first `unmeasured` are the kinds that the latest straight read has started outside a batch. */
  private readonly straightKinds: object[] = []
  private unmeasured = 0
  private readAtMs = 0

  /** `lane` owes no ack once a handler has responded. */
  constructor(
    private readonly backlog: Pick<Backlog, 'clock' | 'isTimed' | 'isOpen'>,
    private readonly lane: { readonly owesAck: boolean },
  ) {}

  get hasRoom(): boolean {
    return this.used < BATCH_BUDGET
  }

  /** Whether the latest async handler of this batch was of this kind. */
  isLatest(kind: object): boolean {
    return kind === this.lastKind
  }

  /** `kind` identifies handlers that probably take equally long, such as those of one topic. */
  onStarted(kind: object): void {
    if (kind !== this.lastKind) this.switchTo(kind)
    this.used += this.lastCost
  }

  /**
   * Like `onStarted`, for a call on the straight path, after `earlier` handlers of the same read. Speed: the first few
   * need no microtask, unless they are known to be slow. `onLongRead` and `measureStraight` make them count.
   */
  onStartedStraight(kind: object, readAtMs: number, earlier: number, isSplit: boolean): void {
    if (earlier === 0) this.unmeasured = 0
    if (earlier !== this.unmeasured) return this.onStarted(kind)
    this.readAtMs = readAtMs
    this.straightKinds[this.unmeasured++] = kind
    if (isSplit && (earlier === UNMEASURED_MAX || this.isSlow(kind))) this.measureStraight()
  }

  /** The continuations of those handlers have run, and may have taken long. */
  onLongRead(): void {
    this.startedAtMs = this.readAtMs
    for (const kind of this.straightKinds.slice(0, this.unmeasured)) {
      this.join(kind)
      this.used += this.lastCost
    }
    this.adapt()
  }

  /** Makes those handlers count at once, because more may start before their continuations. */
  measureStraight(): void {
    for (let index = 0; index < this.unmeasured; index += 1) this.onStarted(this.straightKinds[index]!)
    this.startedAtMs = this.readAtMs
    this.unmeasured = 0
  }

  private isSlow(kind: object): boolean {
    return (this.estimates.get(kind)?.cost ?? 0) > INITIAL_COST
  }

  private switchTo(kind: object): void {
    const { backlog } = this
    if (!backlog.isTimed) return
    if (this.batch.length === 0) {
      this.startedAtMs = backlog.clock.nowMs()
      afterMicrotasks(this.adapt, this.hasOnlyHandlerResponded)
    }
    this.join(kind)
  }

  private join(kind: object): void {
    let estimate = this.estimates.get(kind)
    if (estimate === undefined) {
      estimate = { cost: INITIAL_COST, neededAtMs: 0, isInBatch: false }
      this.estimates.set(kind, estimate)
    }
    // Units and publications share a topic each, so the next burst may be for a slower handler.
    if (this.startedAtMs - estimate.neededAtMs > asyncBatchKeptMs)
      estimate.cost = Math.max(estimate.cost, INITIAL_COST)
    if (!estimate.isInBatch) this.batch.push(estimate)
    estimate.isInBatch = true
    this.lastKind = kind
    this.lastCost = estimate.cost
  }

  private readonly hasOnlyHandlerResponded = (): boolean =>
    this.used === this.lastCost && !this.lane.owesAck && !this.backlog.isOpen

  /**
   * Runs after the continuations of a batch. If the batch took longer than `turnMs`, the costs rise so that a
   * full one would fit. If a full batch took at most half of `turnMs`, they are halved.
   */
  private readonly adapt = (): void => {
    const { batch, used } = this
    const nowMs = this.backlog.clock.nowMs()
    const tookMs = nowMs - this.startedAtMs
    for (let estimate = batch.pop(); estimate !== undefined; estimate = batch.pop()) {
      const { cost } = estimate
      if (tookMs > turnMs)
        estimate.cost = Math.min(BATCH_BUDGET, Math.ceil((cost * tookMs * BATCH_BUDGET) / (turnMs * used)))
      else if (used >= BATCH_BUDGET && 2 * tookMs <= turnMs) estimate.cost = Math.max(1, cost >> 1)
      if (4 * used >= BATCH_BUDGET) estimate.neededAtMs = nowMs
      estimate.isInBatch = false
    }
    this.used = 0
    this.lastKind = undefined
  }
}

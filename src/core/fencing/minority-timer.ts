/**
 * Measures how long this node has been without a quorum, so that it fences itself before the other side takes
 * over its work. A safety rule: the downing strategy waits for stable reachability, which this side may never
 * get while the other side has long removed it. Changes in reachability do not restart this timer.
 */

import { type Env, earliest } from '../context/context.js'
import { isReached } from '../downing/quorum-observation.js'
import { LEASE_ANSWER_MS } from '../downing/strategies/lease-majority.js'
import type { Uid } from '../model/address.js'
import type { MemberEntry } from '../model/model.js'
import type { RollCall } from '../reachability/roll-call.js'
import { LoopBacklog } from './loop-lag.js'
import { Unanswered } from './roll-call-wall-timer.js'

/**
 * Minimum time between `stableAfterMs` and self-fencing, so that a punctual downing decision comes first even
 * with a removal margin of 0.
 */
const MARGIN_MS_MIN = 3000

/** The fraction of the removal margin by which a large cluster defers counting its quorum. */
const COUNT_AFTER_SHARE = 0.25

export class Minority {
  private sinceMs: number | undefined
  /**
   * The first change since the last count. If the next count finds no quorum, the timer is backdated to it.
   */
  private uncountedMs: number | undefined
  private readonly backlog = new LoopBacklog()
  private status: unknown
  private version = -1
  /**
   * The event loop lags so much that the other side may act before this node suspects it. Only members
   * confirmed by the roll call are then counted.
   */
  private isFarBehind = false
  private readonly unanswered: Unanswered

  constructor(
    private readonly env: Env,
    rollCall: Pick<RollCall, 'owed'>,
  ) {
    this.unanswered = new Unanswered(env, rollCall, (lost) => this.isTooFewWithout(lost))
  }

  /** Returns the time without a quorum once the other side may be about to take over, else undefined. */
  overdueMs(): number | undefined {
    const { verdicts, agreement, nowMs } = this.env
    const hasChanged = verdicts.status !== this.status || agreement.version !== this.version
    if (hasChanged || (this.sinceMs !== undefined && this.isFarBehind)) {
      this.status = verdicts.status
      this.version = agreement.version
      this.uncountedMs ??= nowMs - this.backlog.behindMs(nowMs)
    }
    if (this.uncountedMs !== undefined && nowMs >= this.countAtMs(this.uncountedMs)) {
      this.isFarBehind = this.backlog.behindMs(nowMs) >= this.limitMs()
      this.sinceMs = this.isTooFew() ? (this.sinceMs ?? this.uncountedMs) : undefined
      this.uncountedMs = undefined
    }
    const unansweredMs = this.unanswered.overdueMs(this.limitMs())
    return this.sinceMs !== undefined && this.dueMs() === undefined ? nowMs - this.sinceMs : unansweredMs
  }

  /**
   * Returns when to count. Counting a large cluster would double the cost of handling a failure, and the
   * result is not needed before `stableAfterMs`.
   */
  private countAtMs(changedMs: number): number {
    const { isLarge, verdicts, settings } = this.env
    const mayWait = isLarge && this.sinceMs === undefined && verdicts.status.size > 0
    return changedMs + (mayWait ? (this.limitMs() - settings.downing.stableAfterMs) * COUNT_AFTER_SHARE : 0)
  }

  nextDeadline(): number | undefined {
    return earliest(this.dueMs(), this.unanswered.nextDeadline())
  }

  private dueMs(): number | undefined {
    if (this.uncountedMs !== undefined) return this.countAtMs(this.uncountedMs)
    if (this.sinceMs === undefined) return undefined
    const atMs = this.sinceMs + this.limitMs()
    return atMs > this.env.nowMs ? atMs : undefined
  }

  private limitMs(): number {
    const { stableAfterMs, downRemovalMarginMs = stableAfterMs, decidesByLease } = this.env.settings.downing
    return stableAfterMs + Math.max(downRemovalMarginMs, decidesByLease ? LEASE_ANSWER_MS : MARGIN_MS_MIN)
  }

  /**
   * Records event loop lag. A lagging node detects a partition late, and the other side does not wait for it.
   */
  late(lateMs: number, atMostMs: number): void {
    // A longer pause fences this node by itself.
    if (lateMs < this.env.settings.fenceAfterMs) this.backlog.add(atMostMs, this.env.nowMs)
    this.unanswered.backlog.add(atMostMs, this.env.nowMs)
  }

  private isTooFewWithout(lost: ReadonlySet<Uid>): boolean {
    const { env } = this
    if (!env.formed || env.settings.downing.stableAfterMs === 0) return false
    if (env.settings.downing.name === 'downAll')
      return env.living().some((m) => m.status === 'up' && lost.has(m.uid))
    return !env.agreement.isEnough((uid) => !lost.has(uid))
  }

  private isTooFew(): boolean {
    const { env } = this
    if (env.verdicts.status.size === 0 || !env.formed || env.settings.downing.stableAfterMs === 0)
      return false
    if (env.settings.downing.name === 'downAll')
      return env.living().some((m) => m.status === 'up' && env.isUnreachable(m.uid))
    const areMarked = env.count('down') > 0
    return !env.agreement.isEnough(
      (uid) =>
        (areMarked ? isReached(env, env.state.members.get(uid) as MemberEntry) : !env.isUnreachable(uid)) &&
        (!this.isFarBehind || env.verdicts.confirmed.has(uid)),
    )
  }
}

/**
 * Measures how long this node has been without a quorum, so that it fences itself before the other side takes
 * over its work. A safety rule: the downing strategy waits for stable reachability, which this side may never
 * get while the other side has long removed it. Changes in reachability do not restart this timer unless they
 * restore the quorum.
 */

import type { Uid } from '../../base/address.js'
import { earliest, type ReadonlyContext } from '../context/context.js'
import { LEASE_ANSWER_MS } from '../downing/timing.js'
import type { RollCall } from '../reachability/roll-call.js'
import { AccumulatedLag } from './loop-lag.js'
import { RollCallWallTimer } from './roll-call-wall-timer.js'
import { MINORITY_MARGIN_MS_MIN, QUORUM_COUNT_DELAY_SHARE } from './timing.js'

export class MinorityTimer {
  private noQuorumSinceMs: number | undefined
  /**
   * The first change since the last count. If the next count finds no quorum, the timer is backdated to it.
   */
  private uncountedSinceMs: number | undefined
  private readonly lag = new AccumulatedLag()
  private seenVerdicts: unknown
  private seenVotersVersion = -1
  /**
   * The event loop lags so much that the other side may act before this node suspects it. Only members
   * confirmed by the roll call are then counted.
   */
  private isFarBehind = false
  /** Covers unanswered roll calls. It counts all elapsed time, including this node's pauses. */
  private readonly wallTimer: RollCallWallTimer

  constructor(
    private readonly context: ReadonlyContext,
    rollCall: Pick<RollCall, 'owed'>,
  ) {
    this.wallTimer = new RollCallWallTimer(context, rollCall, (lost) => this.lacksQuorumWithout(lost))
  }

  /** Counts the quorum if that is due. Returns the time without one once this node must fence itself. */
  check(): number | undefined {
    const { verdicts, voters, nowMs } = this.context
    const hasChanged = verdicts.status !== this.seenVerdicts || voters.version !== this.seenVotersVersion
    if (hasChanged || (this.noQuorumSinceMs !== undefined && this.isFarBehind)) {
      this.seenVerdicts = verdicts.status
      this.seenVotersVersion = voters.version
      this.uncountedSinceMs ??= nowMs - this.lag.behindMs(nowMs)
    }
    if (this.uncountedSinceMs !== undefined && nowMs >= this.countAtMs(this.uncountedSinceMs)) {
      this.isFarBehind = this.lag.behindMs(nowMs) >= this.takeoverAfterMs()
      this.noQuorumSinceMs = this.lacksQuorum() ? (this.noQuorumSinceMs ?? this.uncountedSinceMs) : undefined
      this.uncountedSinceMs = undefined
    }
    const unansweredMs = this.wallTimer.overdueMs(this.takeoverAfterMs())
    return this.noQuorumSinceMs !== undefined && this.dueMs() === undefined
      ? nowMs - this.noQuorumSinceMs
      : unansweredMs
  }

  /**
   * Returns when to count. Counting a large cluster would double the cost of handling a failure, and the
   * result is not needed before `stableAfterMs`.
   */
  private countAtMs(changedMs: number): number {
    const { isLarge, verdicts, settings } = this.context
    const mayWait = isLarge && this.noQuorumSinceMs === undefined && verdicts.status.size > 0
    return (
      changedMs +
      (mayWait ? (this.takeoverAfterMs() - settings.downing.stableAfterMs) * QUORUM_COUNT_DELAY_SHARE : 0)
    )
  }

  nextDeadline(): number | undefined {
    return earliest(this.dueMs(), this.wallTimer.nextDeadline())
  }

  /** The next count or expiry. Undefined if this node has a quorum, or if the timer has already expired. */
  private dueMs(): number | undefined {
    if (this.uncountedSinceMs !== undefined) return this.countAtMs(this.uncountedSinceMs)
    if (this.noQuorumSinceMs === undefined) return undefined
    const atMs = this.noQuorumSinceMs + this.takeoverAfterMs()
    return atMs > this.context.nowMs ? atMs : undefined
  }

  /**
   * When this node fences itself: after `stableAfterMs` plus the removal margin. The margin has a floor here, so
   * that the downing strategy can decide first. With a margin below it, the other side may take over earlier.
   */
  private takeoverAfterMs(): number {
    const {
      stableAfterMs,
      downRemovalMarginMs = stableAfterMs,
      decidesByLease,
    } = this.context.settings.downing
    return (
      stableAfterMs + Math.max(downRemovalMarginMs, decidesByLease ? LEASE_ANSWER_MS : MINORITY_MARGIN_MS_MIN)
    )
  }

  /**
   * Records event loop lag. A lagging node detects a partition late, and the other side does not wait for it.
   * The loop was blocked for at least `lateMs`, and for at most `atMostMs`.
   */
  late(lateMs: number, atMostMs: number): void {
    // A longer pause fences this node by itself.
    if (lateMs < this.context.settings.fenceAfterMs) this.lag.add(atMostMs, this.context.nowMs)
    this.wallTimer.lag.add(atMostMs, this.context.nowMs)
  }

  private lacksQuorumWithout(lost: ReadonlySet<Uid>): boolean {
    const { context } = this
    if (!context.formed || context.settings.downing.stableAfterMs === 0) return false
    if (context.settings.downing.name === 'downAll')
      return context.currentMembers().some((m) => m.status === 'up' && lost.has(m.uid))
    return !context.voters.hasQuorum((uid) => !lost.has(uid))
  }

  private lacksQuorum(): boolean {
    const { context } = this
    if (context.verdicts.status.size === 0 || !context.formed || context.settings.downing.stableAfterMs === 0)
      return false
    if (context.settings.downing.name === 'downAll')
      return context.currentMembers().some((m) => m.status === 'up' && context.isUnreachable(m.uid))
    if (!this.isFarBehind) return !context.hasPresentQuorum()
    return !context.voters.hasQuorum((uid) => context.isPresent(uid) && context.verdicts.confirmed.has(uid))
  }
}

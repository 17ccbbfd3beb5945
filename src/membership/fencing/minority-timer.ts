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
import { ACCUMULATED_LAG_MS_MAX, MINORITY_MARGIN_MS_MIN, QUORUM_COUNT_DELAY_SHARE } from './timing.js'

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

/**
 * Times roll call answers in elapsed time, for self-fencing only. The regular timeout excludes local pauses,
 * so that a busy node blames no peer. A node that is blocked repeatedly could therefore take arbitrarily long
 * to detect a partition, while the other side takes over its work. This timer closes that safety gap.
 *
 * A roll call is a cluster-wide liveness probe (`reachability/roll-call.ts`). `MinorityTimer` polls
 * `overdueMs`.
 */
class RollCallWallTimer {
  /**
   * Includes pauses that fenced this node, because the neighbour that lifted the fence may be on the same
   * minority side.
   */
  readonly lag = new AccumulatedLag()
  /** For each pending roll call, keyed by arrival time, how late lag may have made it arrive. */
  private lagByArrival: ReadonlyMap<number, number> | undefined
  private cachedCount:
    | { readonly lost: ReadonlySet<Uid>; readonly version: number; readonly lacksQuorum: boolean }
    | undefined
  /**
   * When each pending member's stall ended, or infinity while it lasts. A stalled member still sends
   * heartbeats.
   */
  private stalledUntilMs: ReadonlyMap<Uid, number> | undefined
  private dueMs: number | undefined

  constructor(
    private readonly context: ReadonlyContext,
    private readonly rollCall: Pick<RollCall, 'owed'>,
    private readonly lacksQuorumWithout: (lost: ReadonlySet<Uid>) => boolean,
  ) {}

  /**
   * Returns how long a quorum of answers has been missing, once a partition may be `limitMs` old. Else
   * undefined.
   */
  overdueMs(limitMs: number): number | undefined {
    const { nowMs, verdicts } = this.context
    const lost: Uid[] = []
    let lags: Map<number, number> | undefined
    let stalls: Map<Uid, number> | undefined
    let longestWaitMs = 0
    this.dueMs = undefined
    for (const { uid, heardMs, sinceMs } of this.rollCall.owed()) {
      const lagMs = this.lagByArrival?.get(heardMs) ?? this.lag.behindMs(nowMs)
      lags = (lags ?? new Map()).set(heardMs, lagMs)
      // Without lag or a pause, the regular timeout already runs in elapsed time.
      const wasOnTime = lagMs === 0 && sinceMs === heardMs
      const isStalled = verdicts.status.get(uid) === 'stalled'
      const fromMs = Math.min(nowMs, this.stalledUntilMs?.get(uid) ?? heardMs)
      if (isStalled || fromMs > heardMs)
        stalls = (stalls ?? new Map()).set(uid, isStalled ? Number.POSITIVE_INFINITY : fromMs)
      if (wasOnTime || isStalled) continue
      // However late the roll call arrived, allow half the limit for reading the answers.
      const dueMs = Math.max(heardMs, fromMs) + Math.max(limitMs - lagMs, limitMs / 2)
      if (nowMs < dueMs) this.dueMs = earliest(this.dueMs, dueMs)
      else lost.push(uid)
      longestWaitMs = Math.max(longestWaitMs, nowMs - heardMs)
    }
    this.lagByArrival = lags
    this.stalledUntilMs = stalls
    if (lost.length === 0) this.cachedCount = undefined
    return lost.length > 0 && this.lacksQuorum(lost) ? longestWaitMs : undefined
  }

  /**
   * Cached, because counting a large cluster is expensive and a crashed member stays pending until it is
   * removed.
   */
  private lacksQuorum(uids: readonly Uid[]): boolean {
    const { cachedCount } = this
    const { version } = this.context.voters
    if (
      cachedCount?.version === version &&
      cachedCount.lost.size === uids.length &&
      uids.every((uid) => cachedCount.lost.has(uid))
    )
      return cachedCount.lacksQuorum
    const lost = new Set(uids)
    this.cachedCount = { lost, version, lacksQuorum: this.lacksQuorumWithout(lost) }
    return this.cachedCount.lacksQuorum
  }

  nextDeadline(): number | undefined {
    return this.dueMs
  }
}

/**
 * Accumulated event loop lag, as a leaky bucket: each late step adds its delay, and time without lag drains
 * it. It estimates how late this node may be in detecting a partition.
 *
 * Both timers above fence this node earlier by that time.
 */
class AccumulatedLag {
  private levelMs = 0
  private updatedMs = 0

  add(lateMs: number, nowMs: number): void {
    // The bucket drains only until the delay began.
    this.levelMs = this.behindMs(nowMs - lateMs) + lateMs
    this.updatedMs = nowMs
  }

  behindMs(nowMs: number): number {
    return Math.max(0, Math.min(this.levelMs, ACCUMULATED_LAG_MS_MAX) - Math.max(0, nowMs - this.updatedMs))
  }
}

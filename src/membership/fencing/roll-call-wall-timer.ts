/**
 * Times roll call answers in elapsed time, for self-fencing only. The regular timeout excludes local pauses,
 * so that a busy node blames no peer. A node that is blocked repeatedly could therefore take arbitrarily long
 * to detect a partition, while the other side takes over its work. This timer closes that safety gap.
 *
 * A roll call is a cluster-wide liveness probe (`reachability/roll-call.ts`). `minority-timer.ts` polls
 * `overdueMs`.
 */

import type { Uid } from '../../base/address.js'
import { earliest, type ReadonlyContext } from '../context/context.js'
import type { RollCall } from '../reachability/roll-call.js'
import { AccumulatedLag } from './loop-lag.js'

export class RollCallWallTimer {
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

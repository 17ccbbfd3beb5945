/**
 * The time to answer a roll call runs only while this loop turns, so that a busy node convicts nobody. A loop that is blocked again and again may then
 * take any time to find out that it is cut off, and the other side does not wait for it. For its own work such a node goes by the clock.
 */

import { type Env, earliest } from '../context/context.js'
import type { Uid } from '../model/address.js'
import type { RollCall } from '../reachability/roll-call.js'
import { LoopBacklog } from './loop-lag.js'

export class Unanswered {
  /** With standstills that have fenced: the neighbour that has ended such a fence may be behind the same cut. */
  readonly backlog = new LoopBacklog()
  /** How late each call that is still owed may have come, by the time at which it was heard. */
  private lateMs: ReadonlyMap<number, number> | undefined
  private counted:
    | { readonly lost: ReadonlySet<Uid>; readonly version: number; readonly isTooFew: boolean }
    | undefined
  /** Until when those that owe an answer were stalled, and so heard; infinite while they are. */
  private stalledUntilMs: ReadonlyMap<Uid, number> | undefined
  private dueMs: number | undefined

  constructor(
    private readonly env: Env,
    private readonly rollCall: Pick<RollCall, 'owed'>,
    private readonly isTooFewWithout: (lost: ReadonlySet<Uid>) => boolean,
  ) {}

  /** For how long too few have answered, once that may be `limitMs` after a cut; else undefined. */
  overdueMs(limitMs: number): number | undefined {
    const { nowMs, verdicts } = this.env
    const lost: Uid[] = []
    let calls: Map<number, number> | undefined
    let stalls: Map<Uid, number> | undefined
    let forMs = 0
    this.dueMs = undefined
    for (const { uid, heardMs, sinceMs } of this.rollCall.owed()) {
      const lateMs = this.lateMs?.get(heardMs) ?? this.backlog.behindMs(nowMs)
      calls = (calls ?? new Map()).set(heardMs, lateMs)
      const wasOnTime = lateMs === 0 && sinceMs === heardMs
      const isStalled = verdicts.status.get(uid) === 'stalled'
      const fromMs = Math.min(nowMs, this.stalledUntilMs?.get(uid) ?? heardMs)
      if (isStalled || fromMs > heardMs)
        stalls = (stalls ?? new Map()).set(uid, isStalled ? Number.POSITIVE_INFINITY : fromMs)
      if (wasOnTime || isStalled) continue
      // Answers need some turns to be read, however late the call was.
      const dueMs = Math.max(heardMs, fromMs) + Math.max(limitMs - lateMs, limitMs / 2)
      if (nowMs < dueMs) this.dueMs = earliest(this.dueMs, dueMs)
      else lost.push(uid)
      forMs = Math.max(forMs, nowMs - heardMs)
    }
    this.lateMs = calls
    this.stalledUntilMs = stalls
    if (lost.length === 0) this.counted = undefined
    return lost.length > 0 && this.isTooFew(lost) ? forMs : undefined
  }

  /** To count a large cluster is dear, and a dead member owes its answer until it is removed. */
  private isTooFew(uids: readonly Uid[]): boolean {
    const { counted } = this
    const { version } = this.env.agreement
    if (
      counted?.version === version &&
      counted.lost.size === uids.length &&
      uids.every((uid) => counted.lost.has(uid))
    )
      return counted.isTooFew
    const lost = new Set(uids)
    this.counted = { lost, version, isTooFew: this.isTooFewWithout(lost) }
    return this.counted.isTooFew
  }

  nextDeadline(): number | undefined {
    return this.dueMs
  }
}

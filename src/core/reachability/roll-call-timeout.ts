/**
 * Computes how long to wait for roll call answers. A small cluster waits `rollCallTimeoutMs`. In a large one,
 * answers are relayed by members that are busiest during a partition, so the timeout adapts to size, lag and
 * progress. A fixed timeout would mark this node's own side unreachable.
 */

import type { Env } from '../context/context.js'
import type { Uid } from '../model/address.js'
import { LATE_MS, PACE } from '../model/pacing.js'

/** Gossip hops for a roll call and its answer in a large cluster. Each hop may lag as much as this node. */
export const HOPS = 8

export class AnswerTime {
  private lastAnswerMs = Number.NEGATIVE_INFINITY
  private underWay: { readonly version: number; readonly isSo: boolean } | undefined

  constructor(
    private readonly env: Env,
    private readonly debts: ReadonlyMap<Uid, { readonly isOverdue: boolean }>,
  ) {}

  answered(): void {
    this.lastAnswerMs = this.env.nowMs
  }

  excuse(gapMs: number): void {
    this.lastAnswerMs = Math.min(this.env.nowMs, this.lastAnswerMs + gapMs)
  }

  /** Returns the base timeout. Lag is capped at `LATE_MS`, because longer delays are discounted as pauses. */
  timeoutMs(): number {
    const { env } = this
    const { rollCallTimeoutMs } = env.settings
    if (!env.isLarge) return rollCallTimeoutMs
    const waysMs = env.living().length * PACE.answersMs + Math.min(env.worstLagMs, LATE_MS) * HOPS
    return rollCallTimeoutMs + env.withinPatience(waysMs + env.rowsPauseMs())
  }

  /**
   * Returns a function from the start of a roll call to its deadline. A large cluster extends the deadline,
   * up to a bound, while answers are still arriving or expected.
   */
  dueTimes(): (sinceMs: number) => number {
    const { env } = this
    const timeoutMs = this.timeoutMs()
    if (!env.isLarge) return (sinceMs) => sinceMs + timeoutMs
    const longestMs = env.settings.rollCallTimeoutMs + env.withinPatience(Number.POSITIVE_INFINITY)
    const quietMs = this.isAnswerUnderWay() ? Number.POSITIVE_INFINITY : this.lastAnswerMs + timeoutMs
    return (sinceMs) => Math.min(sinceMs + longestMs, Math.max(sinceMs + timeoutMs, quietMs))
  }

  /**
   * Whether a member that owes an answer is heard by an observer that has answered, and so is on this side.
   */
  private isAnswerUnderWay(): boolean {
    const { rollCallVersion, rowsVersion, membersVersion } = this.env.state
    const version = rollCallVersion + rowsVersion + membersVersion
    if (this.underWay?.version !== version) this.underWay = { version, isSo: this.findHeardDebtor() }
    return this.underWay.isSo
  }

  private findHeardDebtor(): boolean {
    const { overlay, state } = this.env
    const hears = (observer: Uid, uid: Uid): boolean =>
      !this.debts.has(observer) &&
      !state.rows
        .get(observer)
        ?.rows.some(({ subject, status }) => subject === uid && status === 'unreachable')
    for (const [uid, { isOverdue }] of this.debts)
      if (!isOverdue && overlay.observersOf(uid).some((observer) => hears(observer, uid))) return true
    return false
  }
}

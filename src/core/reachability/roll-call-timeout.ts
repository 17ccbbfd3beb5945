/**
 * How long the answers to a roll call are waited for. Among few that is `rollCallTimeoutMs`. Among many they pass several members, which have all the
 * more to do when many are missing: whoever gave up by the clock would take its own side for gone.
 */

import type { Env } from '../context/context.js'
import type { Uid } from '../model/address.js'
import { LATE_MS, PACE } from '../model/pacing.js'

/** In a large cluster a call and its answer pass so many nodes, each of which may be as late as this one. */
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

  /** Where all goes as it should. Turns that are later than `LATE_MS` are excused as a whole. */
  timeoutMs(): number {
    const { env } = this
    const { rollCallTimeoutMs } = env.settings
    if (!env.isLarge) return rollCallTimeoutMs
    const waysMs = env.living().length * PACE.answersMs + Math.min(env.worstLagMs, LATE_MS) * HOPS
    return rollCallTimeoutMs + env.withinPatience(waysMs + env.rowsPauseMs())
  }

  /** When the time is up for a call that was heard at `sinceMs`: not while answers still come, or are under way. */
  dueTimes(): (sinceMs: number) => number {
    const { env } = this
    const timeoutMs = this.timeoutMs()
    if (!env.isLarge) return (sinceMs) => sinceMs + timeoutMs
    const longestMs = env.settings.rollCallTimeoutMs + env.withinPatience(Number.POSITIVE_INFINITY)
    const quietMs = this.isAnswerUnderWay() ? Number.POSITIVE_INFINITY : this.lastAnswerMs + timeoutMs
    return (sinceMs) => Math.min(sinceMs + longestMs, Math.max(sinceMs + timeoutMs, quietMs))
  }

  /** Somebody has yet to answer whom a member hears that has: it is on this side, and so are those that it hears. */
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

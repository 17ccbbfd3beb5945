/**
 * Computes how long to wait for roll call answers. `roll-call.ts` may extend it for unsuspected members. A
 * small cluster waits `rollCallTimeoutMs`. In a large one, answers are relayed by members that are busiest
 * during a partition, so the timeout adapts to size, lag and progress. A fixed timeout would mark this node's
 * own side unreachable.
 */

import type { Uid } from '../../base/address.js'
import type { ReadonlyContext } from '../context/context.js'
import { LATE_MS, PACE } from '../model/pacing.js'
import { ASK_DIRECTLY_SHARE, ROUND_TRIP_HOPS } from './timing.js'

/** What the replicated state says about the members that owe an answer. */
interface Outlook {
  readonly version: number
  /** One of them is heard by an observer that has answered, and so is on this side. */
  readonly isAnswerUnderWay: boolean
  readonly unobserved: ReadonlySet<Uid>
}

const NO_UIDS: ReadonlySet<Uid> = new Set()

export class RollCallTimeout {
  private lastAnswerMs = Number.NEGATIVE_INFINITY
  private cachedOutlook: Outlook | undefined

  constructor(
    private readonly context: ReadonlyContext,
    private readonly pending: ReadonlyMap<Uid, { readonly isOverdue: boolean }>,
  ) {}

  answered(): void {
    this.lastAnswerMs = this.context.nowMs
  }

  discountPause(gapMs: number): void {
    this.lastAnswerMs = Math.min(this.context.nowMs, this.lastAnswerMs + gapMs)
  }

  /** Returns the base timeout. Lag is capped at `LATE_MS`, because longer delays are discounted as pauses. */
  timeoutMs(): number {
    const { context } = this
    const { rollCallTimeoutMs } = context.settings
    if (!context.isLarge) return rollCallTimeoutMs
    const relayMs =
      context.currentMembers().length * PACE.rollCallTimeoutMs +
      Math.min(context.worstLagMs, LATE_MS) * ROUND_TRIP_HOPS
    return rollCallTimeoutMs + context.capDetectionDelay(relayMs + context.suspicionsDelayMs())
  }

  /**
   * Returns a function from the start of a roll call to its deadline. A large cluster extends the deadline,
   * up to a bound, while answers are still arriving or expected.
   */
  dueTimes(): (sinceMs: number) => number {
    const { context } = this
    const timeoutMs = this.timeoutMs()
    if (!context.isLarge) return (sinceMs) => sinceMs + timeoutMs
    const longestMs = context.settings.rollCallTimeoutMs + context.capDetectionDelay(Number.POSITIVE_INFINITY)
    const { isAnswerUnderWay, unobserved } = this.outlook()
    // `direct-probes.ts` dials these members now, so they get as long as any member that is asked directly.
    const share = unobserved.size > 0 ? 1 - ASK_DIRECTLY_SHARE : 1
    const quietMs = isAnswerUnderWay ? Number.POSITIVE_INFINITY : this.lastAnswerMs + share * timeoutMs
    return (sinceMs) => Math.min(sinceMs + longestMs, Math.max(sinceMs + timeoutMs, quietMs))
  }

  /**
   * Returns the members of a large cluster that owe an answer, and whose observers all owe one too. They may be
   * on either side. The set is empty while an answer is under way, or if they are too many to dial at once.
   */
  unobserved(): ReadonlySet<Uid> {
    return this.context.isLarge && this.pending.size > 0 ? this.outlook().unobserved : NO_UIDS
  }

  private outlook(): Outlook {
    const { rollCallVersion, rowsVersion, membersVersion } = this.context.state
    const version = rollCallVersion + rowsVersion + membersVersion
    if (this.cachedOutlook?.version !== version) {
      const isAnswerUnderWay = this.isAnyPendingHeard()
      const unobserved = isAnswerUnderWay ? NO_UIDS : this.fewUnsuspected()
      this.cachedOutlook = { version, isAnswerUnderWay, unobserved }
    }
    return this.cachedOutlook
  }

  private fewUnsuspected(): ReadonlySet<Uid> {
    const { settings, state } = this.context
    const { bySuspect } = state.suspicionCounts
    const uids = [...this.pending.keys()].filter((uid) => !bySuspect.has(uid))
    return uids.length === 0 || uids.length > settings.observersMax ? NO_UIDS : new Set(uids)
  }

  private isAnyPendingHeard(): boolean {
    const { overlay, state } = this.context
    const hears = (observer: Uid, uid: Uid): boolean =>
      !this.pending.has(observer) &&
      !state.rows
        .get(observer)
        ?.rows.some(({ subject, status }) => subject === uid && status === 'unreachable')
    for (const [uid, { isOverdue }] of this.pending)
      if (!isOverdue && overlay.observersOf(uid).some((observer) => hears(observer, uid))) return true
    return false
  }
}

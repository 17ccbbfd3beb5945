/**
 * Tracks members that started monitoring late because a partition lost their welcome message. They were
 * promoted before they knew that they had joined. Until their failure detectors have had time to fire, their
 * lack of a suspicion must not clear a member that is already unreachable. Applies only while the cluster has
 * never been large.
 *
 * A member's first *presence* (its own entry in the replicated state) shows that it has started.
 * `verdict-cache.ts` applies the rule.
 */

import type { Uid } from '../../base/address.js'
import { earliest, type ReadonlyContext } from '../context/context.js'
import { OBSERVER_WARM_UP_MS } from './timing.js'

export class LateObservers {
  /** Members that are up but have not written a presence. */
  private withoutPresence: readonly Uid[] = []
  /** Members that have written their first presence since, and when the warm-up of each ends. */
  private readonly untilMs = new Map<Uid, number>()
  /**
   * Disables the rule: in a large cluster, an active member may go a long time without writing a presence.
   */
  private wasLarge = false

  constructor(private readonly context: ReadonlyContext) {}

  /** Returns true if a member has just written its first presence. */
  evaluate(): boolean {
    const { verdicts, isLarge, state, nowMs, self } = this.context
    this.wasLarge ||= isLarge
    if (verdicts.status.size === 0 || this.wasLarge) {
      if (this.isAny) this.untilMs.clear()
      if (this.withoutPresence.length > 0) this.withoutPresence = []
      return false
    }
    for (const [uid, untilMs] of this.untilMs) if (nowMs >= untilMs) this.untilMs.delete(uid)
    const started = this.withoutPresence.filter((uid) => state.presences.has(uid))
    for (const uid of started) this.untilMs.set(uid, nowMs + OBSERVER_WARM_UP_MS)
    this.withoutPresence = this.context
      .currentMembers()
      .filter(({ uid, status }) => status === 'up' && uid !== self && !state.presences.has(uid))
      .map(({ uid }) => uid)
    return started.length > 0
  }

  get isAny(): boolean {
    return this.untilMs.size > 0
  }

  has(uid: Uid): boolean {
    return this.untilMs.has(uid)
  }

  discountPause(gapMs: number): void {
    for (const [uid, untilMs] of this.untilMs) this.untilMs.set(uid, untilMs + gapMs)
  }

  nextDeadline(): number | undefined {
    return earliest(...this.untilMs.values())
  }
}

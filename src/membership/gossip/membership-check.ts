/**
 * Paces a fenced node's question "am I still a member?" to its neighbours; `GossipLinks` sends it. Only a few
 * are asked at a time, because one answer suffices and on an overloaded host all nodes ask at once.
 *
 * A node is fenced while it may have been removed without knowing it (`fencing/self-fence.ts`).
 */

import type { Uid } from '../../base/address.js'
import type { ReadonlyContext } from '../context/context.js'
import { PACE } from '../model/pacing.js'
import { ROUND_TRIP_HOPS } from '../reachability/timing.js'
import { MEMBERSHIP_CHECK_MS, MEMBERSHIP_CHECK_MS_MAX } from './timing.js'

/** The number of neighbours asked per round. */
const ASKED_PER_ROUND = 2

export class MembershipCheck {
  /** The number of the open question. An answer repeats it. */
  question: number | undefined
  /** No answer has come, although even lagging peers have had time for one. */
  isOverdue = false
  private sinceMs = 0
  private readonly asked = new Set<Uid>()
  private asksLeftInRound = 0
  private nextRoundMs = 0
  private waitMs = MEMBERSHIP_CHECK_MS

  constructor(private readonly context: ReadonlyContext) {}

  get isOpen(): boolean {
    return this.question !== undefined
  }

  begin(question: number | undefined): void {
    if (!this.isOpen) this.sinceMs = this.context.nowMs
    this.question = question
    this.isOverdue &&= question !== undefined
    this.waitMs = Math.max(MEMBERSHIP_CHECK_MS, this.context.state.members.size * PACE.membershipCheckMs)
    this.asked.clear()
    this.startRound()
  }

  /** Starts the next round if it is due. Call it before `mayAsk`. */
  tick(): void {
    if (!this.isOpen || this.context.nowMs < this.nextRoundMs) return
    this.isOverdue ||= this.context.nowMs >= this.sinceMs + this.context.worstLagMs * ROUND_TRIP_HOPS
    // All neighbours were asked. An answer may have been lost, so back off and start over.
    if (this.asksLeftInRound > 0) {
      this.waitMs = Math.min(MEMBERSHIP_CHECK_MS_MAX, 2 * this.waitMs)
      this.asked.clear()
    }
    this.startRound()
  }

  /** Whether to ask this neighbour now. If so, records it as asked. */
  mayAsk(uid: Uid): boolean {
    if (this.asksLeftInRound === 0 || this.asked.has(uid)) return false
    this.asksLeftInRound--
    this.asked.add(uid)
    return true
  }

  nextDeadline(): number | undefined {
    return this.isOpen ? this.nextRoundMs : undefined
  }

  private startRound(): void {
    this.asksLeftInRound = ASKED_PER_ROUND
    this.nextRoundMs = this.context.nowMs + this.waitMs
  }
}

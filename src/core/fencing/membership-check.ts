/**
 * Paces a fenced node's question "am I still a member?" to its neighbours; `GossipLinks` sends it. Only a few
 * are asked at a time, because one answer suffices and on an overloaded host all nodes ask at once.
 */

import type { Env } from '../context/context.js'
import type { Uid } from '../model/address.js'
import { PACE } from '../model/pacing.js'

export interface Question {
  readonly number: number
  /** Ask by a vector exchange, because members of 0.1.0 do not answer numbered questions. */
  readonly byVector: boolean
}

/** The number of neighbours asked per round. */
const TOGETHER = 2

/**
 * Interval between rounds of a membership check. Doubles after all neighbours were asked, up to the maximum,
 * because a partitioned link buffers every retry.
 */
const WAIT_MS = 100
const WAIT_MS_MAX = 10_000

export class Inquiry {
  question: Question | undefined
  private readonly asked = new Set<Uid>()
  private left = 0
  private moreMs = 0
  private waitMs = WAIT_MS

  constructor(private readonly env: Env) {}

  get isOpen(): boolean {
    return this.question !== undefined
  }

  begin(question: Question | undefined): void {
    this.question = question
    this.waitMs = Math.max(WAIT_MS, this.env.state.members.size * PACE.inquireMs)
    this.asked.clear()
    this.allowMore()
  }

  /** Starts the next round if it is due. Call it before `mayAsk`. */
  tick(): void {
    if (!this.isOpen || this.env.nowMs < this.moreMs) return
    // All neighbours were asked. An answer may have been lost, so back off and start over.
    if (this.left > 0) {
      this.waitMs = Math.min(WAIT_MS_MAX, 2 * this.waitMs)
      this.asked.clear()
    }
    this.allowMore()
  }

  /** Whether to ask this neighbour now. If so, records it as asked. */
  mayAsk(uid: Uid): boolean {
    if (this.left === 0 || this.asked.has(uid)) return false
    this.left--
    this.asked.add(uid)
    return true
  }

  nextDeadline(): number | undefined {
    return this.isOpen ? this.moreMs : undefined
  }

  private allowMore(): void {
    this.left = TOGETHER
    this.moreMs = this.env.nowMs + this.waitMs
  }
}

/** Whom a node asks, one after the other, whether it is still a member: one answer will do, and on a busy machine everybody asks. */

import type { Env } from '../context/context.js'
import type { Uid } from '../model/address.js'
import { PACE } from '../model/pacing.js'

export interface Question {
  readonly number: number
  /** Beside nodes of 9bb8f11: by an exchange of all that both know. */
  readonly byVector: boolean
}

/** Asked at once; as many more follow after each wait. */
const TOGETHER = 2

/** Before the next ones are asked. Behind a cut links stand for long, and would gather all that is repeated: each round waits longer. */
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

  /** Before links are looked at. */
  tick(): void {
    if (!this.isOpen || this.env.nowMs < this.moreMs) return
    // Nobody was left: an answer may have been lost.
    if (this.left > 0) {
      this.waitMs = Math.min(WAIT_MS_MAX, 2 * this.waitMs)
      this.asked.clear()
    }
    this.allowMore()
  }

  /** Whether it is its turn; taken as asked then. */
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

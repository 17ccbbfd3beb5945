/**
 * Members whose welcome was lost in a cut. They are up before they know it, and begin to watch seconds later, when somebody else has let them in.
 * Until they have had time to find out, their silence clears nobody who is unreachable already.
 */

import { type Env, earliest } from '../context/context.js'
import type { Uid } from '../model/address.js'

/** An observer finds out within this time that it does not hear somebody. */
export const FINDS_OUT_MS = 12_000

export class LateObservers {
  /** Members that are up, and have not said a word. */
  private unspoken: readonly Uid[] = []
  /** Those that have spoken since, and until when each has yet to find out. */
  private readonly untilMs = new Map<Uid, number>()
  /** There a member may watch for long without a word to all. */
  private wasLarge = false

  constructor(private readonly env: Env) {}

  /** True where somebody has just spoken for the first time. */
  settle(): boolean {
    const { verdicts, isLarge, state, nowMs, self } = this.env
    this.wasLarge ||= isLarge
    if (verdicts.status.size === 0 || this.wasLarge) {
      if (this.isAny) this.untilMs.clear()
      if (this.unspoken.length > 0) this.unspoken = []
      return false
    }
    for (const [uid, untilMs] of this.untilMs) if (nowMs >= untilMs) this.untilMs.delete(uid)
    const spoken = this.unspoken.filter((uid) => state.presences.has(uid))
    for (const uid of spoken) this.untilMs.set(uid, nowMs + FINDS_OUT_MS)
    this.unspoken = this.env
      .living()
      .filter(({ uid, status }) => status === 'up' && uid !== self && !state.presences.has(uid))
      .map(({ uid }) => uid)
    return spoken.length > 0
  }

  get isAny(): boolean {
    return this.untilMs.size > 0
  }

  has(uid: Uid): boolean {
    return this.untilMs.has(uid)
  }

  excuse(gapMs: number): void {
    for (const [uid, untilMs] of this.untilMs) this.untilMs.set(uid, untilMs + gapMs)
  }

  nextDeadline(): number | undefined {
    return earliest(...this.untilMs.values())
  }
}

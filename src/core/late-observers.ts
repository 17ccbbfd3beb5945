/**
 * Members whose welcome was lost in a cut. They are up before they know it, and begin to watch seconds later, when somebody else has let them in.
 * Until they have had time to find out, their silence clears nobody who is unreachable already.
 */
import type { Uid } from './address.js'
import { type Env, earliest } from './env.js'

/** An observer finds out within this time that it does not hear somebody. */
export const FINDS_OUT_MS = 12_000

export class LateObservers {
  /** Until when each has yet to find out; undefined before its first word. */
  private readonly untilMs = new Map<Uid, number | undefined>()

  constructor(private readonly env: Env) {}

  /** In a large cluster a member may watch for long without a word to all. */
  settle(): void {
    const { verdicts, isLarge, state, nowMs, self } = this.env
    if (verdicts.status.size === 0 || isLarge) {
      if (this.isAny) this.untilMs.clear()
      return
    }
    for (const [uid, untilMs] of this.untilMs) {
      if (state.living(uid) === undefined || (untilMs !== undefined && nowMs >= untilMs))
        this.untilMs.delete(uid)
      else if (untilMs === undefined && state.presences.has(uid)) this.untilMs.set(uid, nowMs + FINDS_OUT_MS)
    }
    for (const { uid, status } of this.env.living())
      if (status === 'up' && uid !== self && !state.presences.has(uid)) this.untilMs.set(uid, undefined)
  }

  get isAny(): boolean {
    return this.untilMs.size > 0
  }

  has(uid: Uid): boolean {
    return this.untilMs.has(uid)
  }

  nextDeadline(): number | undefined {
    return earliest(...this.untilMs.values())
  }
}

/**
 * Observers that were away until a moment ago. What they hold against others is of that time: when a cut heals, each side hears
 * of members of its own whom the other side could not reach, and most of a member's observers may be over there. Such a word says nothing
 * until its observer has had time to hear again whom it accuses.
 */
import type { Uid } from './address.js'
import { type Env, earliest } from './env.js'

/** Longer than a peer that can be reached again takes to be dialled and heard: a connect that was lost, a pause, another, and a busy machine. */
const SETTLE_MS = 5000

export class Returns {
  private readonly env: Env
  /** Since when each of them is back. */
  private readonly backMs = new Map<Uid, number>()
  private away: readonly Uid[] = []
  private unsettledSet: ReadonlySet<Uid> = new Set()

  constructor(env: Env) {
    this.env = env
  }

  /** Whose accusations say nothing now, those included that are still away; the same set until it changes. */
  unsettled(): ReadonlySet<Uid> {
    const { nowMs } = this.env
    for (const [uid, backMs] of this.backMs) if (nowMs >= backMs + SETTLE_MS) this.backMs.delete(uid)
    if (this.away.length + this.backMs.size + this.unsettledSet.size === 0) return this.unsettledSet
    const uids = new Set([...this.away, ...this.backMs.keys()])
    if (uids.size !== this.unsettledSet.size || [...uids].some((uid) => !this.unsettledSet.has(uid)))
      this.unsettledSet = uids
    return this.unsettledSet
  }

  /** A cut is healing: more have come back than a few that flap. */
  areManyBack(): boolean {
    return this.backMs.size > this.env.settings.observersMax
  }

  /** Takes note of new verdicts: away is who cannot be reached and is not known to be alive. */
  judged(): void {
    const { verdicts, state, nowMs } = this.env
    const isAway = (uid: Uid): boolean =>
      verdicts.status.get(uid) === 'unreachable' && !verdicts.confirmed.has(uid)
    for (const uid of this.away)
      if (!isAway(uid) && state.living(uid) !== undefined) this.backMs.set(uid, nowMs)
    this.away = [...verdicts.status.keys()].filter(isAway)
    for (const uid of this.away) this.backMs.delete(uid)
  }

  /** Time that was not ours is not time that others had to hear each other, and to tell. */
  excuse(gapMs: number): void {
    for (const [uid, backMs] of this.backMs) this.backMs.set(uid, Math.min(this.env.nowMs, backMs + gapMs))
  }

  nextDeadline(): number | undefined {
    let deadline: number | undefined
    for (const backMs of this.backMs.values()) deadline = earliest(deadline, backMs + SETTLE_MS)
    return deadline
  }
}

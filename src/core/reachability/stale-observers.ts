/**
 * Observers that were away until a moment ago. What they hold against others is of that time: when a cut heals, each side hears
 * of members of its own whom the other side could not reach, and most of a member's observers may be over there. Such a word says nothing
 * until its observer has had time to hear again whom it accuses.
 */

import type { Env } from '../context/context.js'
import type { Uid } from '../model/address.js'
import { HOPS } from './roll-call-timeout.js'
import { Accusations } from './suspicions-by-subject.js'

/** Longer than a peer that can be reached again takes to be dialled and heard: a connect that was lost, a pause, another, and a busy machine. */
const SETTLE_MS = 5000

export class Returns {
  private readonly env: Env
  /** Since when each of them is back. */
  private readonly backMs = new Map<Uid, number>()
  private away: readonly Uid[] = []
  /** Among many a cut may heal before all its members are convicted here. */
  private late: readonly Uid[] = []
  /** And before they are accused. When the last of these has answered. */
  private readonly answeredLate = new Set<Uid>()
  private answeredMs = 0
  private unsettledSet: ReadonlySet<Uid> = new Set()
  private accusations: Accusations | undefined

  constructor(env: Env) {
    this.env = env
  }

  /** Whose accusations say nothing now, those included that are still away; the same set until it changes. */
  unsettled(): ReadonlySet<Uid> {
    const { nowMs } = this.env
    if (this.away.length + this.late.length + this.backMs.size + this.unsettledSet.size === 0)
      return this.unsettledSet
    const settleMs = this.settleMs()
    for (const [uid, backMs] of this.backMs) if (nowMs >= backMs + settleMs) this.backMs.delete(uid)
    const uids = new Set([...this.away, ...this.late, ...this.backMs.keys()])
    if (uids.size !== this.unsettledSet.size || [...uids].some((uid) => !this.unsettledSet.has(uid)))
      this.unsettledSet = uids
    return this.unsettledSet
  }

  /**
   * Members that have left a roll call unanswered for long: `owing` still do, and are accused; `answered` did until now. Of these the `accused` were
   * away, and the others may have been.
   */
  noteLate(owing: readonly Uid[], answered: readonly Uid[], accused: Pick<ReadonlySet<Uid>, 'has'>): void {
    const { nowMs } = this.env
    this.late = owing
    if (answered.length > 0) this.answeredMs = nowMs
    else if (this.answeredLate.size > 0 && nowMs >= this.answeredMs + this.settleMs())
      this.answeredLate.clear()
    for (const uid of answered) {
      if (accused.has(uid)) this.backMs.set(uid, nowMs)
      else this.answeredLate.add(uid)
    }
  }

  get wasAnybodyLate(): boolean {
    return this.answeredLate.size > 0
  }

  mayHaveBeenAway(uid: Uid): boolean {
    return this.answeredLate.has(uid)
  }

  /** A cut is healing, and all that accuse this member were behind it. */
  mayBeCleared(uid: Uid): boolean {
    if (this.backMs.size === 0) return false
    if (this.accusations?.version !== this.env.state.rowsVersion) this.accusations = new Accusations(this.env)
    const accusers = this.accusations.against(uid)
    const wasAway = (observer: Uid) => this.backMs.has(observer) || this.away.includes(observer)
    return accusers.length > 0 && accusers.every(wasAway)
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
    this.answeredMs = Math.min(this.env.nowMs, this.answeredMs + gapMs)
    for (const [uid, backMs] of this.backMs) this.backMs.set(uid, Math.min(this.env.nowMs, backMs + gapMs))
  }

  nextDeadline(): number | undefined {
    let firstMs = Number.POSITIVE_INFINITY
    for (const backMs of this.backMs.values()) firstMs = Math.min(firstMs, backMs)
    return this.backMs.size === 0 ? undefined : firstMs + this.settleMs()
  }

  /** Among many what is taken back passes several members, each as late as this one. */
  private settleMs(): number {
    return SETTLE_MS + (this.env.isLarge ? this.env.worstLagMs * HOPS : 0)
  }
}

/**
 * Tracks observers that are, or just were, behind a partition. When it heals, their old suspicions of this
 * side arrive, and may form a majority against a healthy member. Their suspicions are therefore ignored until
 * they have had time to reconnect and withdraw them.
 */

import type { Env } from '../context/context.js'
import type { Uid } from '../model/address.js'
import { HOPS } from './roll-call-timeout.js'
import { Accusations } from './suspicions-by-subject.js'

/**
 * How long a recovered observer's suspicions are ignored. Covers a lost connection attempt, the back-off and
 * a second attempt on a busy host.
 */
const SETTLE_MS = 5000

export class Returns {
  private readonly env: Env
  /** When each observer became reachable again. */
  private readonly backMs = new Map<Uid, number>()
  private away: readonly Uid[] = []
  /**
   * Suspected members with a late roll call answer. In a large cluster, a partition may heal before they get
   * a verdict.
   */
  private late: readonly Uid[] = []
  /** Members that answered late without being suspected, and when the last one did. */
  private readonly answeredLate = new Set<Uid>()
  private answeredMs = 0
  private unsettledSet: ReadonlySet<Uid> = new Set()
  private accusations: Accusations | undefined

  constructor(env: Env) {
    this.env = env
  }

  /** Returns the stale observers, including those still unreachable; the same set until it changes. */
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
   * Records members that are late for a roll call. `owing` are suspected and have not answered; `answered`
   * just did. Those of the latter that are `suspected` were partitioned away, and the others may have been.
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

  /** Whether a partition is healing and every observer that suspects this member was behind it. */
  mayBeCleared(uid: Uid): boolean {
    if (this.backMs.size === 0) return false
    if (this.accusations?.version !== this.env.state.rowsVersion) this.accusations = new Accusations(this.env)
    const accusers = this.accusations.against(uid)
    const wasAway = (observer: Uid) => this.backMs.has(observer) || this.away.includes(observer)
    return accusers.length > 0 && accusers.every(wasAway)
  }

  /** Whether more members have recovered than flapping explains, which means that a partition is healing. */
  areManyBack(): boolean {
    return this.backMs.size > this.env.settings.observersMax
  }

  /** Called after new verdicts. A member is away if it is unreachable and not confirmed alive. */
  judged(): void {
    const { verdicts, state, nowMs } = this.env
    const isAway = (uid: Uid): boolean =>
      verdicts.status.get(uid) === 'unreachable' && !verdicts.confirmed.has(uid)
    for (const uid of this.away)
      if (!isAway(uid) && state.living(uid) !== undefined) this.backMs.set(uid, nowMs)
    this.away = [...verdicts.status.keys()].filter(isAway)
    for (const uid of this.away) this.backMs.delete(uid)
  }

  /** Extends the grace periods by a local pause, during which no withdrawal could be received. */
  excuse(gapMs: number): void {
    this.answeredMs = Math.min(this.env.nowMs, this.answeredMs + gapMs)
    for (const [uid, backMs] of this.backMs) this.backMs.set(uid, Math.min(this.env.nowMs, backMs + gapMs))
  }

  nextDeadline(): number | undefined {
    let firstMs = Number.POSITIVE_INFINITY
    for (const backMs of this.backMs.values()) firstMs = Math.min(firstMs, backMs)
    return this.backMs.size === 0 ? undefined : firstMs + this.settleMs()
  }

  /**
   * Returns the grace period. In a large cluster, a withdrawal takes several hops that may each lag like this
   * node.
   */
  private settleMs(): number {
    return SETTLE_MS + (this.env.isLarge ? this.env.worstLagMs * HOPS : 0)
  }
}

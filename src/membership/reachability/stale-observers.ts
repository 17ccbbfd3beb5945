/**
 * Tracks observers that are, or just were, behind a partition. When it heals, their old suspicions of this
 * side arrive, and may form a majority against a healthy member. Under `quorum` aggregation, their suspicions
 * are therefore ignored until they have had time to reconnect and withdraw them.
 */

import type { Uid } from '../../base/address.js'
import type { ReadonlyContext } from '../context/context.js'
import { SuspicionsBySubject } from './suspicions-by-subject.js'
import { ROUND_TRIP_HOPS, STALE_OBSERVER_MS } from './timing.js'

export class StaleObservers {
  /** When each observer became reachable again. */
  private readonly recoveredMs = new Map<Uid, number>()
  private away: readonly Uid[] = []
  /**
   * Suspected members with a late roll call answer. In a large cluster, a partition may heal before they get
   * a verdict.
   */
  private late: readonly Uid[] = []
  /** Members that answered late without being suspected, and when the last one did. */
  private readonly answeredLate = new Set<Uid>()
  private answeredMs = 0
  private staleSet: ReadonlySet<Uid> = new Set()
  private suspicions: SuspicionsBySubject | undefined

  constructor(private readonly context: ReadonlyContext) {}

  /** Returns the stale observers, including those still unreachable; the same set until it changes. */
  all(): ReadonlySet<Uid> {
    const { nowMs } = this.context
    if (this.away.length + this.late.length + this.recoveredMs.size + this.staleSet.size === 0)
      return this.staleSet
    const graceMs = this.graceMs()
    for (const [uid, recoveredMs] of this.recoveredMs)
      if (nowMs >= recoveredMs + graceMs) this.recoveredMs.delete(uid)
    const uids = new Set([...this.away, ...this.late, ...this.recoveredMs.keys()])
    if (uids.size !== this.staleSet.size || [...uids].some((uid) => !this.staleSet.has(uid)))
      this.staleSet = uids
    return this.staleSet
  }

  /**
   * Records members that are late for a roll call. `owing` are suspected and have not answered; `answered`
   * just did. Those of the latter that are `suspected` were partitioned away, and the others may have been.
   */
  noteLate(owing: readonly Uid[], answered: readonly Uid[], suspected: Pick<ReadonlySet<Uid>, 'has'>): void {
    const { nowMs } = this.context
    this.late = owing
    if (answered.length > 0) this.answeredMs = nowMs
    else if (this.answeredLate.size > 0 && nowMs >= this.answeredMs + this.graceMs())
      this.answeredLate.clear()
    for (const uid of answered) {
      if (suspected.has(uid)) this.recoveredMs.set(uid, nowMs)
      else this.answeredLate.add(uid)
    }
  }

  get hasLateAnswers(): boolean {
    return this.answeredLate.size > 0
  }

  mayHaveBeenAway(uid: Uid): boolean {
    return this.answeredLate.has(uid)
  }

  /** Whether a partition is healing and every observer that suspects this member was behind it. */
  mayBeCleared(uid: Uid): boolean {
    if (this.recoveredMs.size === 0) return false
    if (this.suspicions?.version !== this.context.state.rowsVersion)
      this.suspicions = new SuspicionsBySubject(this.context)
    const observers = this.suspicions.observersSuspecting(uid)
    const wasAway = (observer: Uid) => this.recoveredMs.has(observer) || this.away.includes(observer)
    return observers.length > 0 && observers.every(wasAway)
  }

  /** Whether more members have recovered than flapping explains, which means that a partition is healing. */
  isPartitionHealing(): boolean {
    return this.recoveredMs.size > this.context.settings.observersMax
  }

  /** Called after new verdicts. A member is away if it is unreachable and not confirmed alive. */
  verdictsChanged(): void {
    const { verdicts, state, nowMs } = this.context
    const isAway = (uid: Uid): boolean =>
      verdicts.status.get(uid) === 'unreachable' && !verdicts.confirmed.has(uid)
    for (const uid of this.away)
      if (!isAway(uid) && state.currentMember(uid) !== undefined) this.recoveredMs.set(uid, nowMs)
    this.away = [...verdicts.status.keys()].filter(isAway)
    for (const uid of this.away) this.recoveredMs.delete(uid)
  }

  /** Extends the grace periods by a local pause, during which no withdrawal could be received. */
  discountPause(gapMs: number): void {
    this.answeredMs = Math.min(this.context.nowMs, this.answeredMs + gapMs)
    for (const [uid, recoveredMs] of this.recoveredMs)
      this.recoveredMs.set(uid, Math.min(this.context.nowMs, recoveredMs + gapMs))
  }

  /** Skips grace periods that have ended: only `all` removes them, and a node that is down does not call it. */
  nextDeadline(): number | undefined {
    const graceMs = this.graceMs()
    let firstMs = Number.POSITIVE_INFINITY
    for (const recoveredMs of this.recoveredMs.values())
      if (recoveredMs + graceMs > this.context.nowMs) firstMs = Math.min(firstMs, recoveredMs + graceMs)
    return Number.isFinite(firstMs) ? firstMs : undefined
  }

  /**
   * Returns the grace period. In a large cluster, a withdrawal takes several hops that may each lag like this
   * node.
   */
  private graceMs(): number {
    return STALE_OBSERVER_MS + (this.context.isLarge ? this.context.worstLagMs * ROUND_TRIP_HOPS : 0)
  }
}

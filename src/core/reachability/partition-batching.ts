/**
 * Batches verdicts so that users see a partition as one `unreachable` event, although its members are marked
 * unreachable one by one.
 *
 * If several members are suspected, new verdicts are held until all other members have answered the roll
 * call, or it times out. A verdict on a member that has just recovered is held too, because stale suspicions
 * can briefly return while a partition heals.
 *
 * Leader selection, convergence and downing use the verdicts without this delay. The hold is therefore
 * limited to the start of the strategy's `stableAfterMs`.
 */

import type { Env, ToldStatus } from '../context/context.js'
import type { Uid } from '../model/address.js'
import { PACE } from '../model/pacing.js'
import type { RollCall } from './roll-call.js'
import { HOPS } from './roll-call-timeout.js'

/**
 * Processes that crash together get their verdicts within this time of each other, even without a roll call.
 */
const GATHER_MS = 10

/**
 * How long a batch waits for a member that missed the roll call but is not suspected. It may be on this side
 * without a link, and answer as soon as it is dialled.
 */
const SEARCH_MS = 250

/** A new verdict on a member that recovered within this time is held back. */
const BACK_MS = 1000

/**
 * The longest that a batch is held while `stableAfterMs` is running. Users need the rest of that time to
 * react.
 */
const HELD_IN_QUIET_MS = 1900

export class Cuts {
  private readonly env: Env
  private readonly rollCall: RollCall
  private told: ToldStatus = new Map()
  private heldSinceMs: number | undefined
  /** The number of unpublished verdicts, and when it last grew. */
  private newsCount = 0
  private newsSinceMs = 0
  /** The number of suspects, and when it last grew. */
  private suspectCount = 0
  private suspectedMs = 0
  /** When the batch is expected to be complete. */
  private gatheredMs = 0
  /** When each recently recovered member was published as reachable. */
  private readonly backMs = new Map<Uid, number>()

  /**
   * `stableSinceMs` returns when the strategy's `stableAfterMs` began, or undefined if no decision is
   * pending.
   */
  constructor(
    env: Env,
    rollCall: RollCall,
    private readonly quietSinceMs: () => number | undefined,
  ) {
    this.env = env
    this.rollCall = rollCall
  }

  /** Returns the reachability to publish now; the same map until it changes. */
  settle(): ToldStatus {
    const { status } = this.env.verdicts
    if (this.env.isLarge) this.suspects()
    if (status === this.told) return status
    const isNews = (uid: Uid): boolean =>
      status.get(uid) === 'unreachable' && this.told.get(uid) !== 'unreachable'
    const news = [...status.keys()].filter(isNews)
    if (news.length === 0) this.heldSinceMs = undefined
    else this.heldSinceMs ??= this.env.nowMs
    if (news.length > this.newsCount) this.newsSinceMs = this.env.nowMs
    this.newsCount = news.length
    this.gatheredMs = this.areAccused(news)
      ? this.lastMissedMs() + this.gatherMs()
      : this.newsSinceMs + this.searchMs()
    if (
      this.heldSinceMs === undefined ||
      this.isWhole(news, this.heldSinceMs) ||
      this.isOver(this.heldSinceMs)
    ) {
      this.heldSinceMs = undefined
      this.newsCount = 0
      if (news.length > 0) this.suspectCount = 0
      this.tell(status)
      return status
    }
    const held = new Map(status)
    for (const uid of news) {
      const before = this.told.get(uid)
      if (before === undefined) held.delete(uid)
      else held.set(uid, before)
    }
    const same =
      held.size === this.told.size && [...held].every(([uid, value]) => this.told.get(uid) === value)
    if (!same) this.tell(held)
    return this.told
  }

  nextDeadline(): number | undefined {
    const { heldSinceMs } = this
    if (heldSinceMs === undefined) return undefined
    const ends = [this.gatheredMs, heldSinceMs + SEARCH_MS].filter((at) => at > this.env.nowMs)
    return Math.min(...ends, this.overMs(heldSinceMs))
  }

  /** Returns when the held verdicts must be published, even if rule evaluation is being deferred. */
  firmDeadline(): number | undefined {
    const { heldSinceMs } = this
    if (heldSinceMs === undefined) return undefined
    const quietSinceMs = this.quietSinceMs()
    return quietSinceMs === undefined ? undefined : Math.max(heldSinceMs, quietSinceMs) + HELD_IN_QUIET_MS
  }

  /** Returns the unpublished suspects. If their number grew, restarts the wait for further ones. */
  suspects(): ReadonlyMap<Uid, number> {
    const suspects = this.rollCall.suspects()
    if (suspects.size > this.suspectCount) this.suspectedMs = this.env.nowMs
    this.suspectCount = suspects.size
    return suspects
  }

  /** Returns the earliest time at which a large cluster publishes the batch. */
  earliestMs(): number {
    return this.suspectedMs + this.gatherMs()
  }

  /**
   * Returns when the batch last grew. A large cluster counts from the last new suspect, because a first
   * suspicion arrives several hops before the verdict.
   */
  private lastMissedMs(): number {
    return this.env.isLarge ? this.suspectedMs : this.newsSinceMs
  }

  private areAccused(news: readonly Uid[]): boolean {
    if (news.length === 0) return true
    const suspects = this.rollCall.suspects()
    return news.every((uid) => suspects.has(uid))
  }

  private tell(status: ToldStatus): void {
    const { nowMs } = this.env
    for (const [uid, atMs] of this.backMs) if (nowMs >= atMs + BACK_MS) this.backMs.delete(uid)
    for (const [uid, was] of this.told)
      if (was === 'unreachable' && status.get(uid) !== 'unreachable') this.backMs.set(uid, nowMs)
    this.told = status
  }

  /**
   * Whether the batch is complete: it has stopped growing, and either there is a single suspect that several
   * observers agree on, or no member is still in doubt.
   */
  private isWhole(news: readonly Uid[], heldSinceMs: number): boolean {
    const { nowMs } = this.env
    if (nowMs < this.gatheredMs) return false
    if (news.some((uid) => nowMs < (this.backMs.get(uid) ?? Number.NEGATIVE_INFINITY) + BACK_MS)) return false
    const suspects = this.rollCall.suspects()
    const [accusers = 0, ...others] = suspects.values()
    if (accusers > 1 && others.length === 0) return true
    // The roll call may open shortly after the first verdict.
    const isAnybodyInDoubt = [...suspects.keys()].some((uid) => !this.env.verdicts.status.has(uid))
    return !this.rollCall.isOpen() && !(isAnybodyInDoubt && nowMs < heldSinceMs + SEARCH_MS)
  }

  private searchMs(): number {
    const { env } = this
    return SEARCH_MS + (env.isLarge ? env.withinPatience(env.worstLagMs * HOPS) : 0)
  }

  private gatherMs(): number {
    return GATHER_MS + this.env.living().length * PACE.gatherCutMs
  }

  /** Whether the batch has timed out. Continuous suspicions could otherwise keep a roll call open forever. */
  private isOver(heldSinceMs: number): boolean {
    return this.env.nowMs >= this.overMs(heldSinceMs)
  }

  private overMs(heldSinceMs: number): number {
    const dueMs = this.rollCall.answersDueMs(heldSinceMs) + this.searchMs()
    return Math.min(dueMs, this.firmDeadline() ?? dueMs)
  }
}

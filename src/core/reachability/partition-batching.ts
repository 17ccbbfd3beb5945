/**
 * Cuts are told whole: a rack that vanishes is one event, though its members are convicted one after the other. Where several are
 * suspected, news of unreachable members is held back until everybody who is not part of the cut has answered the roll call, or its
 * time is up. So is news of a member that has only just come back: while a cut heals, its two ends hear of each other one after the
 * other, and for a moment it may stand accused again. Leader choice, convergence and downing do not wait for that, so news waits only
 * for the first moments of a strategy's quiet time.
 */

import type { Env, ToldStatus } from '../context/context.js'
import type { Uid } from '../model/address.js'
import { PACE } from '../model/pacing.js'
import type { RollCall } from './roll-call.js'
import { HOPS } from './roll-call-timeout.js'

/** Processes that die together are convicted within so long of each other, though no roll call is open. */
const GATHER_MS = 10

/**
 * Who was given up for not having answered, and is accused by nobody, may be on this side of a cut and linked to nobody here: it is
 * dialled only now that others are given up, and answers at once.
 */
const SEARCH_MS = 250

/** Who was told reachable again so shortly ago is not news yet. */
const BACK_MS = 1000

/** While a strategy's quiet time runs nothing is held back for longer, whole or not: users must have that time as well. */
const HELD_IN_QUIET_MS = 1900

export class Cuts {
  private readonly env: Env
  private readonly rollCall: RollCall
  private told: ToldStatus = new Map()
  private heldSinceMs: number | undefined
  /** How many are news, and since when. */
  private newsCount = 0
  private newsSinceMs = 0
  /** How many are suspected, and since when. */
  private suspectCount = 0
  private suspectedMs = 0
  /** When nobody more is expected to be convicted, or to be found. */
  private gatheredMs = 0
  /** When members were last told reachable again, for as long as it matters. */
  private readonly backMs = new Map<Uid, number>()

  /** `quietSinceMs`: when the time began after which a strategy decides; undefined while none will. */
  constructor(
    env: Env,
    rollCall: RollCall,
    private readonly quietSinceMs: () => number | undefined,
  ) {
    this.env = env
    this.rollCall = rollCall
  }

  /** Whom users are told not to be reachable now; the same map until it changes. */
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

  /** When what is held back has to be told, whatever else is put off. */
  firmDeadline(): number | undefined {
    const { heldSinceMs } = this
    if (heldSinceMs === undefined) return undefined
    const quietSinceMs = this.quietSinceMs()
    return quietSinceMs === undefined ? undefined : Math.max(heldSinceMs, quietSinceMs) + HELD_IN_QUIET_MS
  }

  /** Notes when they last became more, also between two looks: the wait for yet others begins then. */
  suspects(): ReadonlyMap<Uid, number> {
    const suspects = this.rollCall.suspects()
    if (suspects.size > this.suspectCount) this.suspectedMs = this.env.nowMs
    this.suspectCount = suspects.size
    return suspects
  }

  /** Among many, nobody is told of before this. */
  earliestMs(): number {
    return this.suspectedMs + this.gatherMs()
  }

  /** Among many the first word against a member comes some hops before the one that convicts it: whoever has died with it is suspected by then. */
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

  /** Nobody more has been convicted for a moment, and nobody else is in doubt; nor the one, as it would be by one word alone. */
  private isWhole(news: readonly Uid[], heldSinceMs: number): boolean {
    const { nowMs } = this.env
    if (nowMs < this.gatheredMs) return false
    if (news.some((uid) => nowMs < (this.backMs.get(uid) ?? Number.NEGATIVE_INFINITY) + BACK_MS)) return false
    const suspects = this.rollCall.suspects()
    const [accusers = 0, ...others] = suspects.values()
    if (accusers > 1 && others.length === 0) return true
    // The call that asks for all may come a moment after the first conviction.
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

  /** Where suspicions do not end there is always a call open: what is known is told all the same. */
  private isOver(heldSinceMs: number): boolean {
    return this.env.nowMs >= this.overMs(heldSinceMs)
  }

  private overMs(heldSinceMs: number): number {
    const dueMs = this.rollCall.answersDueMs(heldSinceMs) + this.searchMs()
    return Math.min(dueMs, this.firmDeadline() ?? dueMs)
  }
}

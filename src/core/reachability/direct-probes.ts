/**
 * Members that have left a roll call unanswered, though nobody says that they are silent, may be well and linked to nobody who hears this node.
 * Behind a way that is open in one direction only that is so for all whom this node does not watch. So a few of them are called themselves, and kept
 * linked for as long as anybody is missing: else each new call would lose them again.
 */

import type { Env } from '../context/context.js'
import type { Uid } from '../model/address.js'
import type { MemberEntry } from '../model/model.js'
import type { RollCall } from './roll-call.js'

/** Whoever has not answered by then gives way to others that are missing; twice as long each time. */
const TRY_MS = 1500
const TRY_MS_MAX = 60_000

export class Seeking {
  private readonly env: Env
  private readonly rollCall: RollCall
  private readonly sought = new Map<Uid, MemberEntry>()
  private settledFor: readonly unknown[] = []
  private latest: Uid
  private waitMs = TRY_MS
  /** When others are to be tried; undefined where all that are missing are called already. */
  private othersMs: number | undefined

  constructor(env: Env, rollCall: RollCall) {
    this.env = env
    this.rollCall = rollCall
    this.latest = env.self
  }

  settle(): void {
    const { env, sought } = this
    const { status } = env.verdicts
    const unheard = this.rollCall.unheard()
    const isHeard = !this.rollCall.isAccused(env.self)
    const basis = [env.living(), status, unheard, isHeard]
    const isDue = this.othersMs !== undefined && env.nowMs >= this.othersMs
    if (!isDue && basis.every((value, i) => value === this.settledFor[i])) return
    this.settledFor = basis
    // As long as others do not hear this node, all that it knows may come through one of these.
    const isOver = status.size === 0 && isHeard
    if (isOver) this.waitMs = TRY_MS
    for (const uid of sought.keys())
      if (isOver || env.state.living(uid) === undefined || (isDue && unheard.has(uid))) sought.delete(uid)
    this.choose(unheard, isDue)
    env.calls.only(
      'rollCall',
      [...sought.values()].map(({ address }) => address),
    )
  }

  /** Differing digests lead to an exchange of all that both know, also of others. */
  linkUp(uid: Uid): void {
    if (!this.sought.has(uid)) return
    const { high, low } = this.env.state.digest
    this.env.send(uid, { type: 'digest', high, low })
  }

  nextDeadline(): number | undefined {
    return this.env.isMember ? this.othersMs : undefined
  }

  /** Those that come after the latest one in the order of uids, and first after this node: others choose others. */
  private choose(unheard: ReadonlySet<Uid>, isDue: boolean): void {
    const { env, sought } = this
    const missing = unheard.size === 0 ? [] : env.living().filter((member) => this.isMissing(member, unheard))
    const next = missing.findIndex(({ uid }) => uid > this.latest)
    for (let i = 0; i < missing.length && sought.size < env.settings.observersMax; i++) {
      const member = missing[(Math.max(next, 0) + i) % missing.length] as MemberEntry
      sought.set(member.uid, member)
      this.latest = member.uid
    }
    if (missing.every(({ uid }) => sought.has(uid))) this.othersMs = undefined
    else if (isDue || this.othersMs === undefined) {
      this.othersMs = env.nowMs + this.waitMs
      this.waitMs = Math.min(TRY_MS_MAX, 2 * this.waitMs)
    }
  }

  private isMissing({ uid, status }: MemberEntry, unheard: ReadonlySet<Uid>): boolean {
    return unheard.has(uid) && status !== 'down' && !this.rollCall.isAccused(uid)
  }
}

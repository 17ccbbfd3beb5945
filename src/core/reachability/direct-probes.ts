/**
 * Dials members whose roll call answer timed out although no observer suspects them. They may be healthy but
 * have no gossip path from this node, which is typical of a one-way partition. This avoids false positives.
 *
 * Up to `observersMax` members are dialled at a time. The links stay open while any member has a verdict or
 * this node is suspected; otherwise the next roll call would miss the same members again.
 */

import type { Env } from '../context/context.js'
import type { Uid } from '../model/address.js'
import type { MemberEntry } from '../model/model.js'
import type { RollCall } from './roll-call.js'

/** How long direct probes wait before moving on to other members. Doubles each round, up to the maximum. */
const TRY_MS = 1500
const TRY_MS_MAX = 60_000

export class Seeking {
  private readonly env: Env
  private readonly rollCall: RollCall
  private readonly sought = new Map<Uid, MemberEntry>()
  private settledFor: readonly unknown[] = []
  private latest: Uid
  private waitMs = TRY_MS
  /** When to try other members. Undefined if all candidates are already being dialled. */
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
    // While this node is suspected, these links may be its only source of gossip.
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

  /**
   * Sends a digest to a probed member. A mismatch starts a full sync, which also brings other members'
   * answers.
   */
  linkUp(uid: Uid): void {
    if (!this.sought.has(uid)) return
    const { high, low } = this.env.state.digest
    this.env.send(uid, { type: 'digest', high, low })
  }

  nextDeadline(): number | undefined {
    return this.env.isMember ? this.othersMs : undefined
  }

  /**
   * Picks targets round-robin in uid order. It starts after this node's uid, so nodes pick different targets.
   */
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

/**
 * Dials members whose roll call answer timed out although no observer suspects them. They may be healthy but
 * have no gossip path from this node, which is typical of a one-way partition. This avoids false positives.
 * A large cluster dials earlier, once only a few members without an observer on this side are in doubt.
 *
 * Up to `observersMax` members are dialled at a time. The links stay open while any member has a verdict or
 * this node is suspected; otherwise the next roll call would miss the same members again.
 */

import type { Uid } from '../../base/address.js'
import type { EffectContext } from '../context/context.js'
import type { MemberEntry } from '../model/model.js'
import type { RollCall } from './roll-call.js'
import { PROBE_ROUND_MS, PROBE_ROUND_MS_MAX } from './timing.js'

export class DirectProbes {
  private readonly context: EffectContext
  private readonly rollCall: RollCall
  private readonly targets = new Map<Uid, MemberEntry>()
  private evaluatedFor: readonly unknown[] = []
  private lastTarget: Uid
  private waitMs = PROBE_ROUND_MS
  /** When to try other members. Undefined if all candidates are already being dialled. */
  private rotateAtMs: number | undefined

  constructor(context: EffectContext, rollCall: RollCall) {
    this.context = context
    this.rollCall = rollCall
    this.lastTarget = context.self
  }

  evaluate(): void {
    const { context, targets } = this
    const { status } = context.verdicts
    const timedOut = this.rollCall.timedOut()
    const unobserved = this.rollCall.unobserved()
    const isUnsuspected = !this.rollCall.isSuspected(context.self)
    const basis = [context.currentMembers(), status, timedOut, unobserved, isUnsuspected]
    const isRotationDue = this.rotateAtMs !== undefined && context.nowMs >= this.rotateAtMs
    if (!isRotationDue && basis.every((value, i) => value === this.evaluatedFor[i])) return
    this.evaluatedFor = basis
    // While this node is suspected, these links may be its only source of gossip.
    const isAllHealthy = status.size === 0 && isUnsuspected
    if (isAllHealthy) this.waitMs = PROBE_ROUND_MS
    for (const uid of targets.keys())
      if (
        isAllHealthy ||
        context.state.currentMember(uid) === undefined ||
        (isRotationDue && timedOut.has(uid))
      )
        targets.delete(uid)
    this.choose(unobserved.size === 0 ? timedOut : unobserved, isRotationDue)
    context.dialTargets.setTargets(
      'rollCall',
      [...targets.values()].map(({ address }) => address),
    )
  }

  /**
   * Sends a digest to a probed member. A mismatch starts a full sync, which also brings other members'
   * answers.
   */
  linkUp(uid: Uid): void {
    if (!this.targets.has(uid)) return
    this.context.send(uid, this.context.digestMessage())
  }

  nextDeadline(): number | undefined {
    return this.context.isMember ? this.rotateAtMs : undefined
  }

  /**
   * Picks targets round-robin in uid order. It starts after this node's uid, so nodes pick different targets.
   */
  private choose(inDoubt: ReadonlySet<Uid>, isRotationDue: boolean): void {
    const { context, targets } = this
    const missing =
      inDoubt.size === 0 ? [] : context.currentMembers().filter((member) => this.needsProbe(member, inDoubt))
    const next = missing.findIndex(({ uid }) => uid > this.lastTarget)
    for (let i = 0; i < missing.length && targets.size < context.settings.observersMax; i++) {
      const member = missing[(Math.max(next, 0) + i) % missing.length] as MemberEntry
      targets.set(member.uid, member)
      this.lastTarget = member.uid
    }
    if (missing.every(({ uid }) => targets.has(uid))) this.rotateAtMs = undefined
    else if (isRotationDue || this.rotateAtMs === undefined) {
      this.rotateAtMs = context.nowMs + this.waitMs
      this.waitMs = Math.min(PROBE_ROUND_MS_MAX, 2 * this.waitMs)
    }
  }

  private needsProbe({ uid, status }: MemberEntry, inDoubt: ReadonlySet<Uid>): boolean {
    return inDoubt.has(uid) && status !== 'down' && !this.rollCall.isSuspected(uid)
  }
}

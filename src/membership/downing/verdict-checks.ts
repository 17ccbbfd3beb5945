/**
 * Checks a strategy's decision against its quorum rule. For safety, a side with neither a quorum nor a lease
 * loses, even if `decide` says that it wins. `decideForSide` leaves `downNothing` unchanged.
 */
import type { ReadonlyContext } from '../context/context.js'
import type { Observation, ObservedMember } from '../model/downing-strategy.js'
import type { MemberEntry } from '../model/model.js'
import { isDownable } from '../state/member-status.js'
import { type Decided, decide } from './decide.js'

export interface SideVerdict extends Decided {
  /** This side loses. Each of its nodes downs itself, and no other member. */
  readonly hasLost: boolean
}

/**
 * Whether the decision may be applied: a lease guards it, or the members heard directly or indirectly are a
 * quorum. Always true without a quorum rule.
 */
export function isAllowed({ voters }: ReadonlyContext, observation: Observation, decided: Decided): boolean {
  const here = new Set(observation.members.filter((m) => m.reachable).map((m) => m.uid))
  return (
    decided.lease !== undefined ||
    voters.hasQuorum((uid) => here.has(uid) || observation.seenBy.has(uid) || uid === observation.self)
  )
}

/**
 * Runs the strategy for this node's side. Unreachable joiners do not count, and are added to the members to
 * down.
 */
export function decideForSide(
  context: ReadonlyContext,
  observation: Observation,
  unreachableJoiners: readonly MemberEntry[],
  hasLease: boolean,
): SideVerdict {
  const joinersToDown = unreachableJoiners.map((m): ObservedMember => ({ ...m, reachable: false }))
  if (observation.members.every((m) => m.reachable)) {
    const here = new Set(observation.members.map((m) => m.uid))
    // Q4: this is the only case in which a side with all voters has no quorum.
    if (!context.voters.hasQuorum((uid) => here.has(uid))) {
      const why = 'a joining member is unreachable, and a member that has stopped may have promoted it'
      return { decision: 'downReachable', evidence: { why }, down: [], hasLost: true }
    }
    const evidence = { why: 'only joining members are unreachable, and they do not count towards the quorum' }
    return { decision: 'downUnreachable', evidence, down: joinersToDown, hasLost: false }
  }
  const { downing } = context.settings
  const decided = decide(downing, observation)
  if (decided.decision === 'downNothing') return { ...decided, hasLost: false }
  const canBeDowned = ({ uid }: ObservedMember): boolean => {
    const status = context.state.currentMember(uid)?.status
    return status !== undefined && (isDownable({ status }) || (downing.decidesByLease ?? false))
  }
  const down = [...decided.down.filter(canBeDowned), ...joinersToDown]
  // The lease, not the count, determines which side survives.
  if (hasLease || decided.lease !== undefined) return { ...decided, down, hasLost: false }
  if (!isAllowed(context, observation, decided)) {
    const here = new Set(observation.members.filter((m) => m.reachable).map((m) => m.uid))
    const { reached, counted } = context.voters.tally((uid) => here.has(uid))
    const why = `${reached} of ${counted} members are reachable, which is not a quorum`
    const isWin = decided.decision === 'downUnreachable'
    const evidence = isWin ? { ...decided.evidence, why } : decided.evidence
    return { decision: isWin ? 'downReachable' : decided.decision, evidence, down, hasLost: true }
  }
  return { ...decided, down, hasLost: decided.down.some((m) => m.uid === context.self) }
}

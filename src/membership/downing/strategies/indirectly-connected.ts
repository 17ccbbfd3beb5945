/**
 * Finds indirectly connected members: those that some members can reach and others cannot. They belong to
 * both sides of a partition, so neither side may rely on them. The criteria follow Akka's split brain
 * resolver.
 */
import type { Uid } from '../../../base/address.js'
import type {
  Observation,
  ObservedAccusation,
  ObservedMember,
  Verdict,
} from '../../model/downing-strategy.js'

export interface IndirectlyConnected {
  /** Members that are suspected and also suspect another member. */
  readonly suspectedObservers: ReadonlySet<Uid>
  /** The observer and subject of each suspicion whose subject is known to be alive. */
  readonly bothEnds: ReadonlySet<Uid>
}

export function indirectlyConnected(observation: Observation): IndirectlyConnected {
  const accusations = countedSuspicions(observation)
  const subjects = new Set(accusations.map((a) => a.subject))
  const alive = accusations.filter((a) => observation.seenBy.has(a.subject))
  return {
    suspectedObservers: new Set(accusations.map((a) => a.observer).filter((uid) => subjects.has(uid))),
    bothEnds: new Set(alive.flatMap((a) => [a.observer, a.subject])),
  }
}

export function isIndirect({ suspectedObservers, bothEnds }: IndirectlyConnected, uid: Uid): boolean {
  return suspectedObservers.has(uid) || bothEnds.has(uid)
}

/**
 * Returns `downIndirectlyConnected` if there are such members, or undefined for a clean partition. Call it in
 * a strategy before counting.
 */
export function indirectVerdict(observation: Observation): Verdict | undefined {
  const indirect = indirectlyConnected(observation)
  const names = observation.members.filter((m) => isIndirect(indirect, m.uid)).map((m) => m.nodeId)
  if (names.length === 0) return undefined
  const why = 'these members are reachable from only part of the cluster, so no side can rely on them'
  return { decision: 'downIndirectlyConnected', evidence: { indirectlyConnected: names, why } }
}

/**
 * Returns the observation without the suspicions among indirectly connected members, for a second decision.
 */
export function withoutIndirect(
  observation: Observation,
  indirect: IndirectlyConnected,
  downable: ReadonlySet<Uid>,
): Observation {
  const { suspectedObservers, bothEnds } = indirect
  const between = (set: ReadonlySet<Uid>, a: ObservedAccusation) => set.has(a.observer) && set.has(a.subject)
  const counted = countedSuspicions(observation)
  const accusations = counted.filter(
    (a) =>
      downable.has(a.observer) &&
      downable.has(a.subject) &&
      !between(suspectedObservers, a) &&
      !between(bothEnds, a),
  )
  const subjects = new Set(accusations.map((a) => a.subject))
  const suspected = new Set(counted.map((a) => a.subject))
  // An unreachable member that is not suspected has all its observers on the other side, and stays
  // unreachable.
  const isReachable = (m: ObservedMember) => !subjects.has(m.uid) && (m.reachable || suspected.has(m.uid))
  const members = observation.members.map((m) => ({ ...m, reachable: isReachable(m) }))
  return { ...observation, members, accusations }
}

/** Drops the suspicions of downed observers, which must not take a healthy member down with them. */
function countedSuspicions({ members, accusations }: Observation): readonly ObservedAccusation[] {
  const down = new Set(members.filter((m) => m.status === 'down').map((m) => m.uid))
  return accusations.filter((a) => !down.has(a.observer))
}

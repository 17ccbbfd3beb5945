/**
 * Members that are accused and alive all the same: some cannot reach them, others can. No side of a cut can count on
 * them, for they are on both. Found as Akka's split brain resolver finds them.
 */
import type { Uid } from '../../model/address.js'
import type { Observation, ObservedAccusation, ObservedMember, Verdict } from '../strategy.js'

export interface IndirectlyConnected {
  /** Accused by somebody, and accusing somebody: a loop of suspicion. */
  readonly accusedObservers: ReadonlySet<Uid>
  /** Both ends of an accusation whose subject has been heard of since. */
  readonly bothEnds: ReadonlySet<Uid>
}

export function indirectlyConnected(observation: Observation): IndirectlyConnected {
  const accusations = heardAccusations(observation)
  const subjects = new Set(accusations.map((a) => a.subject))
  const alive = accusations.filter((a) => observation.seenBy.has(a.subject))
  return {
    accusedObservers: new Set(accusations.map((a) => a.observer).filter((uid) => subjects.has(uid))),
    bothEnds: new Set(alive.flatMap((a) => [a.observer, a.subject])),
  }
}

export function isIndirect({ accusedObservers, bothEnds }: IndirectlyConnected, uid: Uid): boolean {
  return accusedObservers.has(uid) || bothEnds.has(uid)
}

/** The verdict where there are such members; undefined for a clean cut. Strategies that trust their count begin with it. */
export function indirectVerdict(observation: Observation): Verdict | undefined {
  const indirect = indirectlyConnected(observation)
  const names = observation.members.filter((m) => isIndirect(indirect, m.uid)).map((m) => m.nodeId)
  if (names.length === 0) return undefined
  const why = 'some members cannot reach them and others can: no side can count on them'
  return { decision: 'downIndirectlyConnected', evidence: { indirectlyConnected: names, why } }
}

/** What is left to be judged once the indirectly connected members are set aside. */
export function withoutIndirect(
  observation: Observation,
  indirect: IndirectlyConnected,
  downable: ReadonlySet<Uid>,
): Observation {
  const { accusedObservers, bothEnds } = indirect
  const between = (set: ReadonlySet<Uid>, a: ObservedAccusation) => set.has(a.observer) && set.has(a.subject)
  const heard = heardAccusations(observation)
  const accusations = heard.filter(
    (a) =>
      downable.has(a.observer) &&
      downable.has(a.subject) &&
      !between(accusedObservers, a) &&
      !between(bothEnds, a),
  )
  const subjects = new Set(accusations.map((a) => a.subject))
  const accused = new Set(heard.map((a) => a.subject))
  // Whom nobody accuses and who is unreachable all the same was only heard of by the other side.
  const isReachable = (m: ObservedMember) => !subjects.has(m.uid) && (m.reachable || accused.has(m.uid))
  const members = observation.members.map((m) => ({ ...m, reachable: isReachable(m) }))
  return { ...observation, members, accusations }
}

/** The word of a member that is down no longer counts: it must not take a healthy one along. */
function heardAccusations({ members, accusations }: Observation): readonly ObservedAccusation[] {
  const down = new Set(members.filter((m) => m.status === 'down').map((m) => m.uid))
  return accusations.filter((a) => !down.has(a.observer))
}

/** Evaluates one situation from the viewpoint of its `self` node. */

import { decide } from '../../membership/downing/decide.js'
import type { Observation, ObservedAccusation } from '../../membership/model/downing-strategy.js'
import type { MemberStatus } from '../../membership/model/model.js'
import { endsByQuarantine, mayDecide } from '../../membership/state/member-status.js'
import { type Answer, answerOf, nothing } from './answer.js'
import type { Moment, QuarantineNotice, Situation } from './situation.js'

export function decideMoment(moment: Moment): Answer {
  if (moment.quarantinedBy !== undefined) return decideQuarantine(moment, moment.quarantinedBy)
  const observation = observationOf(moment)
  const { self, leader = self } = moment
  if (leader !== self) return nothing(`${self} does not decide: ${leader} leads`)
  if (!mayDecide(statusOf(moment, self))) return nothing(`${self} does not decide: it is not a full member`)
  if (observation.members.every((m) => m.reachable)) return nothing('no member is unreachable')
  return answerOf(decide(moment.strategy, observation), observation)
}

/** A quarantine notice from a current member downs this node at once, without the leader. */
export function decideQuarantine(situation: Situation, { id, incarnation }: QuarantineNotice): Answer {
  const { self, members } = situation
  const by = members.find((m) => m.uid === id && m.incarnation === incarnation)
  if (by === undefined)
    return nothing(`${id} is not a member with uid ${incarnation}, so its quarantine notice is stale`)
  const down = endsByQuarantine(statusOf(situation, self), by.status) ? [self] : []
  const why = `member ${id} has quarantined ${self}`
  return { decision: 'DownSelfQuarantinedByRemote', down, evidence: { why } }
}

function statusOf({ members }: Situation, uid: string): MemberStatus | undefined {
  return members.find((m) => m.uid === uid)?.status
}

/**
 * Derives reachability as `aggregation: 'any'` would: one suspicion suffices, unless its observer is down.
 * The file's `unreachable` list applies only to members that no observer suspects.
 */
function observationOf(moment: Moment): Observation {
  const { self, accusations, seenBy, unreachable } = moment
  const down = new Set(moment.members.filter((m) => m.status === 'down').map((m) => m.uid))
  const subjectsOf = (suspicions: readonly ObservedAccusation[]) => new Set(suspicions.map((a) => a.subject))
  const suspected = subjectsOf(accusations)
  const suspectedByLive = subjectsOf(accusations.filter((a) => !down.has(a.observer)))
  const isReachable = (uid: string) => {
    if (uid === self) return true
    if (down.has(uid) || suspectedByLive.has(uid)) return false
    return suspected.has(uid) || !unreachable.includes(uid)
  }
  const members = moment.members.map((m) => ({ ...m, reachable: isReachable(m.uid) }))
  return { self, members, accusations, seenBy: new Set(seenBy) }
}

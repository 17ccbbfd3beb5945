/** The `staticQuorum` strategy. */

import type { DowningStrategy, ObservedMember, Verdict } from '../../model/downing-strategy.js'
import { counts, split, withRole } from '../../state/member-status.js'
import { indirectVerdict } from './indirectly-connected.js'
import { type DowningOptions, roleSetting, timesOf } from './options.js'

export interface StaticQuorumOptions extends DowningOptions {
  /**
   * The number of members that a side needs to survive, at least 1. The cluster must not exceed
   * `2 * quorumSize - 1` counted members.
   */
  readonly quorumSize: number
  /** Count only members with this role. The decision still applies to all members of a side. */
  readonly role?: string | undefined
}

/**
 * Keeps a side that has at least `quorumSize` members. Suits clusters of a fixed size.
 *
 * With more than `2 * quorumSize - 1` members, two sides could each have a quorum, so any partition downs all
 * members. A warning is published as soon as the cluster grows that large.
 *
 * As in Akka, indirectly connected members are downed but still counted. That can leave fewer survivors than
 * a quorum, but never two surviving sides.
 */
export function staticQuorum(options: StaticQuorumOptions): DowningStrategy {
  const { quorumSize, role } = options
  const tooMany = (members: readonly ObservedMember[]): string | undefined => {
    const count = withRole(members, role).filter(counts).length
    const most = 2 * quorumSize - 1
    return count <= most
      ? undefined
      : `${count} members count and quorumSize ${quorumSize} serves at most ${most}: any partition will down all members. Raise quorumSize or remove members`
  }
  return {
    name: 'staticQuorum',
    ...timesOf(options),
    settings: { quorumSize, ...roleSetting(role) },
    caution: tooMany,
    isEnough: (members, reached) => {
      const eligible = withRole(members, role)
      const here = eligible.filter((m) => reached.has(m.uid)).length
      return here >= quorumSize && eligible.length <= 2 * quorumSize - 1
    },
    decide: (observation) => {
      const why = tooMany(observation.members)
      if (why !== undefined) return { decision: 'downAll', evidence: { quorumSize, why } }
      return indirectVerdict(observation) ?? decideQuorum(withRole(observation.members, role), quorumSize)
    },
  }
}

function decideQuorum(eligible: readonly ObservedMember[], quorumSize: number): Verdict {
  const { here, there } = split(eligible.filter(counts))
  const decision = here.length >= quorumSize ? 'downUnreachable' : 'downReachable'
  const why = `${here.length} on this side, and a quorum is ${quorumSize}`
  return { decision, evidence: { reachable: here.length, unreachable: there.length, quorumSize, why } }
}

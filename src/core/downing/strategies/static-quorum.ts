import { counts, split, withRole } from '../../state/member-status.js'
import type { DowningStrategy, ObservedMember, Verdict } from '../strategy.js'
import { indirectVerdict } from './indirectly-connected.js'
import { type DowningOptions, roleSetting, timesOf } from './options.js'

export interface StaticQuorumOptions extends DowningOptions {
  /** Members that a side needs to survive, at least 1. The cluster may never count more than twice this less one. */
  readonly quorumSize: number
  /** Count only members with this role; whole sides are downed all the same. */
  readonly role?: string | undefined
}

/**
 * A side with `quorumSize` members survives: for clusters of a fixed size. Beyond `2 * quorumSize - 1` members two sides
 * could have a quorum each, so that any cut takes everybody down; a warning says so as soon as the cluster has grown too large.
 *
 * Indirectly connected members go down and are still counted, as in Akka. That can leave fewer than a quorum, and never two
 * sides: no other one has as many.
 */
export function staticQuorum(options: StaticQuorumOptions): DowningStrategy {
  const { quorumSize, role } = options
  const tooMany = (members: readonly ObservedMember[]): string | undefined => {
    const count = withRole(members, role).filter(counts).length
    const most = 2 * quorumSize - 1
    return count <= most
      ? undefined
      : `${count} members count and quorumSize ${quorumSize} serves at most ${most}: any cut takes everybody down`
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

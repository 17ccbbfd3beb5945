/**
 * A dry run of the built-in strategies on one observation, for comparison. `manual` and `unsafeAutoDown` run
 * only if active. No member is downed.
 *
 * `cluster.operator.whatIf()` returns the result.
 */
import { formatAddress } from '../../base/address.js'
import type { DowningStrategy, Observation } from '../model/downing-strategy.js'
import { counts } from '../state/member-status.js'
import { type Decided, decide } from './decide.js'
import { downAll } from './strategies/down-all.js'
import { keepMajority } from './strategies/keep-majority.js'
import { keepOldest } from './strategies/keep-oldest.js'
import { keepReferee } from './strategies/keep-referee.js'
import { leaseMajorityRule } from './strategies/lease-majority.js'
import { staticQuorum } from './strategies/static-quorum.js'

export interface WhatIf extends Decided {
  readonly strategy: string
  /** The configured settings for the active strategy. For the others, settings derived from the members. */
  readonly settings: NonNullable<DowningStrategy['settings']>
}

/**
 * Returns each strategy's decision, starting with the active one (`own`). The others count members of all
 * roles, and `staticQuorum` uses a majority.
 */
export function decideAll(observation: Observation, own: DowningStrategy): readonly WhatIf[] {
  const others = strategiesFor(observation).filter((strategy) => strategy.name !== own.name)
  const areAllReachable = observation.members.every((m) => m.reachable)
  return [own, ...others].map((strategy) => {
    const decided: Decided = areAllReachable
      ? { decision: 'downNothing', down: [], evidence: { why: 'no member is unreachable' } }
      : decide(strategy, observation)
    return { ...decided, strategy: strategy.name, settings: strategy.settings ?? {} }
  })
}

function strategiesFor({ members }: Observation): readonly DowningStrategy[] {
  const counted = members.filter(counts)
  const lowest = counted[0]
  return [
    staticQuorum({ quorumSize: Math.floor(counted.length / 2) + 1 }),
    keepMajority(),
    keepOldest(),
    ...(lowest === undefined ? [] : [keepReferee({ address: formatAddress(lowest.address) })]),
    leaseMajorityRule(),
    downAll(),
  ]
}

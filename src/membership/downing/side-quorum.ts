/**
 * A test for a quorum that at most one side of a partition passes, under every strategy. `voters.hasQuorum`
 * is not such a test, because it accepts any side if the strategy has no quorum rule. Death watches and the
 * down-all deadline (`unstable-side.ts`) use this one.
 */

import type { Uid } from '../../base/address.js'
import type { ReadonlyContext } from '../context/context.js'
import type { DowningStrategy } from '../model/downing-strategy.js'
import { Quorum } from '../quorum/quorum.js'
import { keepMajority } from './strategies/keep-majority.js'

/** Whether the `reached` members are a quorum of the voters. */
export function isQuorumSide({ settings, voters }: ReadonlyContext, reached: (uid: Uid) => boolean): boolean {
  const rule = countingRule(settings.downing)
  if (rule === settings.downing) return voters.hasQuorum(reached)
  const counted = voters.counted()
  return new Quorum(counted, rule, voters.counting).isMetBy(
    new Set(counted.map(({ uid }) => uid).filter(reached)),
  )
}

/** Returns the strategy if it defines a quorum by the members. For any other, a majority is the quorum. */
export function countingRule(strategy: DowningStrategy): DowningStrategy {
  if (strategy.isEnough !== undefined && strategy.decidesByLease !== true) return strategy
  const role = strategy.settings?.['role']
  return keepMajority({ role: typeof role === 'string' ? role : undefined })
}

/** Decides whether some voters are a quorum. Any two quorums of one set of voters intersect. */
import { keepMajority } from '../../../core/downing/strategies/keep-majority.js'
import type { DowningStrategy, ObservedMember } from '../../../core/downing/strategy.js'
import type { AuthorityRecord, Voter } from './record.js'

export type QuorumRule = NonNullable<DowningStrategy['isEnough']>

export const MAJORITY = keepMajority().isEnough as QuorumRule

/** The strategy's own rule, so that the side that survives downing has the quorum. Undefined: it has none. */
export function quorumRuleOf(strategy: DowningStrategy): QuorumRule | undefined {
  if (strategy.name === 'downAll') return MAJORITY
  return strategy.decidesByLease === true ? undefined : strategy.isEnough?.bind(strategy)
}

type Counted = Omit<ObservedMember, 'status' | 'reachable'>

/** True if all are present, or if the rule accepts those that are. `all` is ordered by address. */
export function isQuorumOf<T extends Counted>(
  rule: QuorumRule,
  all: readonly T[],
  isPresent: (one: T) => boolean,
): boolean {
  const present = new Set(all.filter(isPresent).map(({ uid }) => uid))
  if (present.size === all.length) return true
  if (present.size === 0) return false
  const members = all.map(({ uid, nodeId, address, roles, upNumber }): ObservedMember => {
    return { uid, nodeId, address, roles, upNumber, status: 'up', reachable: present.has(uid) }
  })
  try {
    return rule(members, present) === true
  } catch {
    // A custom rule that throws accepts nothing. The node then reports the voters that it waits for.
    return false
  }
}

/** A joint record needs a quorum of both sets (A4). */
export function isQuorum(rule: QuorumRule, record: AuthorityRecord, ids: ReadonlySet<string>): boolean {
  const isPresent = ({ id }: Voter) => ids.has(id)
  return isQuorumOf(rule, record.voters, isPresent) && isQuorumOf(rule, record.previous ?? [], isPresent)
}

/**
 * Decides whether some voters are a quorum. Safety: the strategy's rule must make any two quorums of one set
 * of voters intersect. This file does not check that. Rule numbers refer to docs/internals/rules.md.
 */

import { isStrayPromise } from '../../../base/boolean-result.js'
import { keepMajority } from '../../../membership/downing/strategies/keep-majority.js'
import type { DowningStrategy, ObservedMember } from '../../../membership/model/downing-strategy.js'
import type { AuthorityRecord, Voter } from './record.js'

export type QuorumRule = NonNullable<DowningStrategy['isEnough']>

export const MAJORITY = keepMajority().isEnough as QuorumRule

/**
 * D1. The strategy's own rule, so that the side that survives downing has the quorum. A strategy that has none, keeps
 * no side or decides by an external lease uses a majority.
 */
export function quorumRuleOf(strategy: DowningStrategy): QuorumRule {
  if (strategy.name === 'downAll' || strategy.decidesByLease === true) return MAJORITY
  return strategy.isEnough?.bind(strategy) ?? MAJORITY
}

/** For diagnostics. A record also lists the members that a quorum by role ignores. */
export function countedVoters(strategy: DowningStrategy, voters: readonly Voter[]): readonly Voter[] {
  const role = quorumRuleOf(strategy) !== MAJORITY && strategy.settings?.['role']
  const counted = voters.filter(({ roles }) => roles.some((one) => one === role))
  // If no voter has the role, a quorum needs all of them.
  return counted.length > 0 ? counted : voters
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
    const result = rule(members, present)
    return !isStrayPromise(result) && result === true
  } catch {
    // A custom rule that throws accepts nothing. The node then reports the voters that it waits for.
    return false
  }
}

/**
 * V3 applies from this number of durable voters on. With fewer, the loss of one or two would stop all work.
 */
const DURABLE_VOTERS_MIN = 3

/**
 * True if V3 applies: all durable voters together are a quorum, and every other quorum needs one of them. It
 * matters only beside volatile voters, which V1 admits under a few strategies, and which stored records have.
 * `rules` is undefined under the basic rules, which lack V3.
 */
export function hasDurableQuorums(voters: readonly Voter[], rules: number | undefined): boolean {
  return rules !== undefined && voters.filter(({ isDurable }) => isDurable).length >= DURABLE_VOTERS_MIN
}

export function isQuorumOfSet(
  rule: QuorumRule,
  voters: readonly Voter[],
  rules: number | undefined,
  ids: ReadonlySet<string>,
): boolean {
  const isPresent = ({ id }: Voter) => ids.has(id)
  if (hasDurableQuorums(voters, rules)) {
    const durable = voters.filter(({ isDurable }) => isDurable)
    if (durable.every(isPresent)) return true
    if (!durable.some(isPresent)) return false
  }
  return isQuorumOf(rule, voters, isPresent)
}

/** A joint record needs a quorum of both sets, each under its own rules (A4). */
export function isQuorum(rule: QuorumRule, record: AuthorityRecord, ids: ReadonlySet<string>): boolean {
  const { voters, rules, previous = [], previousRules } = record
  return isQuorumOfSet(rule, voters, rules, ids) && isQuorumOfSet(rule, previous, previousRules, ids)
}

/**
 * Quorums as docs/internals/rules.md defines them. Written apart from the production code, which it checks.
 */
import { compareAddress, sameAddress } from '../../../../base/address.js'
import type { AuthorityRecord, Voter } from '../../../../services/authority/protocol/record.js'
import type { Plan } from '../../plan/plan.js'
import { quorumOf, REFEREE } from '../partition-survivors.js'

/** A joint record, which lists the old and the new voters, needs a quorum of both sets. */
export function hasQuorum(
  plan: Plan,
  { voters, rules, previous = [], previousRules }: AuthorityRecord,
  isPresent: (voter: Voter) => boolean,
): boolean {
  const isMet = (all: readonly Voter[], usesDurableQuorums: boolean) => {
    const durable = all.filter(({ isDurable }) => isDurable)
    const isAccepted = isAcceptedByStrategy(plan, all, all.filter(isPresent))
    // V3: with three or more durable voters, a quorum is all of them, or an accepted set with one of them. A
    // record without `rules` follows the basic rules, which lack V3.
    if (!usesDurableQuorums || durable.length < 3) return isAccepted
    return durable.every(isPresent) || (isAccepted && durable.some(isPresent))
  }
  return isMet(voters, rules !== undefined) && isMet(previous, previousRules !== undefined)
}

function isAcceptedByStrategy(plan: Plan, all: readonly Voter[], present: readonly Voter[]): boolean {
  const missing = all.length - present.length
  if (missing === 0) return true
  const hasFirst = (order: (a: Voter, b: Voter) => number) =>
    present.includes(all.toSorted(order)[0] as Voter)
  switch (plan.settings.strategy) {
    case 'staticQuorum':
      return present.length >= quorumOf(plan.nodes) && all.length < 2 * quorumOf(plan.nodes)
    case 'keepReferee':
      return present.some(({ address }) => sameAddress(address, REFEREE))
    case 'keepOldest':
      // The oldest voter's side wins, unless the oldest is alone against two or more.
      return hasFirst((a, b) => a.upNumber - b.upNumber)
        ? present.length > 1 || missing === 1
        : missing === 1 && present.length > 1
    default:
      return (
        present.length > missing ||
        (present.length === missing && hasFirst((a, b) => compareAddress(a.address, b.address)))
      )
  }
}

/** Orders the records of one history. */
export function oldestFirst(a: AuthorityRecord, b: AuthorityRecord): number {
  return a.term - b.term || a.version - b.version
}

export function recordText({ term, version, voters, previous }: AuthorityRecord): string {
  const list = (some: readonly Voter[]) =>
    `[${some.map(({ nodeId, uid }) => `${nodeId}/${uid.slice(-4)}`).join(' ')}]`
  return `record ${term}.${version} ${previous === undefined ? '' : `${list(previous)} -> `}${list(voters)}`
}

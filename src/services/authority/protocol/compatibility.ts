/**
 * What release 0.3.0 may see of a record. It takes the voters for the holders, and knows only the strategy's
 * quorums. It gets a record only if that reading is right.
 */
import { hasDurableQuorums } from './quorum.js'
import type { AuthorityRecord, Voter } from './record.js'

const compatibilityCache = new WeakMap<AuthorityRecord, boolean>()

/** True if `basicPart` has the same quorums and holders. To lose revocations and copies is always safe. */
export function isBackwardCompatible(record: AuthorityRecord): boolean {
  const verdict = compatibilityCache.get(record) ?? checkCompatibility(record)
  compatibilityCache.set(record, verdict)
  return verdict
}

function checkCompatibility({
  voters,
  rules,
  previous = [],
  previousRules,
  holders,
}: AuthorityRecord): boolean {
  if (holders === undefined) return true
  const hasOtherQuorums = (set: readonly Voter[], setRules: number | undefined) =>
    hasDurableQuorums(set, setRules) && set.some(({ isDurable }) => !isDurable)
  if (hasOtherQuorums(voters, rules) || hasOtherQuorums(previous, previousRules)) return false
  // A member that votes and holds has one entry, which both lists share.
  const voting = new Set(voters)
  return holders.length === voters.length && holders.every((holder) => voting.has(holder))
}

/** The fields that release 0.3.0 knows. */
export function basicPart(record: AuthorityRecord): AuthorityRecord {
  const { history, term, version, leaseMs, voters, previous } = record
  return { history, term, version, leaseMs, voters, previous }
}

/**
 * Stands in for a record that release 0.3.0 would misread. It is older than every real record, and no node
 * has the id of its voter. So that release neither continues the history from it, nor assumes a first start.
 */
export function placeholderFor({ history, leaseMs, voters }: AuthorityRecord): AuthorityRecord {
  const absent = { id: '', nodeId: 'a node of release 0.4.0 or later', isDurable: true }
  return {
    history,
    term: 0,
    version: 0,
    leaseMs,
    voters: voters.slice(0, 1).map((one) => ({ ...one, ...absent })),
  }
}

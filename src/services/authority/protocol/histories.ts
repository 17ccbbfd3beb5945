/**
 * When a history may start (A7), and which of two histories continues (A8). A history is one unbroken
 * sequence of records. A second one can grant leases beside the first, so a `Candidate` starts one only for a
 * reason from `reasonToStart`. Rule numbers refer to docs/internals/rules.md.
 */
import { sameAddress } from '../../../base/address.js'
import type { Context } from './context.js'
import type { FormerDisk } from './messages.js'
import { type AnsweredPeer, idsOf } from './peers.js'
import { isQuorum } from './quorum.js'
import {
  type AuthorityRecord,
  allVoters,
  type HistoryReason,
  leaseLimitMs,
  nextVoterId,
  type Voter,
} from './record.js'
import { expiryMs } from './timing.js'

/** The histories that an operator has overridden, or that were discarded in a downgrade. */
export function endedHistories(
  records: readonly AuthorityRecord[],
  peers: readonly AnsweredPeer[],
): ReadonlySet<string> {
  const discarded = peers.flatMap(({ status }) => status.discarded)
  return new Set([...records.flatMap(({ history }) => history.replaces), ...discarded])
}

/**
 * The record of the history that continues (A8). `records` has one record per history. A history is durable
 * if its durable voters are a quorum. The order is: durable, else with a quorum present; then more voters;
 * then older.
 */
export function winnerOf(
  { settings: { rule } }: Context,
  records: readonly AuthorityRecord[],
  peers: readonly AnsweredPeer[],
): AuthorityRecord | undefined {
  const [overridden, ended] = [endedHistories(records, []), endedHistories(records, peers)]
  const hasQuorum = (record: AuthorityRecord) => isQuorum(rule, record, idsOf(peers))
  // A voter that discards a record takes a new id. If the rest are still a quorum, the history continues.
  const isAlive = (record: AuthorityRecord) =>
    !ended.has(record.history.id) || (!overridden.has(record.history.id) && hasQuorum(record))
  const rankOf = (record: AuthorityRecord): number => {
    const durable = new Set(allVoters(record).flatMap(({ id, isDurable }) => (isDurable ? id : [])))
    return isQuorum(rule, record, durable) ? 2 : Number(hasQuorum(record))
  }
  const bestFirst = (a: AuthorityRecord, b: AuthorityRecord): number =>
    rankOf(b) - rankOf(a) ||
    b.voters.length - a.voters.length ||
    a.history.term - b.history.term ||
    (a.history.id < b.history.id ? -1 : 1)
  return records.filter(isAlive).sort(bestFirst)[0]
}

export function missingVoters(record: AuthorityRecord, present: ReadonlySet<string>): readonly Voter[] {
  const missing = allVoters(record).filter(({ id }) => !present.has(id))
  return [...new Map(missing.map((voter) => [voter.id, voter])).values()]
}

/**
 * A7. Returns why a new history may start, or undefined. All members have answered, but have lacked a quorum
 * of `record` for `waitedMs`. Without a `record`, no member has one.
 */
export function reasonToStart(
  context: Context,
  record: AuthorityRecord | undefined,
  peers: readonly AnsweredPeer[],
  waitedMs: number,
): HistoryReason | undefined {
  const { formation } = context.settings
  if (record === undefined) {
    const { isAllowed, listensForMs = 0 } = formation.firstStart()
    if (listensForMs > 0) return undefined
    if (isAllowed && missingDisks(peers).length === 0 && hasMemory(context, peers)) return 'firstStart'
  }
  if (peers.some(({ status }) => status.force === 'operator')) return 'override'
  if (record === undefined) return undefined

  const missing = missingVoters(record, idsOf(peers))
  // Liveness: the coordinator failed while it started this history, before the others took their new ids.
  const nextIds = new Set(peers.map(({ status }) => nextVoterId(status.id)))
  const isFirst = record.term === record.history.term && record.version === 0
  if (isFirst && record.history.reason !== 'firstStart' && missing.every(({ id }) => nextIds.has(id)))
    return record.history.reason

  // Safety: silence never counts, because a silent voter may be working behind a partition.
  const isGone = ({ nodeId, address }: Voter): boolean => {
    const { refusedForMs, isUndiscovered } = formation.absenceOf(address)
    const isReplaced = peers.some(
      ({ member }) => member.nodeId === nodeId || sameAddress(member.address, address),
    )
    return isReplaced || isUndiscovered || refusedForMs !== undefined
  }
  // Safety (D6): a durable voter can return with newer state, so only the user may give it up.
  const areLost = missing.every((voter) => !voter.isDurable && isGone(voter))
  // Safety: the lost voters may have raised the lease time in a later record (R7).
  const leaseMs = Math.max(leaseLimitMs(record), context.limitMs)
  return areLost && waitedMs >= expiryMs(leaseMs) && hasMemory(context, peers) ? 'lostVoters' : undefined
}

/**
 * D4. A seed that forgets a history could start a second one behind a partition. So one seed among the members
 * must have a memory. If no member is a seed, as with discovery, any member counts.
 */
export function hasMemory({ settings }: Context, peers: readonly AnsweredPeer[]): boolean {
  const seeds = peers.filter(({ member }) => settings.formation.isSeed(member.address))
  return (seeds.length > 0 ? seeds : peers).some(({ status }) => status.lacksMemory !== true)
}

/** U1 and U2: the former members whose disks some member waits for, and that have not answered under any nodeId. */
export function missingDisks(peers: readonly AnsweredPeer[]): readonly FormerDisk[] {
  const present = new Set(
    peers.flatMap(({ member, status }) => [
      member.nodeId,
      ...(status.formerNodeIds ?? []),
      ...(status.givenUp ?? []),
    ]),
  )
  const missing = peers
    .flatMap(({ status }) => status.awaits ?? [])
    .filter(({ nodeId }) => !present.has(nodeId))
  return [...new Map(missing.map((disk) => [disk.nodeId, disk])).values()]
}

/** Which of two entries on one member stands. */
import { MEMBER_STATUSES, type MemberEntry, type MemberStatus } from '../model/model.js'

const STATUS_RANK: ReadonlyMap<MemberStatus, number> = new Map(
  MEMBER_STATUSES.map((status, rank) => [status, rank]),
)

export function statusRank(status: MemberStatus): number {
  return STATUS_RANK.get(status) as number
}

/**
 * Positive when `a` wins over `b`: higher status; of removals the one by `down`; then the lower upNumber (0 is none), then
 * the lower stamp. A total order over entries of one uid, so the maximum is a semilattice join.
 */
export function compareMemberEntries(a: MemberEntry, b: MemberEntry): number {
  const rank = statusRank(a.status) - statusRank(b.status)
  if (rank !== 0) return rank
  if (a.cause !== b.cause)
    return a.cause === 'downed' ? 1 : b.cause === 'downed' ? -1 : a.cause === 'left' ? 1 : -1
  if (a.upNumber !== b.upNumber) return upOrder(b) - upOrder(a)
  if (a.origin !== b.origin) return a.origin < b.origin ? 1 : -1
  return b.seq - a.seq
}

function upOrder(entry: MemberEntry): number {
  return entry.upNumber === 0 ? Number.MAX_SAFE_INTEGER : entry.upNumber
}

/**
 * One has marked as down whom it took for a newcomer, and another has brought it up: the mark wins, and with it a number that says that it
 * never was up. It counts all the same.
 */
export function hidesThatItWasUp(a: MemberEntry, b: MemberEntry): boolean {
  return (a.status === 'down' || b.status === 'down') && a.upNumber > 0 !== b.upNumber > 0
}

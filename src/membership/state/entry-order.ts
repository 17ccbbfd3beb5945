/** Conflict resolution between two entries for the same member. */
import { MEMBER_STATUSES, type MemberEntry, type MemberStatus } from '../model/model.js'
import { isSilentLeaver } from './member-status.js'

const STATUS_RANK: ReadonlyMap<MemberStatus, number> = new Map(
  MEMBER_STATUSES.map((status, rank) => [status, rank]),
)

export function statusRank(status: MemberStatus): number {
  return STATUS_RANK.get(status) as number
}

/**
 * Returns a positive number if `a` wins over `b`. The criteria, in order: higher status; removal by downing
 * over a graceful one; any other mark over that of a silent leaver; lower `upNumber` (0 ranks last); lower
 * stamp. This is a total order on the entries of one uid, so taking the maximum is a semilattice join.
 */
export function compareMemberEntries(a: MemberEntry, b: MemberEntry): number {
  const rank = statusRank(a.status) - statusRank(b.status)
  if (rank !== 0) return rank
  if (a.cause !== b.cause)
    return a.cause === 'downed' ? 1 : b.cause === 'downed' ? -1 : a.cause === 'left' ? 1 : -1
  if (isSilentLeaver(a) !== isSilentLeaver(b)) return isSilentLeaver(a) ? -1 : 1
  if (a.upNumber !== b.upNumber) return upOrder(b) - upOrder(a)
  if (a.origin !== b.origin) return a.origin < b.origin ? 1 : -1
  return b.seq - a.seq
}

function upOrder(entry: MemberEntry): number {
  return entry.upNumber === 0 ? Number.MAX_SAFE_INTEGER : entry.upNumber
}

/**
 * Detects that one node downed a joiner while another promoted it. The `down` entry wins the merge, and its
 * `upNumber` of 0 hides the promotion. For safety, the member must still count as a voter.
 */
export function hidesPromotion(a: MemberEntry, b: MemberEntry): boolean {
  return (a.status === 'down' || b.status === 'down') && a.upNumber > 0 !== b.upNumber > 0
}

/**
 * Detects that a joiner began to leave while a leader promoted it. The `winner` of the merge then lacks the
 * `upNumber`, and with it the vote. Returns the entry that has both, which outranks the two in every release.
 * Committing the member would not do, because it could then count for a side that alone knows of its promotion.
 */
export function withPromotion(winner: MemberEntry, loser: MemberEntry): MemberEntry | undefined {
  const isLeaver = winner.status === 'leaving' || winner.status === 'exiting'
  return isLeaver && winner.upNumber === 0 && loser.upNumber > 0
    ? { ...winner, upNumber: loser.upNumber }
    : undefined
}

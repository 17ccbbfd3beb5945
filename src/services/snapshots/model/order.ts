/** Pure rules for the order of claims and snapshots, for conflicts and for retention. */
import { SNAPSHOT_LIMITS } from '../limits.js'
import type { ClaimMeta, HistoryPosition, SnapshotMeta, SnapshotPosition, UnitRecord } from './backend.js'

type Claimed = Pick<ClaimMeta, 'fence' | 'owner'>

/** Positive if `a` is the later claim. */
export function compareClaims(a: Claimed, b: Claimed): number {
  if (a.fence !== b.fence) return a.fence - b.fence
  if (a.owner.uid === b.owner.uid) return 0
  return a.owner.uid > b.owner.uid ? 1 : -1
}

/** A comparator for sorting. */
export function newestFirst(a: SnapshotPosition, b: SnapshotPosition): number {
  return compareClaims(b, a) || b.version - a.version
}

/** Returns `standing` if it fences `claim`. */
export function forbids(standing: ClaimMeta | undefined, claim: ClaimMeta): ClaimMeta | undefined {
  return standing !== undefined && compareClaims(standing, claim) > 0 ? standing : undefined
}

/** Merges the records of several replicas, and omits discarded snapshots unless they are `spared`. */
export function mergeRecords(
  records: readonly UnitRecord[],
  spared: readonly SnapshotPosition[] = [],
): UnitRecord {
  const claims = records.flatMap(({ claim }) => claim ?? [])
  const marks = records.flatMap(({ snapshots }) => snapshots)
  const discarded = lastDiscarded([...claims, ...marks])
  const [claim] = claims.sort((a, b) => compareClaims(b, a))
  const snapshots = new Map<string, SnapshotMeta>()
  for (const mark of marks) {
    if (isDiscarded(mark, discarded) && !spared.includes(mark)) continue
    const key = `${mark.fence} ${mark.owner.uid} ${mark.version}`
    // Members of 0.1.0 report the same snapshot without its origins.
    if (snapshots.get(key)?.origins === undefined) snapshots.set(key, mark)
  }
  return { claim: claim && { ...claim, discarded }, snapshots: [...snapshots.values()].sort(newestFirst) }
}

export function lastDiscarded(claims: readonly (ClaimMeta | undefined)[]): HistoryPosition | undefined {
  return claims.flatMap((claim) => claim?.discarded ?? []).sort(newestFirst)[0]
}

export function isDiscarded(mark: SnapshotPosition, last: SnapshotPosition | undefined): boolean {
  return last !== undefined && newestFirst(mark, last) >= 0
}

/**
 * Returns the last snapshot of each owner that saved concurrently with the winner, which is first in the
 * list. The conflict ends when the next owner saves, because its claim covers all these versions.
 */
export function conflictsOf(snapshots: readonly SnapshotMeta[]): readonly SnapshotMeta[] {
  const [newest, ...others] = snapshots
  if (newest === undefined) return []
  const lost = new Map<string, SnapshotMeta>()
  for (const mark of others) {
    const lineage = `${mark.fence} ${mark.owner.uid}`
    const order = compareClaims(mark, newest)
    // A later claim ranks behind the winner only if it comes from another cluster.
    const isBeside = order > 0 || (order < 0 && mark.version > newest.from)
    if (isBeside && !lost.has(lineage)) lost.set(lineage, mark)
  }
  return [...lost.values()]
}

/** The snapshots that the retention rules allow to be deleted. */
export function obsoleteSnapshots(snapshots: readonly SnapshotMeta[]): readonly SnapshotMeta[] {
  const { newestKept, formerOwnersKept } = SNAPSHOT_LIMITS
  const owners = new Set<string>()
  return [...snapshots].sort(newestFirst).filter((mark, i) => {
    const owner = `${mark.fence} ${mark.owner.uid}`
    const isLastOfOwner = !owners.has(owner)
    owners.add(owner)
    return i >= newestKept && !(isLastOfOwner && owners.size <= 1 + formerOwnersKept)
  })
}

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

/** The newest of `positions`, if it is later than `newest`. */
export function latestAfter(
  newest: SnapshotPosition | undefined,
  positions: readonly (SnapshotPosition | undefined)[],
): SnapshotPosition | undefined {
  const [latest] = positions.filter((one) => one !== undefined).sort(newestFirst)
  return latest && (newest === undefined || newestFirst(latest, newest) < 0) ? latest : undefined
}

/** Returns `storedClaim` if it fences `claim`. */
export function forbids(storedClaim: ClaimMeta | undefined, claim: ClaimMeta): ClaimMeta | undefined {
  return storedClaim !== undefined && compareClaims(storedClaim, claim) > 0 ? storedClaim : undefined
}

/** Merges the records of several replicas, and omits discarded snapshots unless they are `spared`. */
export function mergeRecords(
  records: readonly UnitRecord[],
  spared: readonly SnapshotPosition[] = [],
): UnitRecord {
  const claims = records.flatMap(({ claim }) => claim ?? [])
  const metas = records.flatMap(({ snapshots }) => snapshots)
  const discarded = lastDiscarded([...claims, ...metas])
  const [claim] = claims.sort((a, b) => compareClaims(b, a))
  const snapshots = new Map<string, SnapshotMeta>()
  for (const meta of metas) {
    if (isDiscarded(meta, discarded) && !spared.includes(meta)) continue
    const key = `${meta.fence} ${meta.owner.uid} ${meta.version}`
    // A stored copy of the same snapshot may lack its origins.
    if (snapshots.get(key)?.origins === undefined) snapshots.set(key, meta)
  }
  return { claim: claim && { ...claim, discarded }, snapshots: [...snapshots.values()].sort(newestFirst) }
}

export function lastDiscarded(claims: readonly (ClaimMeta | undefined)[]): HistoryPosition | undefined {
  return claims.flatMap((claim) => claim?.discarded ?? []).sort(newestFirst)[0]
}

export function isDiscarded(meta: SnapshotPosition, tombstone: SnapshotPosition | undefined): boolean {
  return tombstone !== undefined && newestFirst(meta, tombstone) >= 0
}

/**
 * Returns the last snapshot of each owner that saved concurrently with the winner, which is first in the
 * list. The conflict ends when the next owner saves, because its claim covers all these versions.
 */
export function conflictsOf(snapshots: readonly SnapshotMeta[]): readonly SnapshotMeta[] {
  const [newest, ...others] = snapshots
  if (newest === undefined) return []
  const lost = new Map<string, SnapshotMeta>()
  for (const meta of others) {
    const claimKey = `${meta.fence} ${meta.owner.uid}`
    const order = compareClaims(meta, newest)
    // A later claim ranks behind the winner only if it comes from another cluster.
    const isConcurrent = order > 0 || (order < 0 && meta.version > newest.from)
    if (isConcurrent && !lost.has(claimKey)) lost.set(claimKey, meta)
  }
  return [...lost.values()]
}

/** The snapshots that the retention rules allow to be deleted. */
export function obsoleteSnapshots(snapshots: readonly SnapshotMeta[]): readonly SnapshotMeta[] {
  const { newestKept, formerOwnersKept } = SNAPSHOT_LIMITS
  const owners = new Set<string>()
  return [...snapshots].sort(newestFirst).filter((meta, i) => {
    const owner = `${meta.fence} ${meta.owner.uid}`
    const isLastOfOwner = !owners.has(owner)
    owners.add(owner)
    return i >= newestKept && !(isLastOfOwner && owners.size <= 1 + formerOwnersKept)
  })
}

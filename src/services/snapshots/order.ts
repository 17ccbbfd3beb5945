/** Which claim and which snapshot is the later one, which ones were written side by side, and what is kept. Pure. */
import { SNAPSHOT_LIMITS } from './limits.js'
import type { ClaimMark, SnapshotMark, SnapshotPlace, UnitRecord } from './shelf.js'

type Claimed = Pick<ClaimMark, 'fence' | 'owner'>

/** Above 0 when `a` is the later one. */
export function compareClaims(a: Claimed, b: Claimed): number {
  if (a.fence !== b.fence) return a.fence - b.fence
  if (a.owner.uid === b.owner.uid) return 0
  return a.owner.uid > b.owner.uid ? 1 : -1
}

/** For sorting: the newest first. */
export function newestFirst(a: SnapshotPlace, b: SnapshotPlace): number {
  return compareClaims(b, a) || b.version - a.version
}

/** The later claim, if `claim` may no longer write. */
export function forbids(standing: ClaimMark | undefined, claim: ClaimMark): ClaimMark | undefined {
  return standing !== undefined && compareClaims(standing, claim) > 0 ? standing : undefined
}

/** Of all that several places know, without what was discarded. */
export function mergeRecords(records: readonly UnitRecord[]): UnitRecord {
  const claims = records.flatMap(({ claim }) => claim ?? [])
  const marks = records.flatMap(({ snapshots }) => snapshots)
  const discarded = lastDiscarded([...claims, ...marks])
  const [claim] = claims.sort((a, b) => compareClaims(b, a))
  const snapshots = new Map<string, SnapshotMark>()
  for (const mark of marks) {
    const key = `${mark.fence} ${mark.owner.uid} ${mark.version}`
    // A member of the first release tells of the same one without its origins.
    if (!isDiscarded(mark, discarded) && snapshots.get(key)?.origins === undefined) snapshots.set(key, mark)
  }
  return { claim: claim && { ...claim, discarded }, snapshots: [...snapshots.values()].sort(newestFirst) }
}

export function lastDiscarded(claims: readonly (ClaimMark | undefined)[]): SnapshotPlace | undefined {
  return claims.flatMap((claim) => claim?.discarded ?? []).sort(newestFirst)[0]
}

export function isDiscarded(mark: SnapshotPlace, last: SnapshotPlace | undefined): boolean {
  return last !== undefined && newestFirst(mark, last) >= 0
}

/**
 * The last snapshot of each earlier owner who went on writing after the newest one's claim. The newest stands: its owner was the one that the
 * cluster had agreed on last. A conflict is over with the next snapshot, whose claim was made above all of them.
 */
export function conflictsOf(snapshots: readonly SnapshotMark[]): readonly SnapshotMark[] {
  const [newest, ...others] = snapshots
  if (newest === undefined) return []
  const lost = new Map<string, SnapshotMark>()
  for (const mark of others) {
    const lineage = `${mark.fence} ${mark.owner.uid}`
    const order = compareClaims(mark, newest)
    // One with a later claim stands behind it only where it is of another cluster.
    const isBeside = order > 0 || (order < 0 && mark.version > newest.from)
    if (isBeside && !lost.has(lineage)) lost.set(lineage, mark)
  }
  return [...lost.values()]
}

/** What need not be kept any more. */
export function superfluous(snapshots: readonly SnapshotMark[]): readonly SnapshotMark[] {
  const { newestKept, formerOwnersKept } = SNAPSHOT_LIMITS
  const owners = new Set<string>()
  return [...snapshots].sort(newestFirst).filter((mark, i) => {
    const owner = `${mark.fence} ${mark.owner.uid}`
    const isLastOfOwner = !owners.has(owner)
    owners.add(owner)
    return i >= newestKept && !(isLastOfOwner && owners.size <= 1 + formerOwnersKept)
  })
}

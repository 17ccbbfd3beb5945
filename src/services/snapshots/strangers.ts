/**
 * Fences rise from one cluster to the next by the clocks alone, and those may be wrong. So what members of the running cluster have written goes before
 * what comes from another one, on a disk that returns.
 */
import type { Affiliation } from '../../cluster/service-runtime.js'
import type { Uid } from '../../core/model/address.js'
import { SNAPSHOT_LIMITS } from './limits.js'
import { newestFirst } from './order.js'
import type { Origin, SnapshotMark, SnapshotPlace, UnitRecord } from './shelf.js'

export type AffiliationOf = (uid: Uid) => Affiliation

/** Owners of these snapshots that were never in this cluster. */
export function strangersIn(record: UnitRecord | undefined, affiliationOf: AffiliationOf): readonly Uid[] {
  const owners = new Set(record?.snapshots.map(({ owner }) => owner.uid))
  return [...owners].filter((uid) => affiliationOf(uid) === 'stranger')
}

/** What one member has, and whom of its owners it takes for strangers. */
export interface Finding {
  readonly record: UnitRecord
  readonly strangers: unknown
}

/** A stranger is one to all that have its snapshots: whoever asks may have yet to hear of a newcomer. */
export function ownFirst(
  snapshots: readonly SnapshotMark[],
  findings: readonly Finding[],
  affiliationOf: AffiliationOf,
): readonly SnapshotMark[] {
  const own = snapshots.findIndex(({ owner }) => affiliationOf(owner.uid) === 'member')
  if (own <= 0) return snapshots
  const isStranger = ({ owner: { uid } }: SnapshotMark): boolean =>
    affiliationOf(uid) === 'stranger' &&
    findings.every(
      ({ record, strangers }) =>
        !record.snapshots.some(({ owner }) => owner.uid === uid) ||
        (Array.isArray(strangers) && strangers.includes(uid)),
    )
  const ahead = snapshots.slice(0, own).filter(isStranger)
  const last = snapshots[own] as SnapshotMark
  const without = ahead.filter((mark) => contains(mark, last, affiliationOf) === false)
  // What a history lacks, the one that it has gone on from lacks as well.
  const lacksToo = (mark: SnapshotMark) => without.some((later) => descendsFrom(later, mark))
  const hasLast = (mark: SnapshotMark) =>
    contains(mark, last, affiliationOf) ?? (lacksToo(mark) ? false : undefined)
  // One that does not tell its origin may be of a later owner of this one.
  const seemsTaken = ahead.some((mark) => hasLast(mark) !== false && seemsToGoOn(mark, last, findings))
  const passed = ahead.filter((mark) => !(hasLast(mark) ?? (seemsTaken && mark.from >= last.version)))
  return [...snapshots.filter((mark) => !passed.includes(mark)), ...passed]
}

/** Its owner was in another cluster, and found less than this one had kept. */
export function beganWithout(mark: SnapshotMark, kept: SnapshotPlace, affiliationOf: AffiliationOf): boolean {
  if (affiliationOf(mark.owner.uid) !== 'stranger') return false
  return !(contains(mark, kept, affiliationOf) ?? mark.from >= kept.version)
}

/** For the snapshots of whoever goes on from `mark`: versions alone tell nothing once the unit has changed owners in the other cluster. */
export function originsAfter(
  mark: SnapshotMark,
  affiliationOf: AffiliationOf,
): readonly Origin[] | undefined {
  const { fence, owner, version, origins } = mark
  if (affiliationOf(owner.uid) === 'member') return origins
  return [{ fence, uid: owner.uid, version }, ...(origins ?? [])].slice(0, SNAPSHOT_LIMITS.originsMax)
}

/** Whether a stranger's history has left this cluster with `own`, or later. Undefined where it does not say. */
function contains(mark: SnapshotMark, own: SnapshotPlace, affiliationOf: AffiliationOf): boolean | undefined {
  const { origins = [] } = mark
  const origin = origins.find(({ uid }) => affiliationOf(uid) !== 'stranger')
  // A full list may have lost the one that matters.
  const namesAll = origins.length > 0 && origins.length < SNAPSHOT_LIMITS.originsMax
  if (origin === undefined) return namesAll ? false : undefined
  if (affiliationOf(origin.uid) === 'forgotten') return undefined
  return newestFirst({ ...origin, owner: { nodeId: '', uid: origin.uid } }, own) <= 0
}

/** An origin names only the last owner in its cluster: those before it have lower fences and versions. */
function descendsFrom({ origins = [] }: SnapshotMark, { fence, owner, version }: SnapshotMark): boolean {
  return origins.some((origin) =>
    origin.fence === fence ? origin.uid === owner.uid : origin.fence > fence && origin.version > version,
  )
}

/** By the versions, the other cluster has taken the state from this one, which has kept nothing since. */
function seemsToGoOn(mark: SnapshotMark, own: SnapshotMark, findings: readonly Finding[]): boolean {
  const hasBoth = ({ record }: Finding): boolean =>
    [mark, own].every((wanted) => record.snapshots.some((one) => newestFirst(one, wanted) === 0))
  return mark.from === own.version || (mark.from > own.version && findings.some(hasBoth))
}

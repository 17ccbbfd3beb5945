/**
 * Fences rise from one cluster to the next by the clocks alone, and those may be wrong. So what members of the running cluster have written goes before
 * what comes from another one, on a disk that returns.
 */
import type { Affiliation } from '../../cluster/service-runtime.js'
import type { Uid } from '../../core/address.js'
import { newestFirst } from './order.js'
import type { SnapshotMark, SnapshotPlace, UnitRecord } from './shelf.js'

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
  const passed = snapshots.slice(0, own).filter(isStranger)
  if (passed.some((mark) => goesOnFrom(mark, snapshots[own] as SnapshotMark, findings))) return snapshots
  return [...snapshots.filter((mark) => !passed.includes(mark)), ...passed]
}

/** Its owner was in another cluster, and found less than this one had kept. */
export function beganWithout(mark: SnapshotMark, kept: SnapshotPlace, affiliationOf: AffiliationOf): boolean {
  return mark.from < kept.version && affiliationOf(mark.owner.uid) === 'stranger'
}

/** The other cluster has taken the state from this one, which has kept nothing since. */
function goesOnFrom(mark: SnapshotMark, own: SnapshotMark, findings: readonly Finding[]): boolean {
  const hasBoth = ({ record }: Finding): boolean =>
    [mark, own].every((wanted) => record.snapshots.some((one) => newestFirst(one, wanted) === 0))
  return mark.from === own.version || (mark.from > own.version && findings.some(hasBoth))
}

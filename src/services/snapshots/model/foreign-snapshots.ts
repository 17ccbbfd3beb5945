/**
 * Ranks snapshots that a returning disk brings from another cluster. Between clusters, fencing tokens depend
 * on wall clocks, which may be wrong. So this cluster's snapshot wins, unless the foreign one descends from
 * it.
 */
import type { Affiliation } from '../../../cluster/service-runtime.js'
import type { Uid } from '../../../core/model/address.js'
import { SNAPSHOT_LIMITS } from '../limits.js'
import type { Origin, SnapshotMeta, SnapshotPosition, UnitRecord } from './backend.js'
import { newestFirst } from './order.js'

export type AffiliationOf = (uid: Uid) => Affiliation

/** The owners of these snapshots that were never members of this cluster. */
export function foreignOwnersIn(
  record: UnitRecord | undefined,
  affiliationOf: AffiliationOf,
): readonly Uid[] {
  const owners = new Set(record?.snapshots.map(({ owner }) => owner.uid))
  return [...owners].filter((uid) => affiliationOf(uid) === 'stranger')
}

/** One member's record, and the owners in it that the member considers foreign. */
export interface Finding {
  readonly record: UnitRecord
  readonly strangers: unknown
}

/**
 * Demotes foreign snapshots that lack this cluster's latest state. An owner is foreign only if all holders of
 * its snapshots agree, because this node may not yet know of a new member.
 */
export function ownFirst(
  snapshots: readonly SnapshotMeta[],
  findings: readonly Finding[],
  affiliationOf: AffiliationOf,
): readonly SnapshotMeta[] {
  const own = snapshots.findIndex(({ owner }) => affiliationOf(owner.uid) === 'member')
  if (own <= 0) return snapshots
  const isForeign = ({ owner: { uid } }: SnapshotMeta): boolean =>
    affiliationOf(uid) === 'stranger' &&
    findings.every(
      ({ record, strangers }) =>
        !record.snapshots.some(({ owner }) => owner.uid === uid) ||
        (Array.isArray(strangers) && strangers.includes(uid)),
    )
  const ahead = snapshots.slice(0, own).filter(isForeign)
  const last = snapshots[own] as SnapshotMeta
  const without = ahead.filter((mark) => contains(mark, last, affiliationOf) === false)
  // If a snapshot lacks that state, so do its ancestors.
  const lacksToo = (mark: SnapshotMeta) => without.some((later) => descendsFrom(later, mark))
  const hasLast = (mark: SnapshotMeta) =>
    contains(mark, last, affiliationOf) ?? (lacksToo(mark) ? false : undefined)
  // Without origins, fall back on versions: it may come from a later owner of the same state.
  const seemsTaken = ahead.some((mark) => hasLast(mark) !== false && seemsToContinue(mark, last, findings))
  const passed = ahead.filter((mark) => !(hasLast(mark) ?? (seemsTaken && mark.from >= last.version)))
  return [...snapshots.filter((mark) => !passed.includes(mark)), ...passed]
}

/** True if the owner was in another cluster, and started from state older than `kept`. */
export function beganWithout(
  mark: SnapshotMeta,
  kept: SnapshotPosition,
  affiliationOf: AffiliationOf,
): boolean {
  if (affiliationOf(mark.owner.uid) !== 'stranger') return false
  return !(contains(mark, kept, affiliationOf) ?? mark.from >= kept.version)
}

/** The origins for successors of `mark`. Versions alone cannot show descent across several owners. */
export function originsAfter(
  mark: SnapshotMeta,
  affiliationOf: AffiliationOf,
): readonly Origin[] | undefined {
  const { fence, owner, version, origins } = mark
  if (affiliationOf(owner.uid) === 'member') return origins
  return [{ fence, uid: owner.uid, version }, ...(origins ?? [])].slice(0, SNAPSHOT_LIMITS.originsMax)
}

/** Whether a foreign snapshot descends from `own` or a later one. Undefined if its origins do not show it. */
function contains(
  mark: SnapshotMeta,
  own: SnapshotPosition,
  affiliationOf: AffiliationOf,
): boolean | undefined {
  const { origins = [] } = mark
  const origin = origins.find(({ uid }) => affiliationOf(uid) !== 'stranger')
  // A full list may have been truncated.
  const namesAll = origins.length > 0 && origins.length < SNAPSHOT_LIMITS.originsMax
  if (origin === undefined) return namesAll ? false : undefined
  if (affiliationOf(origin.uid) === 'forgotten') return undefined
  return newestFirst({ ...origin, owner: { nodeId: '', uid: origin.uid } }, own) <= 0
}

/** An origin names only the last owner in its cluster. Earlier ones have lower tokens and versions. */
function descendsFrom({ origins = [] }: SnapshotMeta, { fence, owner, version }: SnapshotMeta): boolean {
  return origins.some((origin) =>
    origin.fence === fence ? origin.uid === owner.uid : origin.fence > fence && origin.version > version,
  )
}

/** A heuristic: the versions suggest that the other cluster continued from `own`. */
function seemsToContinue(mark: SnapshotMeta, own: SnapshotMeta, findings: readonly Finding[]): boolean {
  const hasBoth = ({ record }: Finding): boolean =>
    [mark, own].every((wanted) => record.snapshots.some((one) => newestFirst(one, wanted) === 0))
  return mark.from === own.version || (mark.from > own.version && findings.some(hasBoth))
}

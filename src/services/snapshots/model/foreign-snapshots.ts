/**
 * Ranks snapshots that a returning disk brings from another cluster. Between clusters, fencing tokens depend
 * on wall clocks, which may be wrong. So this cluster's snapshot wins, unless the foreign one descends from
 * it. A snapshot's `origins` show its descent. An owner is a `stranger` if it was never in this cluster, and
 * `forgotten` if it is too old to tell.
 */

import type { Uid } from '../../../base/address.js'
import type { Affiliation } from '../../../cluster/service-runtime.js'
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
  const foreignAhead = snapshots.slice(0, own).filter(isForeign)
  const latestOwn = snapshots[own] as SnapshotMeta
  const lackingOwnState = foreignAhead.filter(
    (meta) => includesStateOf(meta, latestOwn, affiliationOf) === false,
  )
  // If a snapshot lacks that state, so do its ancestors.
  const lacksToo = (meta: SnapshotMeta) => lackingOwnState.some((later) => descendsFrom(later, meta))
  const hasOwnState = (meta: SnapshotMeta) =>
    includesStateOf(meta, latestOwn, affiliationOf) ?? (lacksToo(meta) ? false : undefined)
  // Without origins, fall back on versions: it may come from a later owner of the same state.
  const seemsContinued = foreignAhead.some(
    (meta) => hasOwnState(meta) !== false && seemsToContinue(meta, latestOwn, findings),
  )
  const demoted = foreignAhead.filter(
    (meta) => !(hasOwnState(meta) ?? (seemsContinued && meta.from >= latestOwn.version)),
  )
  return [...snapshots.filter((meta) => !demoted.includes(meta)), ...demoted]
}

/** True if the owner was in another cluster, and started from state older than `indexed`. */
export function beganWithout(
  meta: SnapshotMeta,
  indexed: SnapshotPosition,
  affiliationOf: AffiliationOf,
): boolean {
  if (affiliationOf(meta.owner.uid) !== 'stranger') return false
  return !(includesStateOf(meta, indexed, affiliationOf) ?? meta.from >= indexed.version)
}

/** The origins for successors of `meta`. Versions alone cannot show descent across several owners. */
export function originsAfter(
  meta: SnapshotMeta,
  affiliationOf: AffiliationOf,
): readonly Origin[] | undefined {
  const { fence, owner, version, origins } = meta
  if (affiliationOf(owner.uid) === 'member') return origins
  return [{ fence, uid: owner.uid, version }, ...(origins ?? [])].slice(0, SNAPSHOT_LIMITS.originsMax)
}

/** Whether a foreign snapshot descends from `own` or a later one. Undefined if its origins do not show it. */
function includesStateOf(
  meta: SnapshotMeta,
  own: SnapshotPosition,
  affiliationOf: AffiliationOf,
): boolean | undefined {
  const { origins = [] } = meta
  const origin = origins.find(({ uid }) => affiliationOf(uid) !== 'stranger')
  // A full list may have been truncated.
  const isListComplete = origins.length > 0 && origins.length < SNAPSHOT_LIMITS.originsMax
  if (origin === undefined) return isListComplete ? false : undefined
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
function seemsToContinue(meta: SnapshotMeta, own: SnapshotMeta, findings: readonly Finding[]): boolean {
  const hasBoth = ({ record }: Finding): boolean =>
    [meta, own].every((wanted) => record.snapshots.some((one) => newestFirst(one, wanted) === 0))
  return meta.from === own.version || (meta.from > own.version && findings.some(hasBoth))
}

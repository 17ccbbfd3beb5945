/**
 * Ranks a unit's snapshots and tombstones after two histories have met. A history is one unbroken sequence of
 * authority records; each side of a split brain has its own. If both have saved a unit, the winner's
 * snapshots come first, whatever their tokens, unless the loser's continue from them (A8). The parameter
 * `history` is always that of this node's lease, and so the winner. Rule numbers refer to
 * docs/internals/rules.md.
 */
import { SNAPSHOT_LIMITS } from '../limits.js'
import type { Branch, HistoryPosition, SnapshotMeta, SnapshotPosition, UnitRecord } from './backend.js'
import { isDiscarded, lastDiscarded, mergeRecords } from './order.js'

/** The branch of the snapshots that continue from `meta` in `history`. */
export function branchAfter(meta: SnapshotMeta | undefined, history: string): Branch {
  if (meta?.branch === undefined) return { history, forks: [] }
  const { branch, fence, version } = meta
  if (branch.history === history) return branch
  const fork = { history: branch.history, fence, version }
  return { history, forks: [fork, ...branch.forks].slice(0, SNAPSHOT_LIMITS.originsMax) }
}

/**
 * The snapshots of other histories that have higher fencing tokens than the newest one of `history`, but do
 * not continue from it. `snapshots` is sorted newest first. Undefined if `history` has not saved the unit.
 */
export function losingSnapshots(
  snapshots: readonly SnapshotMeta[],
  history: string | undefined,
): readonly SnapshotMeta[] | undefined {
  const own = history === undefined ? undefined : snapshots.find(({ branch }) => branch?.history === history)
  if (own === undefined) return undefined
  return snapshots
    .slice(0, snapshots.indexOf(own))
    .filter((meta) => meta.branch && !forksAfter(meta, own, history))
}

/** Whether a snapshot of another history continues from this position in `history`, or from a later one. */
export function forksAfter(
  { branch }: SnapshotMeta,
  { fence, version }: SnapshotPosition,
  history: string | undefined,
): boolean {
  return (branch?.forks ?? []).some(
    (fork) => fork.history === history && (fork.fence - fence || fork.version - version) >= 0,
  )
}

/** False if either history is unknown. */
export function isOfOtherHistory(
  position: HistoryPosition | undefined,
  history: string | undefined,
): boolean {
  return history !== undefined && position?.history !== undefined && position.history !== history
}

/**
 * Like `mergeRecords`, but the tombstone of another history discards nothing that `history` has saved. That
 * includes `indexed`, whose holders may be away.
 *
 * Safety: the next claim carries the resulting tombstone, and disks apply it by position alone. So this
 * history either withholds the other's tombstone, or adopts it. An adopted one replaces its own earlier
 * tombstones.
 */
export function mergeInHistory(
  records: readonly UnitRecord[],
  history: string | undefined,
  indexed: HistoryPosition | undefined,
): UnitRecord {
  const metas = records.flatMap(({ snapshots }) => snapshots)
  const claims = [...records.map(({ claim }) => claim), ...metas]
  const lastTombstone = lastDiscarded(claims)
  if (lastTombstone === undefined || !isOfOtherHistory(lastTombstone, history)) return mergeRecords(records)
  const own = lastDiscarded(claims.filter((claim) => !isOfOtherHistory(claim?.discarded, history)))
  const saved: SnapshotPosition[] = metas.filter(({ branch }) => branch?.history === history)
  if (indexed !== undefined && indexed.history === history) saved.push(indexed)
  const spared = saved.filter(
    (position) => isDiscarded(position, lastTombstone) && !isDiscarded(position, own),
  )
  const { claim, snapshots } = mergeRecords(records, spared)
  const [first] = snapshots
  return {
    claim: claim && { ...claim, discarded: spared.length > 0 ? own : { ...lastTombstone, history } },
    snapshots,
    overruled: first !== undefined && isDiscarded(first, lastTombstone) ? lastTombstone : undefined,
  }
}

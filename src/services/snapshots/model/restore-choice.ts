/**
 * Chooses the snapshot from which a new owner starts, or makes it wait. This decides whether an acknowledged
 * save can be lost. Rule numbers refer to docs/internals/rules.md.
 */
import type {
  HistoryPosition,
  Holding,
  Missing,
  SnapshotMeta,
  SnapshotPosition,
  UnitRecord,
} from './backend.js'
import { forksAfter, losingSnapshots, mergeInHistory } from './branches.js'
import { type AffiliationOf, beganWithout, type Finding, ownFirst } from './foreign-snapshots.js'
import { compareClaims, isDiscarded, newestFirst } from './order.js'

export interface DiskFinding extends Finding {
  /** The current and former nodeIds of the disk's member, and that of a holder for which it stands in (P7). */
  readonly names: readonly string[]
}

/** What the index of holders says about a unit. */
export interface IndexFinding {
  /** The entry that a new owner must satisfy, unless there is a `replaced` one. */
  readonly awaited?: Holding | undefined
  /** True if a member has reported that an owner in this cluster wrote the entry to satisfy. */
  readonly isOfOwnCluster: boolean
  /** The current entry, if another history has written it. */
  readonly foreign?: Holding | undefined
  /** The entry of this history that `foreign` has replaced. */
  readonly replaced?: Holding | undefined
  readonly tombstone?: HistoryPosition | undefined
}

export interface Evidence<Disk extends DiskFinding = DiskFinding> {
  /** The disks that have answered, including this node's. */
  readonly disks: readonly Disk[]
  readonly index: IndexFinding
  /** True if this node's disk is unreadable, and the other answers are no quorum without it. */
  readonly lacksOwnDisk: boolean
  /** The history of this node's lease. */
  readonly history: string | undefined
  readonly affiliationOf: AffiliationOf
}

type Verdict =
  /** Restore the first snapshot of the record, or start without state if it has none. */
  | { readonly action: 'restore'; readonly reason: 'notIndexed' | 'entryLost' | 'discarded' | 'latestFound' }
  /** Wait for the holders in the record's `missing`, or for this node's disk. */
  | { readonly action: 'wait'; readonly reason: 'latestMissing' | 'ownDiskUnreadable' }

/** Copy `base` to these disks, and choose again (P3). Without that repair, the record applies as it is. */
interface Repair<Disk> {
  readonly action: 'repair'
  readonly reason: 'changesLackBase'
  readonly base: SnapshotMeta
  readonly disks: readonly Disk[]
}

export type RestoreChoice<Disk = DiskFinding> = (Verdict | Repair<Disk>) & { readonly record: UnitRecord }

export function chooseRestore<Disk extends DiskFinding>(evidence: Evidence<Disk>): RestoreChoice<Disk> {
  const { disks, index, lacksOwnDisk } = evidence
  const holding = index.replaced ?? index.awaited
  const { ranked, losers } = rank(evidence, holding)
  // Safety: without an index entry, the latest snapshot may be on the unreadable disk.
  if (lacksOwnDisk && holding === undefined)
    return { action: 'wait', reason: 'ownDiskUnreadable', record: ranked }
  const verdict = judge(evidence, holding, ranked, losers)
  const record =
    verdict.action === 'wait' ? { ...ranked, missing: missingOf(evidence, holding, ranked) } : ranked
  const [base] = ranked.snapshots
  const repairable = disks.filter((disk) => base && mayBuildOn(disk.record, base))
  return base && repairable.length > 0
    ? { action: 'repair', reason: 'changesLackBase', base, disks: repairable, record }
    : { ...verdict, record }
}

/** Merges the disks with the index, and ranks the snapshots by history, or else by cluster. */
function rank({ disks, index, history, affiliationOf }: Evidence, holding: Holding | undefined) {
  const { tombstone, foreign, replaced } = index
  const entries = [tombstone && { ...tombstone, at: [] }, foreign, replaced].flatMap((entry) => entry ?? [])
  const records = [...disks.map(({ record }) => record), ...entries.map(recordOfEntry)]
  const { claim, snapshots: byToken, overruled } = mergeInHistory(records, history, holding)
  const losers = losingSnapshots(byToken, history)
  const snapshots = losers
    ? [...byToken.filter((meta) => !losers.includes(meta)), ...losers]
    : ownFirst(byToken, disks, affiliationOf)
  const [first] = snapshots
  const isEntryOverruled = winningEntry(index) && foreign && first && compareClaims(foreign, first) > 0
  return {
    ranked: { claim, snapshots, overruled: isEntryOverruled ? foreign : overruled },
    losers: losers ?? [],
  }
}

function judge(
  evidence: Evidence,
  holding: Holding | undefined,
  { claim, snapshots }: UnitRecord,
  losers: readonly SnapshotMeta[],
): Verdict {
  const [first] = snapshots
  const trusted = evidence.disks.filter(({ record }) => !isDamaged(record, holding, first, evidence.history))
  // Safety: a corrupt store may have lost the index entry too. Only an undamaged holder rules that out.
  const isEntryInDoubt =
    evidence.disks.some(({ record }) => record.isSuspect) &&
    !trusted.some(({ names }) => names.some((name) => holding?.at.includes(name)))
  if (first !== undefined && isEntryInDoubt) return { action: 'wait', reason: 'latestMissing' }
  if (holding === undefined) return { action: 'restore', reason: 'notIndexed' }
  // The entry belongs to a losing history, so the new owner does not wait for its holders (A8).
  if (losers.some((meta) => compareClaims(meta, holding) === 0))
    return { action: 'restore', reason: 'entryLost' }
  if (isDiscarded(holding, claim?.discarded)) return { action: 'restore', reason: 'discarded' }
  const counts = countsAsFound(evidence, holding, snapshots)
  const found = trusted.flatMap(({ names, record }) =>
    names.map((name) => [name, record.snapshots.find((meta) => counts(meta, name))] as const),
  )
  return isLastFound(holding, found)
    ? { action: 'restore', reason: 'latestFound' }
    : { action: 'wait', reason: 'latestMissing' }
}

/** True if the disk may have lost a save that `first` lacks. It then cannot vouch for the latest snapshot (P3). */
function isDamaged(
  { isSuspect, incomplete: lost }: UnitRecord,
  holding: Holding | undefined,
  first: SnapshotMeta | undefined,
  history: string | undefined,
): boolean {
  if (isSuspect) return true
  if (lost === undefined) return false
  if (first === undefined || newestFirst(lost, first) < 0) return true
  // A fork has the higher token, but lacks the versions after its start.
  return holding !== undefined && forksAfter(first, holding, history) && !forksAfter(first, lost, history)
}

/** What a unit waits for. Without an entry, that is the newest snapshot on the disks with a corrupt store. */
function missingOf(
  { disks, history }: Evidence,
  holding: Holding | undefined,
  { snapshots: [first] }: UnitRecord,
): Missing {
  const damaged = disks.filter(({ record }) => isDamaged(record, holding, first, history))
  const { fence, owner, version } = holding ?? first!
  const at = holding?.at ?? damaged.map(({ names }) => names[0]!)
  const isPresent = (nodeId: string) => disks.some(({ names }) => names.includes(nodeId))
  return { fence, owner, version, at, isDamaged: damaged.length > 0 && at.every(isPresent) }
}

/** Tells which snapshots on the disk of a node can satisfy the entry. */
function countsAsFound(
  { index, history, affiliationOf }: Evidence,
  holding: Holding,
  ranked: readonly SnapshotMeta[],
): (meta: SnapshotMeta, nodeId: string) => boolean {
  const [first] = ranked
  const winning = winningEntry(index)
  if (winning !== undefined) {
    const isContinued = first !== undefined && forksAfter(first, winning, history)
    // Safety: an entry does not follow each save, so only a holder knows whether a fork has missed some.
    return (meta, nodeId) => meta.branch?.history === history || (isContinued && winning.at.includes(nodeId))
  }
  if (!index.isOfOwnCluster && affiliationOf(holding.owner.uid) !== 'member') return () => true
  // A demoted snapshot of another cluster is no evidence of a later owner.
  return (meta) => {
    const merged = ranked.find((one) => newestFirst(one, meta) === 0) ?? meta
    return compareClaims(meta, first ?? meta) <= 0 && !beganWithout(merged, holding, affiliationOf)
  }
}

/** If this history has saved the unit, the new owner needs its holders, and not those of the loser (A8). */
function winningEntry({ replaced }: IndexFinding): Holding | undefined {
  return replaced?.at.length ? replaced : undefined
}

/** Whether a copy of `base` may make this disk's incomplete version readable. */
function mayBuildOn({ incomplete, snapshots: [newest] }: UnitRecord, base: SnapshotMeta): boolean {
  if (incomplete === undefined || compareClaims(incomplete, base) !== 0) return false
  return incomplete.version > base.version && (newest === undefined || newestFirst(base, newest) < 0)
}

/** The claim that an index entry implies, so that the next claim gets a higher token. */
function recordOfEntry({ at, ...place }: Holding): UnitRecord {
  const discarded = at.length === 0 ? place : undefined
  return { claim: { fence: place.fence, owner: place.owner, from: 0, discarded }, snapshots: [] }
}

/** Whether the latest snapshot was found. `found` has the newest snapshot of each member that answered. */
export function isLastFound(
  holding: Holding | undefined,
  found: Iterable<readonly [nodeId: string, newest: SnapshotPosition | undefined]>,
): boolean {
  if (holding === undefined) return true
  for (const [nodeId, newest] of found) {
    if (newest === undefined) continue
    // A later owner has saved, so the entry is outdated.
    if (compareClaims(newest, holding) > 0) return true
    if (holding.at.includes(nodeId) && newestFirst(newest, holding) <= 0) return true
  }
  return false
}

/**
 * The index of the members that hold each unit's latest snapshot. It is stored in the directory, so that a
 * new owner can wait for absent holders instead of restoring an older snapshot. An entry changes with the
 * owner or the holders, not with each save: every later snapshot goes to the same members.
 *
 * The entry of a discarded unit is a tombstone, written here as a holding without holders. It has other JSON
 * keys.
 *
 * The directory has one entry per unit, and a returning disk or a merge can replace it with that of another
 * cluster, or of another history (sequence of authority records). So this class also remembers the entries of
 * its own cluster and history, in memory. Rule numbers refer to docs/internals/rules.md.
 */
import { contextNeutral } from '../../../base/platform/async-context.js'
import { HOLDERS_PREFIX } from '../../authority/quorum-index.js'
import type { Directory, DirectoryRecord, SyncedDirectory } from '../../directory/directory.js'
import { UNIT } from '../../directory/known-node.js'
import { evictOldest } from '../cache-limit.js'
import { isPosition } from '../format/metadata.js'
import { SNAPSHOT_LIMITS } from '../limits.js'
import type { HistoryPosition, Holding, SnapshotMeta, SnapshotPosition } from '../model/backend.js'
import { isOfOtherHistory } from '../model/branches.js'
import type { AffiliationOf } from '../model/foreign-snapshots.js'
import { compareClaims, isDiscarded, newestFirst } from '../model/order.js'

/** The prefix of the index's directory keys. The unit's name follows. */
export const KEPT = HOLDERS_PREFIX

/**
 * The first entry of an owner skips this many versions. Safety: it must win over the entries that an earlier
 * owner writes behind a partition, and over the removal of an expired tombstone.
 */
const VERSION_LEAD = 64

/** A snapshot or a tombstone. */
export type Indexed = HistoryPosition & Pick<SnapshotMeta, 'discarded' | 'branch'>

export class HolderIndex {
  readonly #directory: SyncedDirectory
  readonly #affiliationOf: AffiliationOf
  readonly #onFailure: (error: unknown) => void
  readonly #dateMs: () => number
  /** Each unit's latest entry from this cluster. One from another cluster may replace it in the directory. */
  readonly #ownClusterEntries = new Map<string, Holding>()
  readonly #history: () => string | undefined
  /** Each unit's latest entry, except that one of another history does not replace one of this history. */
  readonly #ownHistoryEntries = new Map<string, Holding>()
  /** Speed: each save reads its unit's entry, and a new string would have to be hashed. */
  readonly #keys = new Map<string, string>()
  #sweptAtMs = Number.NEGATIVE_INFINITY

  constructor(
    directory: SyncedDirectory,
    affiliationOf: AffiliationOf,
    onFailure: (error: unknown) => void,
    dateMs = Date.now,
    history: () => string | undefined = () => undefined,
  ) {
    this.#history = history
    this.#dateMs = dateMs
    this.#directory = directory
    this.#affiliationOf = affiliationOf
    this.#onFailure = onFailure
    directory.onChange(
      contextNeutral((record) => {
        if (!record.key.startsWith(KEPT)) return
        const unit = record.key.slice(KEPT.length)
        const holding = holdingIn(record)
        this.#trackHistoryEntry(record)
        if (holding === undefined) this.#ownClusterEntries.delete(unit)
        else if (this.#isOfOwnCluster(holding)) this.#ownClusterEntries.set(unit, holding)
      }),
    )
  }

  /** True once this node has received the entries written before it joined. */
  get areHandedOver(): boolean {
    return this.#directory.isCompared
  }

  of(unit: string): Holding | undefined {
    return holdingIn(this.#recordOf(unit))
  }

  all(): ReadonlyMap<string, Holding> {
    return holdingsIn(this.#directory)
  }

  /** The last discarded snapshot, unless the unit has been saved since. */
  tombstoneOf(unit: string): HistoryPosition | undefined {
    return tombstoneIn(this.#recordOf(unit))?.discarded
  }

  /** Scans the entries loaded from disk, which emit no change. Call it once this node is up. */
  rememberOwn(): void {
    for (const [unit, holding] of holdingsIn(this.#directory))
      if (this.#isOfOwnCluster(holding)) this.#ownClusterEntries.set(unit, holding)
  }

  /** Scans the entries loaded from disk. Call it before this node meets another history. */
  rememberLoaded(): void {
    for (const record of this.#directory.list(KEPT)) this.#trackHistoryEntry(record)
  }

  /** The unit's entry, if another history has written it. */
  foreign(unit: string): Holding | undefined {
    const entry = entryIn(this.#recordOf(unit))
    return isOfOtherHistory(entry, this.#history()) ? entry : undefined
  }

  /**
   * The latest entry of this history that a `foreign` one has replaced, here or on the members that have
   * `reported` theirs. When two histories meet, the next owner waits only for the winner's holders (A8).
   */
  replaced(unit: string, reported: readonly unknown[] = []): Holding | undefined {
    if (this.foreign(unit) === undefined) return undefined
    const entries = [this.#ownHistoryEntries.get(unit), ...reported].filter(isHolding)
    // A tombstone has the position of the last snapshot, and follows it.
    entries.sort((a, b) => newestFirst(a, b) || a.at.length - b.at.length)
    return entries.find(({ history }) => history === this.#history())
  }

  /** This node's report for `replaced` on another member. */
  preferred(unit: string): Holding | undefined {
    return this.#ownHistoryEntries.get(unit)
  }

  /** Call it on a rejoin, because the next incarnation may join another cluster. */
  forgetOwn(): void {
    this.#ownClusterEntries.clear()
  }

  /** The latest known entry written by an owner in this cluster. */
  own(unit: string): Holding | undefined {
    const [entry, last] = [this.of(unit), this.#ownClusterEntries.get(unit)]
    if (entry !== undefined && this.#isOfOwnCluster(entry)) return entry
    // Also accept a `forgotten` owner, which was removed too long ago for membership to know it.
    return last !== undefined && this.#affiliationOf(last.owner.uid) !== 'stranger' ? last : undefined
  }

  /**
   * The entry that a new owner must satisfy. The members' `own` entries win over another cluster's, unless
   * that cluster has brought the winning history into this one (A8).
   */
  awaited(unit: string, ownEntries: readonly unknown[]): Holding | undefined {
    const entry = this.of(unit)
    if (entry === undefined || this.#affiliationOf(entry.owner.uid) !== 'stranger') return entry
    const winner = entry.history === this.#history() ? entry.history : undefined
    const candidates = ownEntries.filter(isHolding).filter((own) => !isOfOtherHistory(own, winner))
    return candidates.sort(newestFirst)[0] ?? entry
  }

  /**
   * Records that the members `at` hold this snapshot and its successors. If `at` is empty, it is discarded. With
   * `renews`, even an unchanged entry gets a new version (P7).
   */
  note(unit: string, position: Indexed, at: readonly string[], renews = false): void {
    if ((renews || !this.has(unit, position, at)) && this.after(unit, position) === undefined)
      this.#put(unit, position, holderList(at))
  }

  /** True if the index already has this claim and these holders, or this tombstone. */
  has(unit: string, position: Indexed, at: readonly string[]): boolean {
    if (at.length === 0) {
      const tombstone = this.tombstoneOf(unit)
      return tombstone !== undefined && newestFirst(position, tombstone) === 0
    }
    const entry = this.of(unit)
    // Safety: no reader waits for the holders of a discarded snapshot, so the next save needs a new entry.
    if (entry === undefined || isDiscarded(entry, position.discarded)) return false
    if (isOfOtherHistory(entry, position.branch?.history)) return false
    const wanted = at.length > SNAPSHOT_LIMITS.holdersMax ? holderList(at) : at
    const isSame =
      wanted.every((one) => entry.at.includes(one)) && entry.at.every((one) => wanted.includes(one))
    return isSame && compareClaims(position, entry) === 0
  }

  /** The entry of a later owner, if there is one. */
  after(unit: string, position: SnapshotPosition): SnapshotPosition | undefined {
    const entry = this.#positionOf(unit)
    return entry !== undefined && compareClaims(entry, position) > 0 ? entry : undefined
  }

  /** The nodeIds of the recorded owners and holders of all units. */
  knownNodeIds(): ReadonlySet<string> {
    const owners = this.#directory.list(UNIT).map(({ author }) => author)
    return new Set([...owners, ...[...holdingsIn(this.#directory).values()].flatMap(({ at }) => at)])
  }

  /** Changes whenever the entry changes. */
  versionOf(unit: string): number | undefined {
    return this.#recordOf(unit)?.version
  }

  /** P7: false for a stored entry without `renews`, whose writer has ignored seals. */
  isRenewable(unit: string): boolean {
    return (this.#recordOf(unit)?.value as { readonly renews?: unknown } | undefined)?.renews === true
  }

  /** Encodes the entry for `learn` on another member. */
  record(unit: string): unknown {
    return this.#directory.handOut(KEPT + unit)
  }

  /** Merges another member's `record` into the local directory. */
  learn(from: string, unit: string, record: unknown): boolean {
    return this.#directory.takeIn(from, KEPT + unit, record)
  }

  /** Waits for the local disk to store the entries so far. Resolves with false if that fails. */
  stored(): Promise<boolean> {
    return this.#directory.stored()
  }

  /**
   * Adds holders after a repair. Removes those that `lacked` the snapshot, because a nodeId may return with
   * an empty disk. No later snapshot may be written meanwhile. Returns false if it needs a retry.
   */
  add(unit: string, position: Indexed, at: readonly string[], lacked: readonly string[] = []): boolean {
    const before = this.of(unit)
    if (before === undefined || compareClaims(position, before) !== 0) return true
    // Before the initial sync, the local entry may be stale.
    if (!this.#directory.isWhole) return false
    // If the list is too long, keep the current holders.
    const others = before.at.filter((nodeId) => !at.includes(nodeId) && !lacked.includes(nodeId))
    const all = [...others, ...at].slice(-SNAPSHOT_LIMITS.holdersMax)
    if (all.length > 0) this.note(unit, position, all)
    return true
  }

  #recordOf(unit: string): DirectoryRecord | undefined {
    if (!this.#keys.has(unit)) evictOldest(this.#keys.set(unit, KEPT + unit))
    return this.#directory.get(this.#keys.get(unit)!)
  }

  #positionOf(unit: string): SnapshotPosition | undefined {
    return this.of(unit) ?? this.tombstoneOf(unit)
  }

  #trackHistoryEntry(record: DirectoryRecord): void {
    const [unit, entry, history] = [record.key.slice(KEPT.length), entryIn(record), this.#history()]
    if (entry?.history === undefined) this.#ownHistoryEntries.delete(unit)
    else if (!isOfOtherHistory(entry, history) || this.#ownHistoryEntries.get(unit)?.history !== history)
      this.#ownHistoryEntries.set(unit, entry)
  }

  #isOfOwnCluster({ owner }: Holding): boolean {
    return this.#affiliationOf(owner.uid) === 'member'
  }

  #put(unit: string, position: Indexed, at: readonly string[]): void {
    const { fence, version } = position
    const { nodeId, uid } = position.owner
    const before = this.of(unit)
    const isSameOwner = before !== undefined && compareClaims(before, position) === 0
    // Liveness (P7): a renewal may repeat the value, and the directory stores that only with a higher rank.
    const rank = Math.max(fence, (this.versionOf(unit) ?? 0) + (isSameOwner ? 1 : VERSION_LEAD))
    const history = position.branch?.history ?? position.history
    const origin = history === undefined ? undefined : { history }
    const value =
      at.length > 0
        ? { fence, version, nodeId, uid, at, ...origin, renews: true }
        : { discarded: { fence, version, owner: { nodeId, uid }, ...origin }, atMs: this.#dateMs() }
    this.#tryChange(() => this.#directory.put(KEPT + unit, value, rank))
    if (at.length === 0) this.#removeExpiredTombstones()
  }

  /** Only discards add tombstones, so no timer is needed. */
  #removeExpiredTombstones(): void {
    const { indexSweepMs, indexTombstoneMs } = SNAPSHOT_LIMITS
    const nowMs = this.#dateMs()
    if (Math.abs(nowMs - this.#sweptAtMs) < indexSweepMs) return
    this.#sweptAtMs = nowMs
    for (const record of this.#directory.list(KEPT))
      if ((tombstoneIn(record)?.atMs ?? nowMs) + indexTombstoneMs < nowMs)
        this.#tryChange(() => this.#directory.remove(record.key))
  }

  /**
   * Reports a full directory instead of throwing. `Witnesses.tryWriteQuorum` fails the save if voters need the
   * entry.
   */
  #tryChange(change: () => void): void {
    try {
      change()
    } catch (error) {
      this.#onFailure(error)
    }
  }
}

function holderList(nodeIds: readonly string[]): readonly string[] {
  return [...new Set(nodeIds)].sort().slice(0, SNAPSHOT_LIMITS.holdersMax)
}

export function holdingsIn(directory: Directory): ReadonlyMap<string, Holding> {
  const holdings = new Map<string, Holding>()
  for (const record of directory.list(KEPT)) {
    const holding = holdingIn(record)
    if (holding !== undefined) holdings.set(record.key.slice(KEPT.length), holding)
  }
  return holdings
}

/** Validates the record, which any member may have written. */
function holdingIn(record: DirectoryRecord | undefined): Holding | undefined {
  const { fence, version, nodeId, uid, at, history } = (record?.value ?? {}) as Readonly<
    Record<string, unknown>
  >
  const holding = { fence, version, owner: { nodeId, uid }, at, history }
  return isHolding(holding) ? holding : undefined
}

/** A holding or a tombstone. */
function entryIn(record: DirectoryRecord | undefined): Holding | undefined {
  const tombstone = tombstoneIn(record)
  return tombstone === undefined ? holdingIn(record) : { ...tombstone.discarded, at: [] }
}

function tombstoneIn(
  record: DirectoryRecord | undefined,
): { readonly discarded: HistoryPosition; readonly atMs: number } | undefined {
  const { discarded, atMs } = (record?.value ?? {}) as Readonly<Record<string, unknown>>
  return isPosition(discarded) && typeof atMs === 'number' ? { discarded, atMs } : undefined
}

function isHolding(value: unknown): value is Holding {
  if (!isPosition(value)) return false
  const { at } = value as Partial<Holding>
  return Array.isArray(at) && at.every((one) => typeof one === 'string')
}

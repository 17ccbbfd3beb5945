/**
 * The interface of snapshot backends: a disk, a bucket, or replicated disks. A backend stores data and
 * enforces claims. Claims are ordered by fencing token, and then by the owner's uid, because two sides of a
 * partition can issue the same token. Rule numbers refer to docs/internals/rules.md.
 */

import type { Uid } from '../../../base/address.js'
import type { SnapshotOwner } from '../snapshot-store.js'
import type { Claimant } from './claimant.js'

export interface ClaimMeta {
  readonly fence: number
  readonly owner: SnapshotOwner
  /** The owner's cluster, in a shared store. A stored claim may lack it. */
  readonly cluster?: string | undefined
  /** The highest version at the time of the claim. A higher one by an earlier owner is a conflict. */
  readonly from: number
  /**
   * A tombstone for this snapshot and all earlier ones. Each claim passes it on, because a disk that missed
   * the discard still has them.
   */
  readonly discarded?: HistoryPosition | undefined
}

/** Identifies a snapshot, and orders it among those of its unit. */
export interface SnapshotPosition {
  readonly fence: number
  readonly owner: SnapshotOwner
  readonly version: number
}

/** The position in a tombstone or an index entry. */
export interface HistoryPosition extends SnapshotPosition {
  /** The history that wrote it (A8). Absent without a lease. */
  readonly history?: string | undefined
}

/** An entry in the index of holders. */
export interface Holding extends HistoryPosition {
  /** The nodeIds of the holders. */
  readonly at: readonly string[]
}

/** A snapshot from which an owner in another cluster has continued. */
export interface Origin {
  readonly fence: number
  /** The owner's uid. */
  readonly uid: Uid
  readonly version: number
}

/** The history in which a snapshot was saved (A8). */
export interface Branch {
  readonly history: string
  /** The last snapshots of earlier histories that it continues from, newest first. */
  readonly forks: readonly Fork[]
}

export interface Fork {
  readonly history: string
  readonly fence: number
  readonly version: number
}

/** The metadata of a snapshot. */
export interface SnapshotMeta extends ClaimMeta {
  readonly version: number
  readonly savedAtMs: number
  /** The snapshots of earlier clusters that it descends from, newest first. */
  readonly origins?: readonly Origin[] | undefined
  /** Absent if it was saved without a lease. */
  readonly branch?: Branch | undefined
}

export interface UnitRecord {
  /** The latest claim. */
  readonly claim: ClaimMeta | undefined
  /** Newest first, except that those of another cluster may rank behind older ones of this cluster. */
  readonly snapshots: readonly SnapshotMeta[]
  /** Set if a later snapshot may exist, and no undamaged holder of it has answered. */
  readonly missing?: Missing | undefined
  /**
   * A tombstone or index entry that has a higher token than the first snapshot, but a losing history (A8).
   */
  readonly overruled?: SnapshotPosition | undefined
  /** On one disk: a later version whose file is damaged, or whose change has lost its base (P3). */
  readonly incomplete?: SnapshotPosition | undefined
  /** On one disk: its log has lost records, which may have held later versions (P3). */
  readonly isSuspect?: boolean | undefined
}

/** The nodes `at` hold this snapshot or a later one. */
export interface Missing extends SnapshotPosition {
  readonly at: readonly string[]
  /** True if all of them have answered, and damage is why none can supply it. */
  readonly isDamaged?: boolean
}

/** A new version of a unit's state. */
export interface Update {
  /** The approximate size of `bytes()`. */
  readonly size: number
  /** The change since that version of the same claim, if it is known. */
  since(base: number): Uint8Array | undefined
  bytes(): Promise<Uint8Array>
}

/** A disk's answer to a change. Without either field, the disk has that version or a later one. */
export interface Appended {
  /** The claim that has fenced the writer. */
  readonly later?: ClaimMeta | undefined
  /** The disk needs the change since this version. 0 asks for the full state. */
  readonly has?: number | undefined
  /** On one answer of a message: how long the member has waited for its disk. */
  readonly diskMs?: number | undefined
  /** P7: how often the member has sealed an index entry of this writer. Absent if it never has. */
  readonly seals?: number | undefined
}

/** Methods reject with `ERR_SKEIN_STORAGE` if a read or write fails. */
export interface SnapshotBackend {
  /** True if only current members can claim, so that no replaced incarnation can. */
  readonly knowsMembers?: boolean
  /**
   * For a store that other clusters may reach, whose claims therefore name their cluster. Throws unless
   * `cluster` may replace the `stored` claim.
   */
  checkCluster?(unit: string, stored: ClaimMeta | undefined, cluster: string | undefined): void
  /** For a store that can lose its data while the members keep theirs. Throws if it has lost this unit's record. */
  checkLoss?(unit: string, record: UnitRecord, claimant: Claimant, isToClaim: boolean): Promise<void>
  /** The origins of the snapshots that continue from this one. */
  originsAfter?(meta: SnapshotMeta): readonly Origin[] | undefined
  /** The branch of a snapshot that is saved now, and continues from this one. */
  branchAfter?(meta: SnapshotMeta | undefined): Branch | undefined
  /** A cheaper `look` and `claim` for one claim of a unit that the coordinator has assigned. */
  takeover?(): Takeover
  /** Reads a unit's record. With `isToClaim` the result is restored from, so it must be complete. */
  look(unit: string, isToClaim?: boolean): Promise<UnitRecord>
  /**
   * Stores the claim if its fencing token is the highest. Resolves with the claim now in force. `isCounted`:
   * the token was derived from the record, so the next claim must find this one to get a higher token.
   */
  claim(unit: string, claim: ClaimMeta, isCounted?: boolean): Promise<ClaimMeta>
  /** Writes a snapshot. Resolves with undefined, or with the later claim that has fenced the writer. */
  write(unit: string, meta: SnapshotMeta, bytes: Uint8Array): Promise<ClaimMeta | undefined>
  /** Like `write`, but stores only a change where it can. */
  readonly update?:
    | ((unit: string, meta: SnapshotMeta, update: Update) => Promise<ClaimMeta | undefined>)
    | undefined
  /** Returns undefined if it is missing or damaged. With `isToClaim`, may reject to prevent a fallback. */
  read(unit: string, meta: SnapshotMeta, isToClaim?: boolean): Promise<Uint8Array | undefined>
  /** Deletes all snapshots, but retains the claim and its tombstone. Resolves like `write`. */
  discard(unit: string, claim: ClaimMeta): Promise<ClaimMeta | undefined>
  close(): Promise<void>
}

export type Takeover = Pick<SnapshotBackend, 'look' | 'claim'>

/** What the layers of a member's own disk have in common. That disk also holds replicas for other members. */
interface LocalDisk extends Pick<SnapshotBackend, 'look' | 'claim' | 'read' | 'discard' | 'close'> {
  /** Why the last write failed, if it did. */
  readonly fault: string | undefined
  /** True while a watchdog finds that the disk does not answer. All calls then fail at once. */
  readonly isHung: boolean
  /**
   * With `header`, the caller may change `bytes` before the write has ended. The header has the checksum of
   * the original, so the file is then damaged instead of wrong.
   */
  write(
    unit: string,
    meta: SnapshotMeta,
    bytes: Uint8Array,
    header?: Uint8Array,
  ): Promise<ClaimMeta | undefined>
  /** Initialises early, to speed up the first claim. Never rejects. */
  prepare(): Promise<void>
  /** The units that have a snapshot here. */
  units(): Promise<readonly string[]>
  /** Omits units that surely have no claim or snapshot here. Cheaper than `look`, and never rejects. */
  knownAmong(units: readonly string[]): Promise<readonly string[]>
  /** Stores a replica of an existing snapshot, even if the unit has a later claim. */
  add(unit: string, meta: SnapshotMeta, bytes: Uint8Array): Promise<void>
}

/** The claims and full snapshots on a member's disk. */
export interface FileStore extends LocalDisk {
  /** Makes all that `look` has found durable. An interrupted write can leave a file whose name is not. */
  syncFiles(unit: string): Promise<void>
}

/** A `FileStore` and its change log, as replication sees them. */
export interface LoggedDisk extends LocalDisk {
  /** Stores a change record. The records that share a write get the same promise. */
  append(record: Uint8Array): Promise<Appended>
  /** A change record from the version `base` of the same claim to `meta`, if the log has all of it. */
  recordSince(unit: string, meta: SnapshotMeta, base: number): Promise<Uint8Array | undefined>
}

/**
 * What keeps snapshots for a store: a disk, a bucket, several disks. It knows who may write, and leaves it to the store what is made of that.
 * Claims and snapshots are in one order everywhere: that of their fences, then, where two sides of a cut gave the same one, of their owners' uids.
 */
import type { Uid } from '../../core/model/address.js'
import type { SnapshotOwner } from './snapshot-store.js'

export interface ClaimMark {
  readonly fence: number
  readonly owner: SnapshotOwner
  /** The highest version there was when it was made: what an earlier owner has written above it was written side by side. */
  readonly from: number
  /**
   * The last snapshot that was discarded. Neither it nor an earlier one counts, and whoever claims the unit next hands this on: a disk that was
   * away at the time still has them.
   */
  readonly discarded?: SnapshotPlace | undefined
}

/** Where a snapshot stands among those of its unit. */
export interface SnapshotPlace {
  readonly fence: number
  readonly owner: SnapshotOwner
  readonly version: number
}

/** A snapshot of one cluster from which an owner in another one has gone on. */
export interface Origin {
  readonly fence: number
  /** Of its owner. */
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

/** A snapshot without its bytes. */
export interface SnapshotMark extends ClaimMark {
  readonly version: number
  readonly savedAtMs: number
  /** Where its history has left earlier clusters, the last one first. Members of the first release neither note this nor hand it on. */
  readonly origins?: readonly Origin[] | undefined
  /** Absent if it was saved without a lease. */
  readonly branch?: Branch | undefined
}

export interface UnitRecord {
  /** The last one. */
  readonly claim: ClaimMark | undefined
  /** The newest first; those of another cluster may stand behind older ones of the running one. */
  readonly snapshots: readonly SnapshotMark[]
  /** There is a later one, and none of those that have it has answered. */
  readonly missing?: Missing | undefined
}

/** The last snapshot that these are known to have had, by their nodeIds; there may be later ones. */
export interface Missing extends SnapshotPlace {
  readonly at: readonly string[]
}

/** Each rejects with `ERR_SKEIN_STORAGE` when it cannot tell, or keep, what it was asked for. */
export interface Shelf {
  /** It takes claims from present members only, and the cluster has one incarnation of each node. */
  readonly knowsMembers?: boolean
  /** Those of the snapshots that go on from this one. */
  originsAfter?(mark: SnapshotMark): readonly Origin[] | undefined
  /** The branch of a snapshot that is saved now, and continues from this one. */
  branchAfter?(mark: SnapshotMark | undefined): Branch | undefined
  /** `isToClaim`: somebody goes on from what is found, so nothing may be overlooked. */
  look(unit: string, isToClaim?: boolean): Promise<UnitRecord>
  /** Stands from now on if its fence is above that of the last one. Resolves with the one that stands. */
  claim(unit: string, claim: ClaimMark): Promise<ClaimMark>
  /** Resolves with undefined once it is kept, or with the later claim that forbids it. */
  keep(unit: string, mark: SnapshotMark, bytes: Uint8Array): Promise<ClaimMark | undefined>
  /** Undefined where it is gone or damaged. `isToClaim`: may reject instead, where an older one must not be gone on with. */
  read(unit: string, mark: SnapshotMark, isToClaim?: boolean): Promise<Uint8Array | undefined>
  /** Forgets all snapshots, not the claim, nor what that says is discarded. Resolves like `keep`. */
  discard(unit: string, claim: ClaimMark): Promise<ClaimMark | undefined>
  close(): Promise<void>
}

/** That of a member, which also has copies for others. */
export interface OwnShelf extends Shelf {
  /** Why it takes no writes; undefined while it does. */
  readonly fault: string | undefined
  /** Does now what the first claim would wait for. Never rejects. */
  prepare?(): Promise<void>
  /** Of which there is a snapshot here. */
  units(): Promise<readonly string[]>
  /** A copy of what its owner has kept, whoever has claimed the unit since: of what was kept last there must be enough. */
  add(unit: string, mark: SnapshotMark, bytes: Uint8Array): Promise<void>
}

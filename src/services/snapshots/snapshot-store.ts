/**
 * The public interface of snapshot stores. A unit has one owner at a time. A claim returns the newest
 * snapshot, and prevents all earlier owners from writing.
 */
import type { Uid } from '../../base/address.js'

export interface SnapshotOwner {
  readonly nodeId: string
  readonly uid: Uid
}

export interface Snapshot {
  readonly unit: string
  /** The owner's fencing token. It rises with each claim, unless an owner repeats its own `fence`. */
  readonly fence: number
  /** Counts from 1, and continues from the restored snapshot. A failed save uses up its version. */
  readonly version: number
  readonly owner: SnapshotOwner
  /** Unix milliseconds, by the owner's clock. */
  readonly savedAtMs: number
  readonly bytes: Uint8Array
}

/** A claim to write the snapshots of one unit. */
export interface SnapshotClaim {
  readonly fence: number
  /** The newest intact snapshot, if any. */
  readonly snapshot: Snapshot | undefined
  /** The version of a newer snapshot that could not be read. A unit then waits for `acceptOlderSnapshots`. */
  readonly damaged?: number | undefined
  /**
   * Saves up to 1 GiB, and resolves with the version once it is durable. Until then, do not change `bytes` or
   * call `save` again. Rejects with `ERR_SKEIN_FENCED` after a later claim. Rejects with `ERR_SKEIN_STORAGE`
   * if the write fails, which leaves the previous snapshot intact.
   */
  save(bytes: Uint8Array): Promise<number>
  /** Deletes all snapshots of the unit. Rejects like `save`. */
  discard(): Promise<void>
}

export interface SnapshotStore {
  /**
   * Makes `owner` the only writer. `fence` is the minimum fencing token. The coordinator supplies it, so that
   * partitioned replicas do not count independently. Rejects with `ERR_SKEIN_STORAGE`, or with
   * `ERR_SKEIN_FENCED` if a later incarnation of the same nodeId has claimed the unit. An owner's first claim
   * with a `fence` is exempt from that check. A shared store refuses a node of another cluster.
   */
  claim(unit: string, owner: SnapshotOwner, fence?: number): Promise<SnapshotClaim>
  /**
   * All retained snapshots of a unit, newest first, including those that lost a conflict. A shared store
   * refuses a `reader` that is a node of another cluster.
   */
  history(unit: string, reader?: SnapshotOwner): Promise<readonly Snapshot[]>
  /**
   * The nodeIds known to hold the latest snapshot, or undefined if none was saved. Shared stores omit this.
   */
  holders?(unit: string): readonly string[] | undefined
  close(): Promise<void>
}

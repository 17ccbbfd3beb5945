/**
 * Where units keep their state. A unit has one owner at a time: whoever claims it gets the newest snapshot, and whoever had claimed it
 * before can write no more.
 */
import type { Uid } from '../../core/model/address.js'

export interface SnapshotOwner {
  readonly nodeId: string
  readonly uid: Uid
}

export interface Snapshot {
  readonly unit: string
  /** The incarnation of the unit: rises with every claim. */
  readonly fence: number
  /** From 1; the one after a restored one is the next, whoever writes it. That of one that could not be kept is not given again. */
  readonly version: number
  readonly owner: SnapshotOwner
  /** Milliseconds since 1970, by the owner's clock. */
  readonly savedAtMs: number
  readonly bytes: Uint8Array
}

/** A claim to write the snapshots of one unit. */
export interface SnapshotClaim {
  readonly fence: number
  /** The newest complete one; undefined when there is none. */
  readonly snapshot: Snapshot | undefined
  /** The version of a newer one that could not be read. */
  readonly damaged?: number | undefined
  /**
   * Resolves with its version once it is kept as safely as the store does; until then `bytes` must not change. One at a time, at most 1 GiB. Rejects with `ERR_SKEIN_FENCED` when somebody has claimed the
   * unit since, with `ERR_SKEIN_STORAGE` when it could not be kept: then the one before still is.
   */
  save(bytes: Uint8Array): Promise<number>
  /** The unit is done: nothing is kept of it. Rejects like `save`. */
  discard(): Promise<void>
}

export interface SnapshotStore {
  /**
   * `fence`: that of the claim is not lower. Whoever gives units away says so, where several stores that cannot reach each other would each count on by themselves.
   * Rejects with `ERR_SKEIN_FENCED` where a later incarnation of the same nodeId has claimed the unit, unless this is the owner's first claim and has a `fence`; with `ERR_SKEIN_STORAGE`.
   */
  claim(unit: string, owner: SnapshotOwner, fence?: number): Promise<SnapshotClaim>
  /** All that is kept of a unit, the newest first; also those that lost a conflict. */
  history(unit: string): Promise<readonly Snapshot[]>
  /**
   * The nodeIds of the members that have its last snapshot on their disks, as far as this node knows. Undefined where nothing was kept yet, and there is no such
   * method where one place keeps all.
   */
  holders?(unit: string): readonly string[] | undefined
  close(): Promise<void>
}

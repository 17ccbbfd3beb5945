/** How units save changes. This is internal: custom stores and `SnapshotClaim.save` get full snapshots. */
import { replacementBy } from '../format/change.js'
import type { SnapshotClaim } from '../snapshot-store.js'

/** A unit's state at one moment. */
export interface Checkpoint {
  /** The approximate size of `bytes()`. */
  readonly size: number
  /** The difference from the previous checkpoint. Undefined asks for a full snapshot. */
  readonly change: Uint8Array | undefined
  /** The full state at that moment, however much later it is called. */
  bytes(): Promise<Uint8Array>
}

export interface UnitClaim extends SnapshotClaim {
  /**
   * Like `save`. Safety: the store takes the checkpoint, so a call that fails before it reaches the store
   * leaves no gap between changes.
   */
  readonly saveChange?: ((take: () => Checkpoint) => Promise<number>) | undefined
  /** Only for a shared store with changes: whether earlier releases would refuse the unit's latest version. */
  readonly barsEarlierReleases?: (() => boolean) | undefined
  /** For such a store: whether a member may run one of those releases. */
  readonly hasEarlierReaders?: (() => boolean) | undefined
}

/** The checkpoint of a state that has no entities. */
export function wholeCheckpoint(bytes: Uint8Array): Checkpoint {
  return { size: bytes.length, change: replacementBy(bytes), bytes: async () => bytes }
}

/** Runs each write of the claim through `around`. */
export function wrapWrites(claim: UnitClaim, around: <T>(write: () => Promise<T>) => Promise<T>): UnitClaim {
  return {
    fence: claim.fence,
    snapshot: claim.snapshot,
    damaged: claim.damaged,
    save: (bytes) => around(() => claim.save(bytes)),
    saveChange: claim.saveChange && ((take) => around(() => claim.saveChange!(take))),
    barsEarlierReleases: claim.barsEarlierReleases,
    hasEarlierReaders: claim.hasEarlierReaders,
    discard: () => around(() => claim.discard()),
  }
}

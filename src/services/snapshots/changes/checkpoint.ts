/** How units save changes. This is internal: custom stores and `SnapshotClaim.save` get full snapshots. */
import { replacementBy } from '../format/change.js'

/** A unit's state at one moment. */
export interface Checkpoint {
  /** The approximate size of `bytes()`. */
  readonly size: number
  /** The difference from the previous checkpoint. Undefined asks for a full snapshot. */
  readonly change: Uint8Array | undefined
  /** The full state at that moment, however much later it is called. */
  bytes(): Promise<Uint8Array>
}

/** The checkpoint of a state that has no entities. */
export function wholeCheckpoint(bytes: Uint8Array): Checkpoint {
  return { size: bytes.length, change: replacementBy(bytes), bytes: async () => bytes }
}

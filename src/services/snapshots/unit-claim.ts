/** The one way in which units save. It adapts the claim of any `SnapshotStore`, with or without changes. */
import type { Checkpoint } from './changes/checkpoint.js'
import { FencedClaim } from './fenced-store.js'
import type { Snapshot, SnapshotClaim, SnapshotOwner, SnapshotStore } from './snapshot-store.js'

/** What units need of a `SnapshotStore`. */
export interface UnitStore extends Pick<SnapshotStore, 'holders'> {
  claim(unit: string, owner: SnapshotOwner, fence?: number): Promise<UnitClaim>
}

/** Runs a write to the store. It may delay, refuse or observe that write. */
export type WriteGuard = (write: () => Promise<number>) => Promise<number>

export class UnitClaim {
  readonly fence: number
  /** The restored state, until `takeSnapshot`. */
  snapshot: Snapshot | undefined
  readonly #claim: SnapshotClaim
  /** `saveChange` would bypass a `save` that user code has wrapped, so such a claim gets full snapshots. */
  readonly #changes: FencedClaim | undefined
  #guard: WriteGuard = (write) => write()

  constructor(claim: SnapshotClaim) {
    this.fence = claim.fence
    this.snapshot = claim.snapshot
    this.#changes = FencedClaim.isUnmodified(claim) ? claim.withoutSnapshot() : undefined
    this.#claim = this.#changes ?? claim
  }

  /** Returns the restored state once, so that the claim does not keep it in memory while the unit runs. */
  takeSnapshot(): Snapshot | undefined {
    const { snapshot } = this
    this.snapshot = undefined
    return snapshot
  }

  /** Runs each later write through `guard`, and then through the guards that were added before. */
  addGuard(guard: WriteGuard): this {
    const inner = this.#guard
    this.#guard = (write) => guard(() => inner(write))
    return this
  }

  /** Resolves and rejects like `SnapshotClaim.save`. */
  save(take: () => Checkpoint): Promise<number> {
    const changes = this.#changes
    return changes ? this.#guard(() => changes.saveChange(take)) : this.#saveInFull(take)
  }

  /** Safety: encoding takes time, so it precedes the guards, which check the lease. */
  async #saveInFull(take: () => Checkpoint): Promise<number> {
    const bytes = await take().bytes()
    return this.#guard(() => this.#claim.save(bytes))
  }
}

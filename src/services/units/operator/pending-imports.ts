/** Replaces the snapshot of a singleton or job: the unit stops, and its next claim writes the imported one. */
import type { ShellClock } from '../../../base/time/clock.js'
import { Deferred } from '../../../base/time/deferred.js'
import { waitAtMost } from '../../../base/time/delays.js'
import { wholeCheckpoint } from '../../snapshots/changes/checkpoint.js'
import type { SnapshotOwner } from '../../snapshots/snapshot-store.js'
import type { UnitClaim } from '../../snapshots/unit-claim.js'
import { DELIVERY_LIMITS } from '../delivery/limits.js'
import type { UnitSupervisor } from '../lifecycle/supervisor.js'

export class PendingImports {
  readonly #pending = new Map<string, { readonly bytes: Uint8Array; readonly saved: Deferred<void> }>()

  constructor(private readonly clock: ShellClock) {}

  /** Resolves with false if the unit has left this node, has not stopped in time, or awaits another import. */
  async replace(supervisor: UnitSupervisor, bytes: Uint8Array): Promise<boolean> {
    const { name } = supervisor
    if (this.#pending.has(name)) return false
    const saved = new Deferred<void>()
    let isSettled = false
    const settled = Promise.allSettled([saved.promise]).then(() => {
      isSettled = true
    })
    this.#pending.set(name, { bytes, saved })
    supervisor.restart()
    await waitAtMost(Promise.race([settled, supervisor.ended]), this.clock, DELIVERY_LIMITS.unitTimeoutMs)
    this.#pending.delete(name)
    if (isSettled) await saved.promise
    return isSettled
  }

  /** Call it with each claim, before the unit starts. */
  async apply(unit: string, claim: UnitClaim, owner: SnapshotOwner, savedAtMs: number): Promise<void> {
    const pending = this.#pending.get(unit)
    if (pending === undefined) return
    const { bytes, saved } = pending
    const saving = claim.save(() => wholeCheckpoint(bytes))
    saving.then(
      () => saved.resolve(),
      (error) => saved.reject(error),
    )
    claim.snapshot = { unit, fence: claim.fence, version: await saving, owner, savedAtMs, bytes }
  }
}

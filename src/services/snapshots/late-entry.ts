/**
 * A node that had to wait for its cluster may not be the only one. The only seed founds at once when it is back without its disk, and whoever has the
 * state of a unit may come in a moment after the node that is given the unit.
 */
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import { AwakeTime } from '../../time/awake-time.js'
import { SNAPSHOT_LIMITS } from './limits.js'

export class LateEntry {
  readonly #entered: AwakeTime
  #outsideSinceMs: number | undefined

  constructor({ cluster, clock }: ServiceRuntime) {
    const { lateEntryMs } = SNAPSHOT_LIMITS
    this.#entered = new AwakeTime(clock)
    for (const type of ['listening', 'rejoining'] as const)
      cluster.on(type, () => {
        this.#outsideSinceMs ??= clock.nowMs()
      })
    // A founder that has waited has heard who else does.
    cluster.on('clusterFounded', () => {
      this.#outsideSinceMs = undefined
    })
    for (const type of ['memberJoined', 'memberUp'] as const)
      cluster.on(type, () => {
        if (this.#outsideSinceMs === undefined) return
        if (clock.nowMs() >= this.#outsideSinceMs + lateEntryMs) this.#entered.start(lateEntryMs)
        this.#outsideSinceMs = undefined
      })
    cluster.on('closed', () => this.#entered.stop())
  }

  get mayOthersFollow(): boolean {
    return Number.isFinite(this.#entered.elapsedMs)
  }
}

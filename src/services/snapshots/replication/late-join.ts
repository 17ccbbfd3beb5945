/**
 * Detects that this node had to wait to join, so that others may be just behind it. A sole seed that has lost
 * its disk forms a cluster at once, and a unit's holder may then join just after its new owner.
 */
import type { ServiceRuntime } from '../../../cluster/service-runtime.js'
import { AwakeTime } from '../../../time/awake-time.js'
import { SNAPSHOT_LIMITS } from '../limits.js'

export class LateJoin {
  readonly #entered: AwakeTime
  #outsideSinceMs: number | undefined

  constructor({ cluster, clock }: ServiceRuntime) {
    const { lateJoinMs } = SNAPSHOT_LIMITS
    this.#entered = new AwakeTime(clock)
    for (const type of ['listening', 'rejoining'] as const)
      cluster.on(type, () => {
        this.#outsideSinceMs ??= clock.nowMs()
      })
    // A founder already knows which other nodes are waiting.
    cluster.on('clusterFounded', () => {
      this.#outsideSinceMs = undefined
    })
    for (const type of ['memberJoined', 'memberUp'] as const)
      cluster.on(type, () => {
        if (this.#outsideSinceMs === undefined) return
        if (clock.nowMs() >= this.#outsideSinceMs + lateJoinMs) this.#entered.start(lateJoinMs)
        this.#outsideSinceMs = undefined
      })
    cluster.on('closed', () => this.#entered.stop())
  }

  get mayOthersFollow(): boolean {
    return Number.isFinite(this.#entered.elapsedMs)
  }
}

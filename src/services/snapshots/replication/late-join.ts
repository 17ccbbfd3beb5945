/**
 * Detects that this node had to wait to join, so that others may be just behind it. A sole seed that has lost
 * its disk forms a cluster at once, and a unit's holder may then join just after its new owner.
 */

import { AwakeTime } from '../../../base/time/awake-time.js'
import type { ServiceRuntime } from '../../../cluster/service-runtime.js'
import { SNAPSHOT_LIMITS } from '../limits.js'

export class LateJoin {
  readonly #sinceLateJoin: AwakeTime
  #joiningSinceMs: number | undefined

  constructor({ cluster, clock }: ServiceRuntime) {
    const { lateJoinMs } = SNAPSHOT_LIMITS
    this.#sinceLateJoin = new AwakeTime(clock)
    for (const type of ['listening', 'rejoining'] as const)
      cluster.on(type, () => {
        this.#joiningSinceMs ??= clock.nowMs()
      })
    // A founder already knows which other nodes are waiting.
    cluster.on('clusterFounded', () => {
      this.#joiningSinceMs = undefined
    })
    for (const type of ['memberJoined', 'memberUp'] as const)
      cluster.on(type, () => {
        if (this.#joiningSinceMs === undefined) return
        if (clock.nowMs() >= this.#joiningSinceMs + lateJoinMs) this.#sinceLateJoin.start(lateJoinMs)
        this.#joiningSinceMs = undefined
      })
    cluster.on('closed', () => this.#sinceLateJoin.stop())
  }

  /** True for `lateJoinMs` after a join that took at least as long. `elapsedMs` is infinite otherwise. */
  get mayOthersFollow(): boolean {
    return Number.isFinite(this.#sinceLateJoin.elapsedMs)
  }
}

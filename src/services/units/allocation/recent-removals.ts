/** The members that have failed lately. Only placement depends on them, because leases decide when a unit is free. */
import type { Uid } from '../../../base/address.js'
import type { ClusterEvent } from '../../../membership/model/model.js'
import { siteOf } from '../../../membership/model/site.js'
import { UNIT_LIMITS } from '../limits.js'
import type { Sited } from './placement.js'

interface Removal extends Sited {
  readonly nodeId: string
  readonly atMs: number
  /** Undefined if this node did not know them. */
  readonly units: ReadonlySet<string> | undefined
}

export class RecentRemovals {
  readonly #removals = new Map<Uid, Removal>()

  note(
    { member, cause, downRemovalMarginMs }: Extract<ClusterEvent, { type: 'memberRemoved' }>,
    units: ReadonlySet<string> | undefined,
    nowMs: number,
  ): void {
    for (const [uid, { atMs }] of this.#removals)
      if (nowMs > atMs + 2 * UNIT_LIMITS.crashWindowMs) this.#removals.delete(uid)
    const hasFailed = cause === 'downed' || downRemovalMarginMs !== undefined
    // A member that left gracefully has stopped its units, unless its shutdown timed out.
    if (!hasFailed && (units === undefined || units.size === 0)) return
    const { uid, nodeId, address } = member
    this.#removals.set(uid, { nodeId, host: address.host, site: siteOf(member), atMs: nowMs, units })
  }

  /** Where the removed members were that may have run the unit. */
  locationsOf(unit: string): readonly Sited[] {
    return [...this.#removals.values()].filter(({ units }) => units?.has(unit) !== false)
  }

  /** Counts the removals of each nodeId within `crashWindowMs`. The counts hold until `untilMs`. */
  crashes(nowMs: number): { crashCounts: ReadonlyMap<string, number>; untilMs: number } {
    const { crashWindowMs } = UNIT_LIMITS
    const recent = [...this.#removals.values()].filter(({ atMs }) => atMs + crashWindowMs > nowMs)
    const crashCounts = new Map<string, number>()
    for (const { nodeId } of recent) crashCounts.set(nodeId, (crashCounts.get(nodeId) ?? 0) + 1)
    return { crashCounts, untilMs: Math.min(...recent.map(({ atMs }) => atMs)) + crashWindowMs }
  }
}

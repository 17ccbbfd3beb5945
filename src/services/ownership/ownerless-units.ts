/**
 * Remembers the units whose calls from this node have timed out for lack of an owner. If no member declares a
 * unit, only those calls show that the application still needs it.
 */
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import type { Directory } from '../directory/directory.js'
import { unitLabel } from '../units/delivery/call-labels.js'
import { locate, UNIT_PREFIX } from '../units/delivery/locate.js'
import { OWNERSHIP_LIMITS as LIMITS } from './limits.js'
import type { Wait } from './shared-waits.js'

export class OwnerlessUnits {
  readonly #units = new Map<string, { readonly sinceMs: number; readonly untilMs: number }>()

  constructor(
    private readonly runtime: ServiceRuntime,
    private readonly directory: Directory,
  ) {}

  callExpired(unit: string): void {
    const [known, nowMs] = [this.#units.get(unit), this.runtime.clock.nowMs()]
    if ((known === undefined && this.#units.size >= LIMITS.ownerlessMax) || this.#hasOwner(unit)) return
    this.#units.set(unit, { sinceMs: known?.sinceMs ?? nowMs, untilMs: nowMs + LIMITS.ownerlessMs })
  }

  /** One wait for each name. */
  list(): Wait[] {
    const nowMs = this.runtime.clock.nowMs()
    const rows = new Map<string, Wait>()
    for (const [unit, { sinceMs, untilMs }] of this.#units) {
      const name = unitLabel(unit)
      const row: Wait = rows.get(name) ?? { kind: 'unit', name, count: 0, reason: 'host', nodes: [], sinceMs }
      if (nowMs >= untilMs || this.#hasOwner(unit)) this.#units.delete(unit)
      else rows.set(name, { ...row, count: row.count + 1 })
    }
    return [...rows.values()]
  }

  #hasOwner(unit: string): boolean {
    const place = locate(this.directory.get(UNIT_PREFIX + unit), this.runtime.cluster.state)
    return place.isOpen || (place.obstacle !== 'start' && place.obstacle !== 'successor')
  }
}

// Bounds the per-unit caches, because an application can create new units without limit.
import { SNAPSHOT_LIMITS } from './limits.js'

/** Evicts the entry that was inserted first if the map exceeds `unitsKnownMax`. */
export function evictOldest(units: Map<string, unknown>): void {
  if (units.size > SNAPSHOT_LIMITS.unitsKnownMax) units.delete(units.keys().next().value!)
}

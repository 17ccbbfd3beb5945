/**
 * This node's own view of how well it reaches each member. It complements the cluster state, in which a
 * single failed link does not make a member unreachable.
 */
import type { Uid } from '../../base/address.js'

/**
 * Route quality; lower is better.
 * - `relayed`: reached through another member.
 * - `silent`: an acknowledgement is overdue, but the member may only be busy.
 * - `lost`: silent for a long time, or known to be unreachable from here.
 */
export const DISTANCE = { direct: 0, relayed: 1, silent: 2, lost: 3 } as const
export type Distance = (typeof DISTANCE)[keyof typeof DISTANCE]

export interface Reach {
  /** Changes whenever a distance may have changed. */
  readonly version: number
  /** True if all members are `direct`. */
  readonly isClear: boolean
  /** Returns a member's distance. Asking about a `lost` member also probes it. */
  distanceOf(uid: Uid): Distance
}

/** Returns the entries with the lowest distance, or `all` itself if their distances are equal. */
export function nearestOf<T>(all: readonly T[], distanceOf: (one: T) => Distance): readonly T[] {
  const distances = all.map(distanceOf)
  const least = distances.reduce<number>((a, b) => Math.min(a, b), DISTANCE.lost)
  return distances.every((distance) => distance === least)
    ? all
    : all.filter((_, index) => distances[index] === least)
}

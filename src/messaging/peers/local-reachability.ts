/** What this node alone knows of the way to each member. The cluster's state is the common view: by it one bad link makes nobody unreachable. */
import type { Uid } from '../../core/model/address.js'

/**
 * The lower the better. `relayed`: by way of another member. `silent`: it owes a word, and may be busy. `lost`: silent for long, or known
 * to be out of reach.
 */
export const DISTANCE = { direct: 0, relayed: 1, silent: 2, lost: 3 } as const
export type Distance = (typeof DISTANCE)[keyof typeof DISTANCE]

export interface Reach {
  /** Changes whenever an answer may have. */
  readonly version: number
  /** Nobody is further than `direct`. */
  readonly isClear: boolean
  /** One that is lost is tried again now and then, and at once when somebody asks. */
  distanceOf(uid: Uid): Distance
}

/** Those of `all` that are least far; the same list where that is all of them. */
export function nearestOf<T>(all: readonly T[], distanceOf: (one: T) => Distance): readonly T[] {
  const distances = all.map(distanceOf)
  const least = distances.reduce<number>((a, b) => Math.min(a, b), DISTANCE.lost)
  return distances.every((distance) => distance === least)
    ? all
    : all.filter((_, index) => distances[index] === least)
}

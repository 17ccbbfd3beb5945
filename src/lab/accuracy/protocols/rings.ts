/** Deterministic pseudo-random rings, from which every member derives the same monitoring topology. */
import { mix } from '../../../base/hash.js'

/** The members in the order of ring number `ring`. */
export function ringOf(members: readonly number[], ring: number): number[] {
  const keys = new Map(members.map((member) => [member, mix(member ^ mix(ring + 1))]))
  return [...members].sort((a, b) => keys.get(a)! - keys.get(b)! || a - b)
}

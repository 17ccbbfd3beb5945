/**
 * With whom a node compares its map. Each pair is of one mind about it, and all pairs together connect everybody: once every pair agrees,
 * all do. In a large cluster it is a few, however many there are.
 */
import type { Uid } from '../../core/model/address.js'
import { ringPosition } from '../../core/model/hash.js'

/** Up to so many others each one is a neighbour. */
export const NEIGHBOURS_MAX = 8

export function neighboursOf(self: Uid, others: readonly Uid[]): ReadonlySet<Uid> {
  if (others.length <= NEIGHBOURS_MAX) return new Set(others)
  const found = new Set<Uid>()
  for (let ring = 0; ring < NEIGHBOURS_MAX / 2; ring++) {
    const [before, after] = besides(self, others, ring)
    found.add(before)
    found.add(after)
  }
  return found
}

/** The two next to `self` on one ring. */
function besides(self: Uid, others: readonly Uid[], ring: number): [Uid, Uid] {
  const own = ringPosition(self, ring)
  let before = others[0] as Uid
  let after = before
  let least = Number.POSITIVE_INFINITY
  let most = Number.NEGATIVE_INFINITY
  for (const uid of others) {
    const at = ringPosition(uid, ring)
    // Two at one place stand in the order of their uids.
    const isAfter = at > own || (at === own && uid > self)
    const ahead = isAfter ? at - own : at - own + 2 ** 32
    if (ahead < least || (ahead === least && uid < after)) {
      least = ahead
      after = uid
    }
    if (ahead > most || (ahead === most && uid > before)) {
      most = ahead
      before = uid
    }
  }
  return [before, after]
}

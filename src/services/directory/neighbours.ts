/**
 * Chooses the members with which a node compares its replica. The relation is symmetric and the graph is
 * connected, so all replicas agree once all pairs do. The number of neighbours is bounded.
 */
import type { Uid } from '../../core/model/address.js'
import { ringPosition } from '../../core/model/hash.js'

/** With up to this many other members, all of them are neighbours. */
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

/** Returns the predecessor and the successor of `self` on one hash ring. */
function besides(self: Uid, others: readonly Uid[], ring: number): [Uid, Uid] {
  const own = ringPosition(self, ring)
  let before = others[0] as Uid
  let after = before
  let least = Number.POSITIVE_INFINITY
  let most = Number.NEGATIVE_INFINITY
  for (const uid of others) {
    const at = ringPosition(uid, ring)
    // Uids break ties between equal positions.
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

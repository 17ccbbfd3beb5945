/**
 * Chooses the members with which a node compares its replica. The relation is symmetric and the graph is
 * connected, so all replicas agree once all pairs do. The number of neighbours is bounded. They are its
 * predecessor and successor on each of several hash rings.
 */
import type { Uid } from '../../base/address.js'
import { ringPosition } from '../../base/hash.js'
import { memoized } from '../../membership/model/memoized.js'
import { SIZE_THRESHOLDS } from '../../membership/model/size-thresholds.js'

/**
 * Above `densePeersMax`, a node uses two rings, and forwards updates only to its successors. An update
 * then takes more hops, but reaches each member twice instead of seven times.
 */
const SPARSE_RINGS = 2

export interface Neighbours {
  readonly all: ReadonlySet<Uid>
  /** Those to which the node forwards the updates of other members. */
  readonly downstream: ReadonlySet<Uid>
}

/**
 * `shared` is an immutable list of the others, which may include `self`. Nodes that share it hash it once.
 */
export function neighboursOf(
  self: Uid,
  others: readonly Uid[],
  shared = others,
  { fewPeersMax, densePeersMax } = SIZE_THRESHOLDS,
): Neighbours {
  if (others.length <= fewPeersMax) return { all: new Set(others), downstream: new Set(others) }
  const isDense = others.length <= densePeersMax
  const length = isDense ? Math.ceil(fewPeersMax / 2) : SPARSE_RINGS
  const pairs = Array.from({ length }, (_, ring) => ringNeighbours(self, shared, ring))
  const all = new Set(pairs.flat())
  return { all, downstream: isDense ? all : new Set(pairs.map(([, after]) => after)) }
}

/** The positions of a list's members, by ring. */
const ringsOf = memoized((_: readonly Uid[]): number[][] => [])

/** Returns the predecessor and the successor of `self` on one hash ring. */
function ringNeighbours(self: Uid, uids: readonly Uid[], ring: number): [Uid, Uid] {
  const own = ringPosition(self, ring)
  let before = self
  let after = before
  let distanceMin = Number.POSITIVE_INFINITY
  let distanceMax = Number.NEGATIVE_INFINITY
  const rings = ringsOf(uids)
  rings[ring] ??= uids.map((uid) => ringPosition(uid, ring))
  const positions = rings[ring]
  for (let i = 0; i < uids.length; i++) {
    const uid = uids[i] as Uid
    const at = positions[i]!
    if (at === own && uid === self) continue
    // Uids break ties between equal positions.
    const isAfter = at > own || (at === own && uid > self)
    const distance = isAfter ? at - own : at - own + 2 ** 32
    if (distance < distanceMin || (distance === distanceMin && uid < after)) {
      distanceMin = distance
      after = uid
    }
    if (distance > distanceMax || (distance === distanceMax && uid > before)) {
      distanceMax = distance
      before = uid
    }
  }
  return [before, after]
}

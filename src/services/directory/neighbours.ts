/**
 * Chooses the members with which a node compares its replica. The relation is symmetric and the graph is
 * connected, so all replicas agree once all pairs do. The number of neighbours is bounded.
 */
import type { Uid } from '../../core/model/address.js'
import { half, positionOnRing, ringPosition, ringSalt } from '../../core/model/hash.js'

/** With up to this many other members, all of them are neighbours. */
export const NEIGHBOURS_MAX = 8

/**
 * With more other members, a node uses two rings, and forwards updates only to its successors. An update
 * then takes more hops, but reaches each member twice instead of seven times.
 */
export const DENSE_MAX = 128
const SPARSE_RINGS = 2

export interface Neighbours {
  readonly all: ReadonlySet<Uid>
  /** Those to which the node forwards the updates of other members. */
  readonly downstream: ReadonlySet<Uid>
}

export function neighboursOf(self: Uid, others: readonly Uid[]): Neighbours {
  if (others.length <= NEIGHBOURS_MAX) return { all: new Set(others), downstream: new Set(others) }
  const isDense = others.length <= DENSE_MAX
  const length = isDense ? NEIGHBOURS_MAX / 2 : SPARSE_RINGS
  parse(others)
  const pairs = Array.from({ length }, (_, ring) => besides(self, others, ring))
  const all = new Set(pairs.flat())
  return { all, downstream: isDense ? all : new Set(pairs.map(([, after]) => after)) }
}

/** The halves of the uids of the last call. Successive lists differ in few places, and parsing is the main cost. */
const parsed = { uids: [] as readonly Uid[], highs: [] as number[], lows: [] as number[] }

function parse(uids: readonly Uid[]): void {
  for (let i = 0; i < uids.length; i++) {
    const uid = uids[i] as Uid
    if (uid === parsed.uids[i]) continue
    parsed.highs[i] = half(uid, 0)
    parsed.lows[i] = half(uid, 8)
  }
  parsed.uids = [...uids]
}

/** Returns the predecessor and the successor of `self` on one hash ring. */
function besides(self: Uid, others: readonly Uid[], ring: number): [Uid, Uid] {
  const own = ringPosition(self, ring)
  let before = others[0] as Uid
  let after = before
  let least = Number.POSITIVE_INFINITY
  let most = Number.NEGATIVE_INFINITY
  const salt = ringSalt(ring)
  for (let i = 0; i < others.length; i++) {
    const uid = others[i] as Uid
    const at = positionOnRing(parsed.highs[i]!, parsed.lows[i]!, salt)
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

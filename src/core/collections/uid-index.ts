/**
 * Uids in order, and the place of each in that order. What is known of each member lies in arrays by these places, so that a pass over
 * a thousand members is one over contiguous memory. Immutable, and found by content: nodes of one process that know the same members
 * share one.
 */
import type { Uid } from '../model/address.js'
import { half, positionOnRing, ringSalt } from '../model/hash.js'

export class Roster {
  /** Ordered, distinct. */
  readonly uids: readonly Uid[]
  /** The halves of each uid. */
  readonly highs: Int32Array
  readonly lows: Int32Array
  private readonly places = new Map<Uid, number>()
  private readonly rings: Int32Array[] = []

  constructor(uids: readonly Uid[]) {
    this.uids = uids
    this.highs = new Int32Array(uids.length)
    this.lows = new Int32Array(uids.length)
    for (let place = 0; place < uids.length; place++) {
      const uid = uids[place] as Uid
      this.highs[place] = half(uid, 0)
      this.lows[place] = half(uid, 8)
      this.places.set(uid, place)
    }
  }

  placeOf(uid: Uid): number | undefined {
    return this.places.get(uid)
  }

  /** Where each stands on this ring of the overlay: the bits of `ringPosition`. */
  positionsOn(ring: number): Int32Array {
    const { highs, lows } = this
    const salt = ringSalt(ring)
    this.rings[ring] ??= highs.map((high, place) => positionOnRing(high, lows[place] as number, salt))
    return this.rings[ring]
  }
}

/** While a change spreads there are two sets of members about, and a few when several do. */
const RECENT_MAX = 32

const recent: Roster[] = []

/** The roster of these uids, which must be in order. */
export function rosterOf(uids: readonly Uid[]): Roster {
  const at = recent.findIndex((roster) => sameUids(roster.uids, uids))
  const roster = at < 0 ? new Roster(uids) : (recent[at] as Roster)
  if (at === 0) return roster
  if (at > 0) recent.splice(at, 1)
  else if (recent.length === RECENT_MAX) recent.pop()
  recent.unshift(roster)
  return roster
}

/** From the end: newcomers are there. */
export function sameUids(a: readonly Uid[], b: readonly Uid[]): boolean {
  if (a === b) return true
  if (a.length !== b.length) return false
  for (let place = a.length - 1; place >= 0; place--) if (a[place] !== b[place]) return false
  return true
}

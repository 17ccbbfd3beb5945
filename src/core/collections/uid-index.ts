/**
 * An immutable sorted list of uids with a lookup from uid to position (slot). Per-member data lives in arrays
 * indexed by slot, so a pass over all members reads contiguous memory. Nodes in one process that know the
 * same uids share an instance.
 */
import type { Uid } from '../model/address.js'
import { half, positionOnRing, ringSalt } from '../model/hash.js'

export class Roster {
  /** Sorted and distinct. */
  readonly uids: readonly Uid[]
  /** The high and low 32 bits of each uid. */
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

  /** Returns each uid's `ringPosition` on the given overlay ring, as signed integers. */
  positionsOn(ring: number): Int32Array {
    const { highs, lows } = this
    const salt = ringSalt(ring)
    this.rings[ring] ??= highs.map((high, place) => positionOnRing(high, lows[place] as number, salt))
    return this.rings[ring]
  }
}

/** Cache size. While changes spread, the nodes of one process see a few different member sets. */
const RECENT_MAX = 32

const recent: Roster[] = []

/** Returns the shared index of `uids`, which must be sorted. */
export function rosterOf(uids: readonly Uid[]): Roster {
  const at = recent.findIndex((roster) => sameUids(roster.uids, uids))
  const roster = at < 0 ? new Roster(uids) : (recent[at] as Roster)
  if (at === 0) return roster
  if (at > 0) recent.splice(at, 1)
  else if (recent.length === RECENT_MAX) recent.pop()
  recent.unshift(roster)
  return roster
}

/** Compares from the end, where joiners are, to find a difference early. */
export function sameUids(a: readonly Uid[], b: readonly Uid[]): boolean {
  if (a === b) return true
  if (a.length !== b.length) return false
  for (let place = a.length - 1; place >= 0; place--) if (a[place] !== b[place]) return false
  return true
}

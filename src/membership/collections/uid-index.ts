/**
 * An immutable sorted list of uids with a lookup from uid to position (slot). Per-member data lives in arrays
 * indexed by slot, so a pass over all members reads contiguous memory. Nodes in one process that know the
 * same uids share an instance.
 */

import type { Uid } from '../../base/address.js'
import { half, positionOnRing, ringSalt, VectorDigest } from '../../base/hash.js'
import type { Digest } from '../model/model.js'
import { sharedCache } from './shared-caches.js'

export class UidIndex {
  /** The high and low 32 bits of each uid. */
  readonly highs: Int32Array
  readonly lows: Int32Array
  private readonly slots = new Map<Uid, number>()
  private readonly rings: Int32Array[] = []
  private cachedDigest: Digest | undefined

  constructor(
    /** Sorted and distinct. */
    readonly uids: readonly Uid[],
  ) {
    this.highs = new Int32Array(uids.length)
    this.lows = new Int32Array(uids.length)
    for (let slot = 0; slot < uids.length; slot++) {
      const uid = uids[slot] as Uid
      this.highs[slot] = half(uid, 0)
      this.lows[slot] = half(uid, 8)
      this.slots.set(uid, slot)
    }
  }

  slotOf(uid: Uid): number | undefined {
    return this.slots.get(uid)
  }

  /** Identifies this set of uids. */
  get digest(): Digest {
    if (this.cachedDigest !== undefined) return this.cachedDigest
    const digest = new VectorDigest()
    for (let slot = 0; slot < this.uids.length; slot++)
      digest.exchange(this.highs[slot]!, this.lows[slot]!, 1, undefined)
    this.cachedDigest = { high: digest.high, low: digest.low }
    return this.cachedDigest
  }

  /** Returns each uid's `ringPosition` on the given overlay ring, as signed integers. */
  positionsOn(ring: number): Int32Array {
    const { highs, lows } = this
    const salt = ringSalt(ring)
    this.rings[ring] ??= highs.map((high, slot) => positionOnRing(high, lows[slot] as number, salt))
    return this.rings[ring]
  }
}

/** Cache size. While changes spread, the nodes of one process see a few different member sets. */
const RECENT_MAX = 32

const recent = sharedCache<UidIndex>()
/** The list for which `recent[0]` was last returned. */
let lastAsked: readonly Uid[] | undefined

/** Returns the shared index of `uids`, which must be sorted. */
export function uidIndexOf(uids: readonly Uid[]): UidIndex {
  if (uids === lastAsked) return recent[0] as UidIndex
  lastAsked = uids
  const at = recent.findIndex((uidIndex) => sameUids(uidIndex.uids, uids))
  const uidIndex = at < 0 ? new UidIndex(uids) : (recent[at] as UidIndex)
  if (at === 0) return uidIndex
  if (at > 0) recent.splice(at, 1)
  else if (recent.length === RECENT_MAX) recent.pop()
  recent.unshift(uidIndex)
  return uidIndex
}

/** Compares from the end, where joiners are, to find a difference early. */
export function sameUids(a: readonly Uid[], b: readonly Uid[]): boolean {
  if (a === b) return true
  if (a.length !== b.length) return false
  for (let slot = a.length - 1; slot >= 0; slot--) if (a[slot] !== b[slot]) return false
  return true
}

/**
 * An exact set of the latest `capacity` uids that were added. Each takes 16 bytes, outside the JS heap. The
 * data plane records in it the incarnations that have left or are quarantined, to refuse new lanes with them.
 * The control plane records its evicted peers. Lookups are binary searches.
 */
import { isUid, type Uid } from '../../base/address.js'

const GROWTH_MIN = 64

export class UidHistory {
  /** For lookups. */
  private sorted: BigUint64Array = new BigUint64Array(0)
  /** The same uids in insertion order, for eviction. */
  private ring: BigUint64Array = new BigUint64Array(0)
  private size = 0
  private nextSlot = 0

  constructor(private readonly capacity: number) {}

  has(uid: Uid): boolean {
    if (!isUid(uid)) return false
    const value = BigInt(`0x${uid}`)
    return this.sorted[this.rankOf(value)] === value
  }

  /** Ignores a malformed uid, which no incarnation can have. */
  add(uid: Uid): void {
    if (!isUid(uid) || this.has(uid)) return
    if (this.size === this.capacity) this.evictOldest()
    else if (this.size === this.ring.length) {
      this.sorted = grown(this.sorted)
      this.ring = grown(this.ring)
    }
    const value = BigInt(`0x${uid}`)
    const rank = this.rankOf(value)
    this.sorted.copyWithin(rank + 1, rank, this.size)
    this.sorted[rank] = value
    this.size += 1
    this.ring[this.nextSlot] = value
    this.nextSlot = (this.nextSlot + 1) % this.capacity
  }

  private evictOldest(): void {
    const rank = this.rankOf(this.ring[this.nextSlot]!)
    this.sorted.copyWithin(rank, rank + 1, this.size)
    this.size -= 1
  }

  /** Returns the number of stored uids below `value`. */
  private rankOf(value: bigint): number {
    let low = 0
    let high = this.size
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.sorted[middle]! < value) low = middle + 1
      else high = middle
    }
    return low
  }
}

/** Unused slots hold zero, which is not a valid uid. */
function grown(values: BigUint64Array): BigUint64Array {
  const larger = new BigUint64Array(values.length + Math.max(GROWTH_MIN, values.length >>> 3))
  larger.set(values)
  return larger
}

/**
 * Fast, unseeded, non-cryptographic hashes of uids, for ring positions and version vector digests. All
 * releases must compute the same values.
 */
import type { Uid } from './address.js'

/** The Murmur3 finaliser: every input bit affects every output bit. */
export function mix(value: number): number {
  return mixSigned(value) >>> 0
}

/** `mix` with a signed result. Half of all unsigned values exceed V8's small integers and would be boxed. */
function mixSigned(value: number): number {
  value = Math.imul(value ^ (value >>> 16), 0x85ebca6b)
  value = Math.imul(value ^ (value >>> 13), 0xc2b2ae35)
  return value ^ (value >>> 16)
}

/** Parses 32 bits of a uid: the high half at `start` 0, the low half at 8. */
export function half(uid: Uid, start: 0 | 8): number {
  let value = 0
  for (let at = start; at < start + 8; at++) {
    const code = uid.charCodeAt(at)
    value = (value << 4) | (code < 0x3a ? code - 0x30 : code - 0x57)
  }
  return value
}

/** Returns the uid's 32-bit position on a ring. Positions on different rings are independent. */
export function ringPosition(uid: Uid, ring: number): number {
  return positionOnRing(half(uid, 0), half(uid, 8), ringSalt(ring))
}

/** `ringPosition` from precomputed halves and salt, for bulk use. */
export function positionOnRing(high: number, low: number, salt: number): number {
  return mix(low ^ mixSigned(high ^ salt))
}

export function ringSalt(ring: number): number {
  return mix(ring + 0x9e3779b9)
}

function highOf(origin: number, seq: number): number {
  return mixSigned(origin ^ mixSigned(seq))
}

function lowOf(origin: number, seq: number): number {
  return mixSigned((origin + mixSigned(seq ^ 0x68e31da4)) | 0)
}

/**
 * An incremental 64-bit digest of a version vector: the XOR of one hash per component, so order does not
 * matter.
 */
export class VectorDigest {
  high = 0
  low = 0

  /**
   * Toggles the component with sequence `from` and, if given, the one with sequence `to`. That adds, removes
   * or updates a component. `high` and `low` are the halves of the origin's uid.
   */
  exchange(high: number, low: number, from: number, to: number | undefined): void {
    const a = mixSigned(high ^ mixSigned(low ^ 0x51ed270b))
    const b = mixSigned(low ^ mixSigned(high ^ 0x2545f491))
    this.high ^= highOf(a, from)
    this.low ^= lowOf(b, from)
    if (to !== undefined) {
      this.high ^= highOf(a, to)
      this.low ^= lowOf(b, to)
    }
    this.high >>>= 0
    this.low >>>= 0
  }
}

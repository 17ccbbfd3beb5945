/** Small, fast, seedless hashes over uids: positions on rings and the digest of a version vector. Not cryptographic. */
import type { Uid } from './address.js'

/** Murmur3's finaliser: every input bit reaches every output bit. */
export function mix(value: number): number {
  return mixSigned(value) >>> 0
}

/** The same bits. Half of all unsigned values are too large for V8's small integers, and take memory until the code is optimised. */
function mixSigned(value: number): number {
  value = Math.imul(value ^ (value >>> 16), 0x85ebca6b)
  value = Math.imul(value ^ (value >>> 13), 0xc2b2ae35)
  return value ^ (value >>> 16)
}

/** Eight of the hex digits as 32 bits: the high half starts at 0, the low one at 8. */
export function half(uid: Uid, start: 0 | 8): number {
  let value = 0
  for (let at = start; at < start + 8; at++) {
    const code = uid.charCodeAt(at)
    value = (value << 4) | (code < 0x3a ? code - 0x30 : code - 0x57)
  }
  return value
}

/** Where `uid` stands on ring number `ring`: 32 bits, independent from ring to ring. */
export function ringPosition(uid: Uid, ring: number): number {
  return positionOnRing(half(uid, 0), half(uid, 8), ringSalt(ring))
}

/** The same from the halves of a uid, for who asks about many. */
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

/** A running 64-bit digest of a version vector: the exclusive or of one hash per component, so order is irrelevant. */
export class VectorDigest {
  high = 0
  low = 0

  /**
   * Takes out the component that has the sequence `from`, or adds it where it is absent, and adds `to` in its place if there is one. The
   * origin is named by the halves of its uid.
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

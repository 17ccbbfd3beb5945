/**
 * Converts binary uids to interned strings. The same uids recur in every message, so caching them saves
 * formatting, hashing and memory. The cache has a fixed size, so a peer cannot grow it.
 */
import { interned, type Uid } from '../base/address.js'

/** The size of the two-way set-associative cache: a power of two, above the maximum cluster size. */
const SLOTS = 16_384

const highs = new Uint32Array(SLOTS)
const lows = new Uint32Array(SLOTS)
const texts: Uid[] = new Array(SLOTS).fill('')

/** Sixteen hex digits for two unsigned halves. */
export function uidText(high: number, low: number): Uid {
  const first = (Math.imul(low ^ Math.imul(high, 0x85ebca6b), 0x9e3779b1) >>> 16) & (SLOTS - 1)
  if (holds(first, high, low)) return texts[first] as Uid
  const second = first ^ 1
  if (holds(second, high, low)) return texts[second] as Uid
  // Demote the previous entry to the second slot, because it may still be in use.
  put(second, highs[first] as number, lows[first] as number, texts[first] as Uid)
  return put(first, high, low, interned(hex(high) + hex(low)))
}

/** Releases the cached strings. Those still in use are formatted again on demand. */
export function clearUidTexts(): void {
  texts.fill('')
}

function holds(slot: number, high: number, low: number): boolean {
  return lows[slot] === low && highs[slot] === high && texts[slot] !== ''
}

function put(slot: number, high: number, low: number, text: Uid): Uid {
  highs[slot] = high
  lows[slot] = low
  texts[slot] = text
  return text
}

function hex(half: number): string {
  return half.toString(16).padStart(8, '0')
}

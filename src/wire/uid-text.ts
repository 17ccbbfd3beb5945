/**
 * Uids as text. The same few thousand come and go in message after message: one string for each spares building it again, hashing it again at
 * every lookup, and a copy in every entry that is kept. The tables have fixed sizes, so no peer can fill them.
 */
import { interned, type Uid } from '../core/model/address.js'

/** More than the members of any cluster; a power of two. A uid has two places, and takes one from another uid where both are taken. */
const PLACES = 16_384

const highs = new Uint32Array(PLACES)
const lows = new Uint32Array(PLACES)
const texts: Uid[] = new Array(PLACES).fill('')

/** Sixteen hex digits for two unsigned halves. */
export function uidText(high: number, low: number): Uid {
  const first = (Math.imul(low ^ Math.imul(high, 0x85ebca6b), 0x9e3779b1) >>> 16) & (PLACES - 1)
  if (holds(first, high, low)) return texts[first] as Uid
  const second = first ^ 1
  if (holds(second, high, low)) return texts[second] as Uid
  // The one that was first stays for another turn: it may be in use still.
  put(second, highs[first] as number, lows[first] as number, texts[first] as Uid)
  return put(first, high, low, interned(hex(high) + hex(low)))
}

function holds(place: number, high: number, low: number): boolean {
  return lows[place] === low && highs[place] === high && texts[place] !== ''
}

function put(place: number, high: number, low: number, text: Uid): Uid {
  highs[place] = high
  lows[place] = low
  texts[place] = text
  return text
}

function hex(half: number): string {
  return half.toString(16).padStart(8, '0')
}

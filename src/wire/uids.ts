/** Assigns uid references for the encoder. Parsed uids are cached across messages. */
import type { Uid } from '../core/model/address.js'
import { WIRE_LIMITS } from './limits.js'

/** Twice the uids of one message, because the cache is cleared only between messages. */
const NUMBERS_MAX = 2 * (WIRE_LIMITS.referencesMax + 1)

const numbers = new Map<Uid, number>()
const numberedHighs = new Uint32Array(NUMBERS_MAX)
const numberedLows = new Uint32Array(NUMBERS_MAX)
/** Per cached uid: the last message that used it, and its reference in that message. */
const messages = new Float64Array(NUMBERS_MAX)
const references = new Uint16Array(NUMBERS_MAX)
let messageCount = 0

/** Must not be called while a message is being encoded. */
export function clearUidCache(): void {
  numbers.clear()
}

/** Numbers the uids of one message from 1, in order of first use. Only one instance may be in use. */
export class UidReferences {
  private readonly message = ++messageCount
  private readonly used: number[] = []

  constructor() {
    if (numbers.size > WIRE_LIMITS.referencesMax) numbers.clear()
  }

  get count(): number {
    return this.used.length
  }

  /** Returns the uid's reference, or undefined if this message has not used it. */
  get(uid: Uid): number | undefined {
    const number = numbers.get(uid)
    return number !== undefined && messages[number] === this.message ? references[number] : undefined
  }

  /** Adds a uid and returns its reference. `halves` parses it on a cache miss. */
  add(uid: Uid, halves: (uid: Uid) => { readonly high: number; readonly low: number }): number {
    let number = numbers.get(uid)
    if (number === undefined) {
      const { high, low } = halves(uid)
      number = numbers.size
      numbers.set(uid, number)
      numberedHighs[number] = high
      numberedLows[number] = low
    }
    messages[number] = this.message
    references[number] = this.used.push(number)
    return this.used.length
  }

  high(index: number): number {
    return numberedHighs[this.used[index] as number] as number
  }

  low(index: number): number {
    return numberedLows[this.used[index] as number] as number
  }
}

/** The uids of a message that is being written. The same few thousand come and go in message after message: each is read once. */
import type { Uid } from '../core/model/address.js'
import { WIRE_LIMITS } from './limits.js'

/** As many as a message has room for, twice: the table is cleared between two messages only. */
const NUMBERS_MAX = 2 * (WIRE_LIMITS.referencesMax + 1)

const numbers = new Map<Uid, number>()
const numberedHighs = new Uint32Array(NUMBERS_MAX)
const numberedLows = new Uint32Array(NUMBERS_MAX)
/** By number: the message that refers to it, and how. */
const messages = new Float64Array(NUMBERS_MAX)
const references = new Uint16Array(NUMBERS_MAX)
let messageCount = 0

/** References to uids in one message that is being written, from 1, in the order in which they were first asked for. One message at a time. */
export class UidReferences {
  private readonly message = ++messageCount
  private readonly used: number[] = []

  constructor() {
    if (numbers.size > WIRE_LIMITS.referencesMax) numbers.clear()
  }

  get count(): number {
    return this.used.length
  }

  /** Undefined for one that has none yet. */
  get(uid: Uid): number | undefined {
    const number = numbers.get(uid)
    return number !== undefined && messages[number] === this.message ? references[number] : undefined
  }

  /** `halves` reads one that is new to this process. */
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

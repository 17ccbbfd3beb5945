/**
 * Assigns uid references for the encoder: a message lists each uid once, and its records refer to it by
 * index. Parsed uids are cached across messages. A slot is stamped with the message that last used it, so a
 * new message need not reset the references.
 */
import type { Uid } from '../base/address.js'
import { WIRE_LIMITS } from './limits.js'

/** Twice the uids of one message, because the cache is cleared only between messages. */
const SLOTS = 2 * (WIRE_LIMITS.referencesMax + 1)

const slotByUid = new Map<Uid, number>()
const highs = new Uint32Array(SLOTS)
const lows = new Uint32Array(SLOTS)
/** Per cached uid: the last message that used it, and its reference in that message. */
const lastMessages = new Float64Array(SLOTS)
const references = new Uint16Array(SLOTS)
let messageCount = 0

/** Must not be called while a message is being encoded. */
export function clearUidCache(): void {
  slotByUid.clear()
}

/** Numbers the uids of one message from 1, in order of first use. Only one instance may be in use. */
export class UidReferences {
  private readonly message = ++messageCount
  private readonly usedSlots: number[] = []

  constructor() {
    if (slotByUid.size > WIRE_LIMITS.referencesMax) slotByUid.clear()
  }

  get count(): number {
    return this.usedSlots.length
  }

  /** Returns the uid's reference, or undefined if this message has not used it. */
  get(uid: Uid): number | undefined {
    const slot = slotByUid.get(uid)
    return slot !== undefined && lastMessages[slot] === this.message ? references[slot] : undefined
  }

  /** Adds a uid and returns its reference. `halves` parses it on a cache miss. */
  add(uid: Uid, halves: (uid: Uid) => { readonly high: number; readonly low: number }): number {
    let slot = slotByUid.get(uid)
    if (slot === undefined) {
      const { high, low } = halves(uid)
      slot = slotByUid.size
      slotByUid.set(uid, slot)
      highs[slot] = high
      lows[slot] = low
    }
    lastMessages[slot] = this.message
    references[slot] = this.usedSlots.push(slot)
    return this.usedSlots.length
  }

  high(index: number): number {
    return highs[this.usedSlots[index] as number] as number
  }

  low(index: number): number {
    return lows[this.usedSlots[index] as number] as number
  }
}

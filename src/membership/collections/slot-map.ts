/**
 * A map from uid to value, stored as an array indexed by slot (see `slots.ts`). It takes about 8 bytes per
 * member, where a `Map` takes 50, and iterates in uid order.
 */
import type { Uid } from '../../base/address.js'
import { type Column, reindexedList, type SlotMove, type Slots } from './slots.js'

export class SlotMap<T extends object> implements Column {
  private entries: (T | undefined)[]
  private count = 0

  constructor(protected readonly slots: Slots) {
    this.entries = new Array(slots.count).fill(undefined)
    slots.add(this)
  }

  get size(): number {
    return this.count
  }

  get(uid: Uid): T | undefined {
    const slot = this.slots.slotOf(uid)
    return slot === undefined ? undefined : this.entries[slot]
  }

  at(slot: number): T | undefined {
    return this.entries[slot]
  }

  has(uid: Uid): boolean {
    return this.get(uid) !== undefined
  }

  /** Does nothing if `uid` has no slot. */
  set(uid: Uid, value: T): void {
    const slot = this.slots.slotOf(uid)
    if (slot !== undefined) this.put(slot, value)
  }

  /** Stores a value in a slot that must already be allocated. */
  put(slot: number, value: T): void {
    if (this.entries[slot] === undefined) this.count++
    this.entries[slot] = value
  }

  /** Returns true if there was a value to delete. */
  delete(uid: Uid): boolean {
    const slot = this.slots.slotOf(uid)
    if (slot === undefined || this.entries[slot] === undefined) return false
    this.entries[slot] = undefined
    this.count--
    return true
  }

  /** Returns the values in uid order. This may be the backing array: do not modify it. */
  values(): readonly T[] {
    const { entries, count } = this
    return (count === entries.length ? entries : entries.filter((entry) => entry !== undefined)) as T[]
  }

  *keys(): Generator<Uid, undefined> {
    for (const [uid] of this) yield uid
    return undefined
  }

  *[Symbol.iterator](): Generator<[Uid, T], undefined> {
    const { uids } = this.slots.uidIndex
    const { entries } = this
    for (let slot = 0; slot < entries.length; slot++) {
      const entry = entries[slot]
      if (entry !== undefined) yield [uids[slot] as Uid, entry]
    }
    return undefined
  }

  reindex(move: SlotMove): void {
    this.entries = reindexedList(this.entries, move)
    // A released slot may have held a value, so count again.
    if (move.oldSlots.length < move.newSlots.length)
      this.count = this.entries.reduce((sum, entry) => sum + Number(entry !== undefined), 0)
  }
}

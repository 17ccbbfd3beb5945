/**
 * A map from uid to value, stored as an array indexed by slot (see `slots.ts`). It takes about 8 bytes per
 * member, where a `Map` takes 50, and iterates in uid order.
 */
import type { Uid } from '../model/address.js'
import { type Column, type Move, movedList, type Seats } from './slots.js'

export class PlaceMap<T extends object> implements Column {
  private entries: (T | undefined)[]
  private count = 0

  constructor(protected readonly seats: Seats) {
    this.entries = new Array(seats.count).fill(undefined)
    seats.add(this)
  }

  get size(): number {
    return this.count
  }

  get(uid: Uid): T | undefined {
    const place = this.seats.placeOf(uid)
    return place === undefined ? undefined : this.entries[place]
  }

  at(place: number): T | undefined {
    return this.entries[place]
  }

  has(uid: Uid): boolean {
    return this.get(uid) !== undefined
  }

  /** Does nothing if `uid` has no slot. */
  set(uid: Uid, value: T): void {
    const place = this.seats.placeOf(uid)
    if (place !== undefined) this.put(place, value)
  }

  /** Stores a value in a slot that must already be allocated. */
  put(place: number, value: T): void {
    if (this.entries[place] === undefined) this.count++
    this.entries[place] = value
  }

  /** Returns true if there was a value to delete. */
  delete(uid: Uid): boolean {
    const place = this.seats.placeOf(uid)
    if (place === undefined || this.entries[place] === undefined) return false
    this.entries[place] = undefined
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
    const { uids } = this.seats.roster
    const { entries } = this
    for (let place = 0; place < entries.length; place++) {
      const entry = entries[place]
      if (entry !== undefined) yield [uids[place] as Uid, entry]
    }
    return undefined
  }

  reseat(move: Move): void {
    this.entries = movedList(this.entries, move)
    // A released slot may have held a value, so count again.
    if (move.former.length < move.now.length)
      this.count = this.entries.reduce((sum, entry) => sum + Number(entry !== undefined), 0)
  }
}

/** Something of each member that has a place: used like a map from uids, and eight bytes a member instead of fifty. Ordered by uid. */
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

  /** Without effect for whoever has no place. */
  set(uid: Uid, value: T): void {
    const place = this.seats.placeOf(uid)
    if (place !== undefined) this.put(place, value)
  }

  /** `place` must be one. */
  put(place: number, value: T): void {
    if (this.entries[place] === undefined) this.count++
    this.entries[place] = value
  }

  /** True when there was something. */
  delete(uid: Uid): boolean {
    const place = this.seats.placeOf(uid)
    if (place === undefined || this.entries[place] === undefined) return false
    this.entries[place] = undefined
    this.count--
    return true
  }

  /** Ordered by uid. Not to be changed. */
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
    // Whoever has lost its place had something, perhaps.
    if (move.former.length < move.now.length)
      this.count = this.entries.reduce((sum, entry) => sum + Number(entry !== undefined), 0)
  }
}

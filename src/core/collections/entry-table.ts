/**
 * A `SlotMap` of versioned entries. It keeps their sequence numbers in a typed array, so that a merge can
 * compare versions without loading the entries.
 */
import type { Uid } from '../model/address.js'
import { PlaceMap } from './slot-map.js'
import { type Move, moved, type Seats } from './slots.js'

export class Table<T extends { readonly seq: number }> extends PlaceMap<T> {
  /** The sequence number of the entry in each slot, or 0 if the slot is empty. */
  private seqs: Uint32Array

  constructor(seats: Seats) {
    super(seats)
    this.seqs = new Uint32Array(seats.count)
  }

  /** Returns the sequence number of the member's entry, or 0 if it has none. */
  seqOf(uid: Uid): number {
    const place = this.seats.placeOf(uid)
    return place === undefined ? 0 : (this.seqs[place] as number)
  }

  override put(place: number, entry: T): void {
    super.put(place, entry)
    this.seqs[place] = entry.seq
  }

  override delete(uid: Uid): boolean {
    const place = this.seats.placeOf(uid)
    if (place !== undefined) this.seqs[place] = 0
    return super.delete(uid)
  }

  override reseat(move: Move): void {
    super.reseat(move)
    this.seqs = moved(this.seqs, move)
  }
}

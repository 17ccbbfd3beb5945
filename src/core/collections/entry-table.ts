/** One entry for each member that has one, by place; how new each is can be asked without a look at the entry itself. */
import type { Uid } from '../model/address.js'
import { PlaceMap } from './slot-map.js'
import { type Move, moved, type Seats } from './slots.js'

export class Table<T extends { readonly seq: number }> extends PlaceMap<T> {
  /** Of the entries; 0 where there is none. */
  private seqs: Uint32Array

  constructor(seats: Seats) {
    super(seats)
    this.seqs = new Uint32Array(seats.count)
  }

  /** 0 where there is none. */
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

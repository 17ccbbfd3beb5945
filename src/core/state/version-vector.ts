/** The version vector: the highest known sequence number of each origin, stored by slot. */

import { type Column, type Move, moved, type Seats } from '../collections/slots.js'
import { NO_UID, type Uid } from '../model/address.js'

/** Read access to a version vector, either this node's or a peer's. */
export interface Knowledge {
  /** Returns undefined for an unknown origin. */
  get(origin: Uid): number | undefined
  has(origin: Uid): boolean
}

export class VersionVector implements Column, Knowledge {
  private seqs: Uint32Array

  constructor(private readonly seats: Seats) {
    this.seqs = new Uint32Array(seats.count)
    seats.add(this)
  }

  get size(): number {
    return this.seqs.reduce((count, seq) => (seq === 0 ? count : count + 1), 0)
  }

  get(origin: Uid): number | undefined {
    const place = this.seats.placeOf(origin)
    return place === undefined ? undefined : this.seqs[place] || undefined
  }

  has(origin: Uid): boolean {
    return this.get(origin) !== undefined
  }

  /** Returns 0 for an unknown origin. */
  at(place: number): number {
    return this.seqs[place] as number
  }

  put(place: number, seq: number): void {
    this.seqs[place] = seq
  }

  /**
   * Returns, in uid order, the components above `seqMax`, plus those of `origin` and of uids up to `floor`.
   */
  above(seqMax: number, floor: Uid = NO_UID, origin: Uid = NO_UID): [origin: Uid, seq: number][] {
    const { seqs } = this
    const own = this.seats.placeOf(origin)
    const { uids } = this.seats.roster
    const chosen: [Uid, number][] = []
    let old = 0
    while (old < uids.length && (uids[old] as Uid) <= floor) old++
    for (let place = 0; place < uids.length; place++) {
      const seq = seqs[place] as number
      if (seq > (place < old || place === own ? 0 : seqMax)) chosen.push([uids[place] as Uid, seq])
    }
    return chosen
  }

  *[Symbol.iterator](): Generator<[Uid, number], undefined> {
    const { uids } = this.seats.roster
    for (let place = 0; place < this.seqs.length; place++) {
      const seq = this.at(place)
      if (seq !== 0) yield [uids[place] as Uid, seq]
    }
    return undefined
  }

  reseat(move: Move): void {
    this.seqs = moved(this.seqs, move)
  }
}

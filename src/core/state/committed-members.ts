/**
 * The committed members: those that every voting member is known to see as up. A member leaves the set only
 * when it is removed. The leader commits members in the step in which it announces that an epoch is fully
 * acknowledged, so a node that has the announcement also has the set. `Delta.settled` carries it.
 */

import { Table } from '../collections/entry-table.js'
import type { Seats } from '../collections/slots.js'
import type { Uid } from '../model/address.js'

type Stamp = readonly [origin: Uid, seq: number]

interface Entry {
  readonly seq: 1
  /** A node that has these stamps knows that the member is committed. Empty if no stamp implies it. */
  readonly told: readonly Stamp[]
}

function isLacked({ told }: Entry, lacks: (origin: Uid, seq: number) => boolean): boolean {
  return told.length === 0 || told.some(([origin, seq]) => lacks(origin, seq))
}

export class Settled {
  /** Incremented when a member is added. */
  version = 0
  private readonly entries: Table<Entry>
  private latest: Entry = { seq: 1, told: [] }

  constructor(private readonly seats: Seats) {
    this.entries = new Table<Entry>(seats)
  }

  get size(): number {
    return this.entries.size
  }

  has(uid: Uid): boolean {
    return this.entries.size > 0 && this.entries.has(uid)
  }

  hasPlace(place: number): boolean {
    return this.entries.at(place) !== undefined
  }

  /** Commits the member in an allocated slot. Members committed together share one list of stamps. */
  put(place: number, told: readonly Stamp[]): void {
    if (this.latest.told !== told) this.latest = { seq: 1, told }
    this.entries.put(place, this.latest)
    this.version++
  }

  delete(uid: Uid): void {
    this.entries.delete(uid)
  }

  /** Returns the members that a peer may not know to be committed, given which stamps it `lacks`. */
  unknownTo(lacks: (origin: Uid, seq: number) => boolean): Uid[] {
    const unknown: Uid[] = []
    let known: Entry | undefined
    let lacked: Entry | undefined
    const { uids } = this.seats.roster
    for (let place = 0; place < uids.length; place++) {
      const entry = this.entries.at(place)
      if (entry === undefined || entry === known) continue
      if (entry === lacked || isLacked(entry, lacks)) {
        lacked = entry
        unknown.push(uids[place] as Uid)
      } else known = entry
    }
    return unknown
  }
}

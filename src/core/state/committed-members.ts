/**
 * Members that all who count know to be up: a set that only grows, while they live. The leader tells of them in the step in which it says
 * that all have reported, so that whoever knows that word knows them too.
 */

import { Table } from '../collections/entry-table.js'
import type { Seats } from '../collections/slots.js'
import type { Uid } from '../model/address.js'

type Stamp = readonly [origin: Uid, seq: number]

interface Entry {
  readonly seq: 1
  /** Whoever knows these knows the member to be settled; empty where nothing says so. */
  readonly told: readonly Stamp[]
}

function isLacked({ told }: Entry, lacks: (origin: Uid, seq: number) => boolean): boolean {
  return told.length === 0 || told.some(([origin, seq]) => lacks(origin, seq))
}

export class Settled {
  /** Rises when one is added. */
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

  /** `place` must be one. Members that are told together are given the same list. */
  put(place: number, told: readonly Stamp[]): void {
    if (this.latest.told !== told) this.latest = { seq: 1, told }
    this.entries.put(place, this.latest)
    this.version++
  }

  delete(uid: Uid): void {
    this.entries.delete(uid)
  }

  /** Those of whom a node need not have heard that lacks what `lacks` says. */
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

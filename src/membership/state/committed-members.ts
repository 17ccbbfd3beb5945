/**
 * The committed members: those that every voting member is known to see as up. A member leaves the set only
 * when it is removed. The leader commits members in the step in which it announces that an epoch is fully
 * acknowledged, so a node that has the announcement also has the set. `Delta.settled` carries it.
 *
 * A side needs a quorum of these members too, because only one side of a partition may know of a promotion
 * (`quorum/voting-members.ts`).
 */

import type { Uid } from '../../base/address.js'
import { EntryTable } from '../collections/entry-table.js'
import type { Slots } from '../collections/slots.js'

type Stamp = readonly [origin: Uid, seq: number]

interface Entry {
  readonly seq: 1
  /** A node that has these stamps knows that the member is committed. Empty if no stamp implies it. */
  readonly impliedBy: readonly Stamp[]
}

function isLacked({ impliedBy }: Entry, lacks: (origin: Uid, seq: number) => boolean): boolean {
  return impliedBy.length === 0 || impliedBy.some(([origin, seq]) => lacks(origin, seq))
}

export class CommittedMembers {
  /** Incremented when a member is added. */
  version = 0
  private readonly entries: EntryTable<Entry>
  private latest: Entry = { seq: 1, impliedBy: [] }

  constructor(private readonly slots: Slots) {
    this.entries = new EntryTable<Entry>(slots)
  }

  get size(): number {
    return this.entries.size
  }

  has(uid: Uid): boolean {
    return this.entries.size > 0 && this.entries.has(uid)
  }

  hasSlot(slot: number): boolean {
    return this.entries.at(slot) !== undefined
  }

  /** Commits the member in an allocated slot. Members committed together share one list of stamps. */
  put(slot: number, impliedBy: readonly Stamp[]): void {
    if (this.latest.impliedBy !== impliedBy) this.latest = { seq: 1, impliedBy }
    this.entries.put(slot, this.latest)
    this.version++
  }

  delete(uid: Uid): void {
    this.entries.delete(uid)
  }

  /** Returns the members that a peer may not know to be committed, given which stamps it `lacks`. */
  unknownTo(lacks: (origin: Uid, seq: number) => boolean): Uid[] {
    const unknown: Uid[] = []
    // Members that were committed together share an entry, so remember the last one with each result.
    let known: Entry | undefined
    let lacked: Entry | undefined
    const { uids } = this.slots.uidIndex
    for (let slot = 0; slot < uids.length; slot++) {
      const entry = this.entries.at(slot)
      if (entry === undefined || entry === known) continue
      if (entry === lacked || isLacked(entry, lacks)) {
        lacked = entry
        unknown.push(uids[slot] as Uid)
      } else known = entry
    }
    return unknown
  }
}

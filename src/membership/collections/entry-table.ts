/**
 * A `SlotMap` of versioned entries. It keeps their sequence numbers in a typed array, so that a merge can
 * compare versions without loading the entries.
 */
import type { Uid } from '../../base/address.js'
import { SlotMap } from './slot-map.js'
import { reindexed, type SlotMove, type Slots } from './slots.js'

export class EntryTable<T extends { readonly seq: number }> extends SlotMap<T> {
  /** The sequence number of the entry in each slot, or 0 if the slot is empty. */
  private seqs: Uint32Array

  constructor(slots: Slots) {
    super(slots)
    this.seqs = new Uint32Array(slots.count)
  }

  /** Returns the sequence number of the member's entry, or 0 if it has none. */
  seqOf(uid: Uid): number {
    const slot = this.slots.slotOf(uid)
    return slot === undefined ? 0 : (this.seqs[slot] as number)
  }

  override put(slot: number, entry: T): void {
    super.put(slot, entry)
    this.seqs[slot] = entry.seq
  }

  override delete(uid: Uid): boolean {
    const slot = this.slots.slotOf(uid)
    if (slot !== undefined) this.seqs[slot] = 0
    return super.delete(uid)
  }

  override reindex(move: SlotMove): void {
    super.reindex(move)
    this.seqs = reindexed(this.seqs, move)
  }
}

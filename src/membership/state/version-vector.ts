/**
 * The version vector: the highest known sequence number of each origin, stored by slot. An origin is a node
 * that has changed the replicated state, and its slot is its index in uid order. Peers exchange vectors to
 * find the changes that each lacks (`deltas.ts`).
 */

import { NO_UID, type Uid } from '../../base/address.js'
import { type Column, reindexed, type SlotMove, type Slots } from '../collections/slots.js'

/** Read access to a version vector, either this node's or a peer's. */
export interface VectorLookup {
  /** Returns undefined for an unknown origin. */
  get(origin: Uid): number | undefined
  has(origin: Uid): boolean
}

export class VersionVector implements Column, VectorLookup {
  private seqs: Uint32Array

  constructor(private readonly slots: Slots) {
    this.seqs = new Uint32Array(slots.count)
    slots.add(this)
  }

  get size(): number {
    return this.seqs.reduce((count, seq) => (seq === 0 ? count : count + 1), 0)
  }

  get(origin: Uid): number | undefined {
    const slot = this.slots.slotOf(origin)
    return slot === undefined ? undefined : this.seqs[slot] || undefined
  }

  has(origin: Uid): boolean {
    return this.get(origin) !== undefined
  }

  /** Returns 0 for an unknown origin. */
  at(slot: number): number {
    return this.seqs[slot] as number
  }

  put(slot: number, seq: number): void {
    this.seqs[slot] = seq
  }

  /**
   * Returns, in uid order, the components above `seqMax`, plus those of `origin` and of uids up to `floor`.
   */
  above(seqMax: number, floor: Uid = NO_UID, origin: Uid = NO_UID): [origin: Uid, seq: number][] {
    const { seqs } = this
    const originSlot = this.slots.slotOf(origin)
    const { uids } = this.slots.uidIndex
    const chosen: [Uid, number][] = []
    let firstAboveFloor = 0
    while (firstAboveFloor < uids.length && (uids[firstAboveFloor] as Uid) <= floor) firstAboveFloor++
    for (let slot = 0; slot < uids.length; slot++) {
      const seq = seqs[slot] as number
      if (seq > (slot < firstAboveFloor || slot === originSlot ? 0 : seqMax))
        chosen.push([uids[slot] as Uid, seq])
    }
    return chosen
  }

  *[Symbol.iterator](): Generator<[Uid, number], undefined> {
    const { uids } = this.slots.uidIndex
    for (let slot = 0; slot < this.seqs.length; slot++) {
      const seq = this.at(slot)
      if (seq !== 0) yield [uids[slot] as Uid, seq]
    }
    return undefined
  }

  reindex(move: SlotMove): void {
    this.seqs = reindexed(this.seqs, move)
  }
}

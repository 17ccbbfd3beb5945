/**
 * Records the order in which this node learned each item of the replicated state. A gossip link holds a
 * cursor into the log, and a push sends everything from the cursor on. This gives causal delivery: a node
 * that knows a change also knows everything its author knew.
 *
 * The log is compacted: each item has one position, and an update moves it to the end.
 *
 * An item is identified by its kind and by the *slot* (array index) of its member. The kind `vector` is a
 * bare stamp, and `settled` marks a member as committed (`committed-members.ts`).
 */

import type { Uid } from '../../base/address.js'
import { type Column, capacityFor, reindexed, type SlotMove, type Slots } from '../collections/slots.js'

export const ITEM_KINDS = [
  'member',
  'rows',
  'presence',
  'metadata',
  'broadcasts',
  'vector',
  'settled',
] as const
export type ItemKind = (typeof ITEM_KINDS)[number]

/** Neighbours tracked per bit mask. More bits would leave V8's fast small-integer range. */
const NEIGHBOURS_MAX = 30

/** Size of the ring buffer that finds the newest positions without a scan. Must be a power of two. */
const RECENT_SIZE = 256

/** The log positions of all items of one kind, indexed by slot. */
class KindPositions {
  /** 0 means that the item is not in the log. */
  positions: Float64Array
  /** One bit for each neighbour that sent us the item, and so does not need it back. */
  knownBy: Int32Array
  newest = 0

  constructor(count: number) {
    this.positions = new Float64Array(count)
    this.knownBy = new Int32Array(count)
  }

  reindex(move: SlotMove): void {
    this.positions = reindexed(this.positions, move)
    this.knownBy = reindexed(this.knownBy, move)
  }
}

export class ChangeLog implements Column {
  /** The number of entries ever learned from neighbours. A commit mark is not an entry. */
  learned = 0
  /** Each neighbour's bit in `knownBy`. */
  private readonly neighbours = new Map<Uid, number>()
  private next = 1
  private afterUrgent = 1
  /** Indexed by item kind, and allocated on first use. */
  private readonly byKind: (KindPositions | undefined)[] = ITEM_KINDS.map(() => undefined)
  /** Ring buffer of the newest items, each encoded as `slot * ITEM_KINDS.length + kind`, or -1. */
  private readonly recent = new Int32Array(RECENT_SIZE).fill(-1)

  constructor(private readonly slots: Slots) {
    slots.add(this)
  }

  /** The cursor of a link that has been sent everything. */
  get end(): number {
    return this.next
  }

  /** The lowest cursor of a link that has been sent every urgent change. */
  get urgentEnd(): number {
    return this.afterUrgent
  }

  /**
   * Moves an item to the end of the log. `from` is the neighbour that sent it, or undefined for a local
   * change. `isUrgent` means that other members must act on it.
   */
  append(kind: ItemKind, slot: number, from: Uid | undefined, isUrgent: boolean): void {
    const code = ITEM_KINDS.indexOf(kind)
    const ofKind = this.positionsOf(code)
    const position = this.next++
    if (from !== undefined && kind !== 'settled') this.learned++
    if (isUrgent) this.afterUrgent = this.next
    ofKind.positions[slot] = position
    ofKind.knownBy[slot] = from === undefined ? 0 : this.bitOf(from)
    ofKind.newest = position
    this.recent[position & (RECENT_SIZE - 1)] = slot * ITEM_KINDS.length + code
  }

  /** Records a change that is not urgent and has no item, so that links and rules notice it. */
  advance(): void {
    this.recent[this.next++ & (RECENT_SIZE - 1)] = -1
  }

  /**
   * Logs the stamp of `origin` in the place of an item that carried it and is about to be replaced. Only the
   * links that have yet to send the item then send the stamp.
   */
  leaveStamp(kind: ItemKind, slot: number, origin: number): void {
    const item = this.byKind[ITEM_KINDS.indexOf(kind)]
    const position = item?.positions[slot] ?? 0
    if (item === undefined || position === 0) return
    const code = ITEM_KINDS.indexOf('vector')
    const stamps = this.positionsOf(code)
    const before = stamps.positions[origin] as number
    stamps.knownBy[origin] = item.knownBy[slot]! & (before === 0 ? -1 : stamps.knownBy[origin]!)
    if (position < before) return
    stamps.positions[origin] = position
    stamps.newest = Math.max(stamps.newest, position)
    if (position >= this.next - RECENT_SIZE)
      this.recent[position & (RECENT_SIZE - 1)] = origin * ITEM_KINDS.length + code
  }

  forget(kind: ItemKind, slot: number): void {
    const ofKind = this.byKind[ITEM_KINDS.indexOf(kind)]
    if (ofKind !== undefined) ofKind.positions[slot] = 0
  }

  /**
   * Frees the kinds with no item at or after `cursor`, the lowest cursor in use. An idle cluster then spends
   * no memory on log positions.
   */
  truncate(cursor: number): void {
    for (const [code, ofKind] of this.byKind.entries())
      if (ofKind !== undefined && ofKind.newest < cursor) this.byKind[code] = undefined
  }

  /** Records that the neighbour sent an item that this node already had. */
  noteKnownBy(neighbour: Uid, kind: ItemKind, slot: number): void {
    const ofKind = this.byKind[ITEM_KINDS.indexOf(kind)]
    if (ofKind !== undefined) ofKind.knownBy[slot]! |= this.bitOf(neighbour)
  }

  /** Records that the neighbour has every item of this kind. */
  noteAllKnownBy(neighbour: Uid, kind: ItemKind): void {
    const ofKind = this.byKind[ITEM_KINDS.indexOf(kind)]
    if (ofKind === undefined) return
    const bit = this.bitOf(neighbour)
    for (let slot = 0; slot < ofKind.knownBy.length; slot++) ofKind.knownBy[slot]! |= bit
  }

  /** Visits the items at or after `cursor`, skipping those that the neighbour `except` sent. */
  since(cursor: number, except: Uid, visit: (kind: ItemKind, slot: number) => void): void {
    const bit = this.neighbours.get(except) ?? 0
    if (cursor < this.next - RECENT_SIZE) return this.scanAllSlots(cursor, bit, visit)
    for (let position = Math.max(cursor, 1); position < this.next; position++) {
      const item = this.recent[position & (RECENT_SIZE - 1)] as number
      if (item < 0) continue
      const code = item % ITEM_KINDS.length
      const slot = (item - code) / ITEM_KINDS.length
      const ofKind = this.byKind[code] as KindPositions
      // A different position means that the item was updated or forgotten since.
      if (ofKind.positions[slot] === position && ((ofKind.knownBy[slot] as number) & bit) === 0)
        visit(ITEM_KINDS[code] as ItemKind, slot)
    }
  }

  /** Whether the neighbour itself sent every item from `cursor` on. */
  isKnownBy(neighbour: Uid, cursor: number): boolean {
    let isKnown = true
    this.since(cursor, neighbour, () => {
      isKnown = false
    })
    return isKnown
  }

  reindex(move: SlotMove): void {
    for (const ofKind of this.byKind) ofKind?.reindex(move)
    if (move.unmoved === move.newSlots.length) return
    for (let i = 0; i < RECENT_SIZE; i++) {
      const item = this.recent[i] as number
      if (item < 0) continue
      const code = item % ITEM_KINDS.length
      const slot = move.newSlots[(item - code) / ITEM_KINDS.length] as number
      this.recent[i] = slot < 0 ? -1 : slot * ITEM_KINDS.length + code
    }
  }

  private scanAllSlots(cursor: number, bit: number, visit: (kind: ItemKind, slot: number) => void): void {
    for (let code = 0; code < this.byKind.length; code++) {
      const ofKind = this.byKind[code]
      if (ofKind === undefined || ofKind.newest < cursor) continue
      const { positions, knownBy } = ofKind
      for (let slot = 0; slot < positions.length; slot++) {
        const position = positions[slot] as number
        if (position !== 0 && position >= cursor && ((knownBy[slot] as number) & bit) === 0)
          visit(ITEM_KINDS[code] as ItemKind, slot)
      }
    }
  }

  private positionsOf(code: number): KindPositions {
    const known = this.byKind[code]
    if (known !== undefined) return known
    const ofKind = new KindPositions(capacityFor(this.slots.count))
    this.byKind[code] = ofKind
    return ofKind
  }

  private bitOf(neighbour: Uid): number {
    let bit = this.neighbours.get(neighbour)
    if (bit !== undefined) return bit
    if (this.neighbours.size === NEIGHBOURS_MAX) {
      // Out of bits: start over. The only cost is that a few items are sent twice.
      this.neighbours.clear()
      for (const ofKind of this.byKind) ofKind?.knownBy.fill(0)
    }
    bit = 1 << this.neighbours.size
    this.neighbours.set(neighbour, bit)
    return bit
  }
}

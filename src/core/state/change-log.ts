/**
 * The order in which a node learned what it knows. A link's cursor is a position in this log, and a push is
 * everything after it: so knowing a change implies knowing all that its author knew.
 * Each item has one position: learning something about it again moves it to the end.
 */

import { type Column, type Move, moved, type Seats } from '../collections/slots.js'
import type { Uid } from '../model/address.js'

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

/** Numbers of more bits are slower. */
const BITS = 30

/** So many of the newest positions are found without a search; a power of two. */
const RECENT = 256

/** Of one kind, by place. */
class Marks {
  /** 0: not in the log. */
  positions: Float64Array
  /** One bit for each neighbour that has told it, and need not be told. */
  knownBy: Int32Array
  newest = 0

  constructor(count: number) {
    this.positions = new Float64Array(count)
    this.knownBy = new Int32Array(count)
  }

  reseat(move: Move): void {
    this.positions = moved(this.positions, move)
    this.knownBy = moved(this.knownBy, move)
  }
}

export class LearnLog implements Column {
  /** The bit of each neighbour. */
  private readonly neighbours = new Map<Uid, number>()
  private next = 1
  private afterUrgent = 1
  /** By kind; undefined until there is something of it. */
  private readonly marks: (Marks | undefined)[] = ITEM_KINDS.map(() => undefined)
  /** Kind and place of the item that took each of the newest positions: `place * ITEM_KINDS.length + kind`, -1 for none. */
  private readonly recent = new Int32Array(RECENT).fill(-1)

  constructor(private readonly seats: Seats) {
    seats.add(this)
  }

  /** The cursor of a link that has been told everything. */
  get end(): number {
    return this.next
  }

  /** The least cursor of a link that has been told everything that others must act upon. */
  get urgentEnd(): number {
    return this.afterUrgent
  }

  /** Undefined `from`: a change of our own. `isUrgent`: others must act upon it. */
  append(kind: ItemKind, place: number, from: Uid | undefined, isUrgent: boolean): void {
    const code = ITEM_KINDS.indexOf(kind)
    const marks = this.marksOf(code)
    const position = this.next++
    if (isUrgent) this.afterUrgent = this.next
    marks.positions[place] = position
    marks.knownBy[place] = from === undefined ? 0 : this.bitOf(from)
    marks.newest = position
    this.recent[position & (RECENT - 1)] = place * ITEM_KINDS.length + code
  }

  forget(kind: ItemKind, place: number): void {
    const marks = this.marks[ITEM_KINDS.indexOf(kind)]
    if (marks !== undefined) marks.positions[place] = 0
  }

  /** No cursor lies before this one any more. A cluster at rest needs no memory for the order in which it learned all that it knows. */
  letGo(cursor: number): void {
    for (const [code, marks] of this.marks.entries())
      if (marks !== undefined && marks.newest < cursor) this.marks[code] = undefined
  }

  /** The neighbour has told what is known already. */
  noteKnownBy(neighbour: Uid, kind: ItemKind, place: number): void {
    const marks = this.marks[ITEM_KINDS.indexOf(kind)]
    if (marks !== undefined) marks.knownBy[place]! |= this.bitOf(neighbour)
  }

  /** The neighbour has told all that is known of this kind. */
  noteAllKnownBy(neighbour: Uid, kind: ItemKind): void {
    const marks = this.marks[ITEM_KINDS.indexOf(kind)]
    if (marks === undefined) return
    const bit = this.bitOf(neighbour)
    for (let place = 0; place < marks.knownBy.length; place++) marks.knownBy[place]! |= bit
  }

  /** Visits items at or after `cursor`, without those that `except` has told. */
  since(cursor: number, except: Uid, visit: (kind: ItemKind, place: number) => void): void {
    const bit = this.neighbours.get(except) ?? 0
    if (cursor < this.next - RECENT) return this.search(cursor, bit, visit)
    for (let position = Math.max(cursor, 1); position < this.next; position++) {
      const item = this.recent[position & (RECENT - 1)] as number
      if (item < 0) continue
      const code = item % ITEM_KINDS.length
      const place = (item - code) / ITEM_KINDS.length
      const marks = this.marks[code] as Marks
      // Else it has been learned again since, or forgotten.
      if (marks.positions[place] === position && ((marks.knownBy[place] as number) & bit) === 0)
        visit(ITEM_KINDS[code] as ItemKind, place)
    }
  }

  /** Whether the neighbour has told all items from `cursor` on. */
  isKnownBy(neighbour: Uid, cursor: number): boolean {
    let isKnown = true
    this.since(cursor, neighbour, () => {
      isKnown = false
    })
    return isKnown
  }

  reseat(move: Move): void {
    for (const marks of this.marks) marks?.reseat(move)
    if (move.kept === move.now.length) return
    for (let i = 0; i < RECENT; i++) {
      const item = this.recent[i] as number
      if (item < 0) continue
      const code = item % ITEM_KINDS.length
      const place = move.now[(item - code) / ITEM_KINDS.length] as number
      this.recent[i] = place < 0 ? -1 : place * ITEM_KINDS.length + code
    }
  }

  private search(cursor: number, bit: number, visit: (kind: ItemKind, place: number) => void): void {
    for (let code = 0; code < this.marks.length; code++) {
      const marks = this.marks[code]
      if (marks === undefined || marks.newest < cursor) continue
      const { positions, knownBy } = marks
      for (let place = 0; place < positions.length; place++) {
        const position = positions[place] as number
        if (position !== 0 && position >= cursor && ((knownBy[place] as number) & bit) === 0)
          visit(ITEM_KINDS[code] as ItemKind, place)
      }
    }
  }

  private marksOf(code: number): Marks {
    const known = this.marks[code]
    if (known !== undefined) return known
    const marks = new Marks(this.seats.count)
    this.marks[code] = marks
    return marks
  }

  private bitOf(neighbour: Uid): number {
    let bit = this.neighbours.get(neighbour)
    if (bit !== undefined) return bit
    if (this.neighbours.size === BITS) {
      // There have been many over time. To forget who knows what costs a few words said twice.
      this.neighbours.clear()
      for (const marks of this.marks) marks?.knownBy.fill(0)
    }
    bit = 1 << this.neighbours.size
    this.neighbours.set(neighbour, bit)
    return bit
  }
}

/**
 * Assigns an array index (a slot) to every uid that this node knows, in uid order. Per-member data is stored
 * in parallel arrays (columns), which are reindexed together when a uid is added or released.
 */
import type { Uid } from '../model/address.js'
import { type Roster, rosterOf } from './uid-index.js'

/** Maps between the slots before and after a change. -1 means that there is no corresponding slot. */
export interface Move {
  /** The old slot of each new slot. */
  readonly former: Int32Array
  /** The new slot of each old slot. */
  readonly now: Int32Array
  /**
   * The number of leading slots that did not move. Usually all of them, since joiners have the highest uids.
   */
  readonly kept: number
}

export interface Column {
  reseat(move: Move): void
}

/** Spare capacity of a column, as a fraction of its length and at most. It lets most joins avoid a copy. */
const SPARE_SHARE = 0.25
const SPARE_MAX = 256

/** Returns a numeric column with its values at their new slots. New and spare slots hold 0. */
export function moved<T extends Uint32Array | Int32Array | Float64Array>(values: T, move: Move): T {
  const { former, now, kept } = move
  if (kept === now.length && former.length <= values.length) return values
  const make = values.constructor as new (length: number) => T
  const into = new make(former.length + Math.min(Math.ceil(former.length * SPARE_SHARE), SPARE_MAX))
  into.set(values.subarray(0, kept))
  for (let place = kept; place < former.length; place++) {
    const from = former[place] as number
    if (from >= 0) into[place] = values[from] as number
  }
  return into
}

/** Like `reindexed`, for a plain array with exactly one element per slot. */
export function movedList<T>(values: (T | undefined)[], { former, now, kept }: Move): (T | undefined)[] {
  if (kept === now.length && former.length <= kept + SPARE_MAX) {
    while (values.length < former.length) values.push(undefined)
    return values
  }
  // Preallocate: an array that grows by itself takes 50% more memory.
  const into = new Array<T | undefined>(former.length)
  for (let place = 0; place < former.length; place++) {
    const from = former[place] as number
    into[place] = from < 0 ? undefined : values[from]
  }
  return into
}

export class Seats {
  roster: Roster = rosterOf([])
  private readonly columns: Column[] = []

  /** Registers a column to be reindexed. The column must start with `count` slots. */
  add(column: Column): void {
    this.columns.push(column)
  }

  get count(): number {
    return this.roster.uids.length
  }

  placeOf(uid: Uid): number | undefined {
    return this.roster.placeOf(uid)
  }

  /** Allocates slots for the uids that have none. Each call is O(members), so batch them. */
  seat(uids: readonly Uid[]): void {
    const newcomers = uids
      .toSorted()
      .filter((uid, i, sorted) => uid !== sorted[i + 1] && this.placeOf(uid) === undefined)
    if (newcomers.length === 0) return
    const before = this.roster.uids
    const former = new Int32Array(before.length + newcomers.length).fill(-1)
    const after: Uid[] = []
    let next = 0
    for (let place = 0; place < before.length; place++) {
      const uid = before[place] as Uid
      while (next < newcomers.length && (newcomers[next] as Uid) < uid) after.push(newcomers[next++] as Uid)
      former[after.length] = place
      after.push(uid)
    }
    while (next < newcomers.length) after.push(newcomers[next++] as Uid)
    this.move(after, former)
  }

  /** Frees the uid's slot and drops its value from every column. */
  unseat(uid: Uid): void {
    const place = this.placeOf(uid)
    if (place === undefined) return
    const after = this.roster.uids.toSpliced(place, 1)
    const former = new Int32Array(after.length)
    for (let i = 0; i < after.length; i++) former[i] = i < place ? i : i + 1
    this.move(after, former)
  }

  private move(uids: readonly Uid[], former: Int32Array): void {
    const now = new Int32Array(this.count).fill(-1)
    let kept = 0
    for (let place = 0; place < former.length; place++) {
      const from = former[place] as number
      if (from >= 0) now[from] = place
      if (from === place && kept === place) kept++
    }
    this.roster = rosterOf(uids)
    for (const column of this.columns) column.reseat({ former, now, kept })
  }
}

/** The places of all uids of which one node knows something, and the columns that are kept by these places. */
import type { Uid } from '../model/address.js'
import { type Roster, rosterOf } from './uid-index.js'

/** How places have moved: -1 where there is none. */
export interface Move {
  /** The old place of each new one. */
  readonly former: Int32Array
  /** The new place of each old one. */
  readonly now: Int32Array
  /** So many places, the first, are as they were: newcomers have the highest uids as a rule. */
  readonly kept: number
}

export interface Column {
  reseat(move: Move): void
}

/** Room for newcomers, so that most of them move nobody; of the places there are, and at most. */
const SPARE_SHARE = 0.25
const SPARE_MAX = 256

/** The same numbers at their new places; 0 for newcomers, and beyond the last place. */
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

/** The same of a list, which has as many entries as there are places. */
export function movedList<T>(values: (T | undefined)[], { former, now, kept }: Move): (T | undefined)[] {
  if (kept === now.length && former.length <= kept + SPARE_MAX) {
    while (values.length < former.length) values.push(undefined)
    return values
  }
  // Of the right length from the start: a list that grows by itself takes half as much again.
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

  /** From now on the column follows when places move. It begins with as many as there are now. */
  add(column: Column): void {
    this.columns.push(column)
  }

  get count(): number {
    return this.roster.uids.length
  }

  placeOf(uid: Uid): number | undefined {
    return this.roster.placeOf(uid)
  }

  /** Gives those a place that have none. Costs a pass over everybody: many at once are no dearer than one. */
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

  /** Takes the place away, and with it what lies there in every column. */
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

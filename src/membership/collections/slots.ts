/**
 * Assigns an array index (a slot) to every uid that this node knows, in uid order. Per-member data is stored
 * in parallel arrays (columns), which are reindexed together when a uid is added or released.
 */
import type { Uid } from '../../base/address.js'
import { sameUids, type UidIndex, uidIndexOf } from './uid-index.js'

/** Maps between the slots before and after a change. -1 means that there is no corresponding slot. */
export interface SlotMove {
  /** The old slot of each new slot. */
  readonly oldSlots: Int32Array
  /** The new slot of each old slot. */
  readonly newSlots: Int32Array
  /**
   * The number of leading slots that did not move. Usually all of them, since joiners have the highest uids.
   */
  readonly unmoved: number
}

export interface Column {
  reindex(move: SlotMove): void
}

/** Spare capacity of a column, as a fraction of its length and at most. It lets most joins avoid a copy. */
const SPARE_SHARE = 0.25
const SPARE_MAX = 64

export function capacityFor(count: number): number {
  return count + Math.min(Math.ceil(count * SPARE_SHARE), SPARE_MAX)
}

/** Returns a numeric column with its values at their new slots, in place if they fit. New and spare slots hold 0. */
export function reindexed<T extends Uint32Array | Int32Array | Float64Array>(values: T, move: SlotMove): T {
  const { oldSlots, newSlots, unmoved } = move
  let into = values
  if (oldSlots.length < newSlots.length || oldSlots.length > values.length) {
    into = new (values.constructor as new (length: number) => T)(capacityFor(oldSlots.length))
    into.set(values.subarray(0, unmoved))
  }
  // From the end, because an allocation moves values up.
  for (let slot = oldSlots.length - 1; slot >= unmoved; slot--) {
    const from = oldSlots[slot] as number
    into[slot] = from < 0 ? 0 : (values[from] as number)
  }
  return into
}

/** Like `reindexed`, for a plain array with exactly one element per slot. */
export function reindexedList<T>(
  values: (T | undefined)[],
  { oldSlots, newSlots, unmoved }: SlotMove,
): (T | undefined)[] {
  if (unmoved === newSlots.length && oldSlots.length <= unmoved + SPARE_MAX) {
    while (values.length < oldSlots.length) values.push(undefined)
    return values
  }
  // Preallocate: an array that grows by itself takes 50% more memory. V8 keeps the spare capacity.
  const into = new Array<T | undefined>(capacityFor(oldSlots.length))
  into.length = oldSlots.length
  for (let slot = 0; slot < oldSlots.length; slot++) {
    const from = oldSlots[slot] as number
    into[slot] = from < 0 ? undefined : values[from]
  }
  return into
}

interface Transition extends SlotMove {
  readonly after: UidIndex
}

/** The last allocation. The nodes of one process make the same one in turn. */
let lastAllocation:
  | { readonly before: UidIndex; readonly uids: readonly Uid[]; readonly transition: Transition }
  | undefined

export class Slots {
  uidIndex: UidIndex = uidIndexOf([])
  private readonly columns: Column[] = []

  /** Registers a column to be reindexed. The column must start with `count` slots. */
  add(column: Column): void {
    this.columns.push(column)
  }

  get count(): number {
    return this.uidIndex.uids.length
  }

  slotOf(uid: Uid): number | undefined {
    return this.uidIndex.slotOf(uid)
  }

  /** Allocates slots for the uids that have none. Each call is O(members), so batch them. */
  allocate(uids: readonly Uid[]): void {
    if (lastAllocation?.before === this.uidIndex && sameUids(lastAllocation.uids, uids))
      return this.apply(lastAllocation.transition)
    const added = uids
      .toSorted()
      .filter((uid, i, sorted) => uid !== sorted[i + 1] && this.slotOf(uid) === undefined)
    if (added.length === 0) return
    const before = this.uidIndex.uids
    const oldSlots = new Int32Array(before.length + added.length).fill(-1)
    const after: Uid[] = []
    let next = 0
    for (let slot = 0; slot < before.length; slot++) {
      const uid = before[slot] as Uid
      while (next < added.length && (added[next] as Uid) < uid) after.push(added[next++] as Uid)
      oldSlots[after.length] = slot
      after.push(uid)
    }
    while (next < added.length) after.push(added[next++] as Uid)
    lastAllocation = { before: this.uidIndex, uids, transition: this.transitionTo(after, oldSlots) }
    this.apply(lastAllocation.transition)
  }

  /** Frees the uid's slot and drops its value from every column. */
  release(uid: Uid): void {
    const slot = this.slotOf(uid)
    if (slot === undefined) return
    const after = this.uidIndex.uids.toSpliced(slot, 1)
    const oldSlots = new Int32Array(after.length)
    for (let i = 0; i < after.length; i++) oldSlots[i] = i < slot ? i : i + 1
    this.apply(this.transitionTo(after, oldSlots))
  }

  private transitionTo(uids: readonly Uid[], oldSlots: Int32Array): Transition {
    const newSlots = new Int32Array(this.count).fill(-1)
    let unmoved = 0
    for (let slot = 0; slot < oldSlots.length; slot++) {
      const from = oldSlots[slot] as number
      if (from >= 0) newSlots[from] = slot
      if (from === slot && unmoved === slot) unmoved++
    }
    return { after: uidIndexOf(uids), oldSlots, newSlots, unmoved }
  }

  private apply(transition: Transition): void {
    this.uidIndex = transition.after
    for (const column of this.columns) column.reindex(transition)
  }
}

/**
 * The states of one shard's entities, which are recorded only with `remember`. Running entities then restart
 * when the shard moves; passivated (`resting`) ones start with their next message.
 *
 * A checkpoint copies no state: its bytes are written later, if at all, while entities keep changing. An undo
 * log lets it reconstruct the entries as they were.
 */
import { type ShellClock, systemClock } from '../../../base/time/clock.js'
import type { Checkpoint } from '../../snapshots/changes/checkpoint.js'
import { inSlices, type Sliced, visitAll } from '../../snapshots/changes/slices.js'
import { changeOf } from '../../snapshots/format/change.js'
import { type Entry, entryBytes, isOwn, readTable, writeTable } from '../../snapshots/format/entity-table.js'
import { SNAPSHOT_LIMITS } from '../../snapshots/limits.js'
import type { UnitState } from '../lifecycle/state-writer.js'

type State = Uint8Array | undefined

/** The entries that were replaced between two checkpoints. It lives as long as an earlier checkpoint does. */
interface Undo {
  readonly entries: Map<string, Entry | undefined>
  next: Undo | undefined
}

/** The entries of a table as they were at one moment. */
export interface FrozenEntries {
  entries(): Iterable<Entry>
  /** Call it once. */
  release(): void
}

export class EntityStates implements UnitState {
  /** Called when the state of an entity is replaced or deleted. */
  onChange: (id: string, state: State) => void = () => {}
  readonly #clock: ShellClock
  #entries = new Map<string, Entry>()
  #undo: Undo = { entries: new Map(), next: undefined }
  /** A second log, for `freeze`. Its links are rare, so it does not keep every saved version of an entry. */
  #frozen: Undo | undefined
  #frozenCount = 0
  #revision = 0
  #size = 0
  #passivatedCount = 0
  /** The entries that are no entities. See `MessageTable`. */
  ownCount = 0

  /** `observe` sees each state that is loaded or recorded. */
  constructor(
    clock = systemClock,
    private readonly observe?: (state: State) => void,
  ) {
    this.#clock = clock
  }

  /** Reads the shard's last snapshot. Call it first. */
  *load(snapshot: Uint8Array): Sliced<void> {
    this.#entries = yield* readTable(snapshot)
    yield* visitAll(this.#entries.values(), SNAPSHOT_LIMITS.sliceEntries, (entry) =>
      this.#adjustTotals(entry, 1),
    )
  }

  get revision(): number {
    return this.#revision
  }

  get entries(): Iterable<Entry> {
    return this.#entries.values()
  }

  get own(): Iterable<Entry> {
    return [...this.#entries.values()].filter(({ id }) => isOwn(id))
  }

  get running(): Iterable<string> {
    return this.#ids(false)
  }

  get resting(): Iterable<string> {
    return this.#ids(true)
  }

  get restingCount(): number {
    return this.#passivatedCount
  }

  /** The entity's last recorded state. */
  of(id: string): State {
    return this.#entries.get(id)?.state
  }

  /** Marks the entity as running, with its previous state. */
  wake(id: string): void {
    const last = this.#entries.get(id)
    if (last?.isPassivated !== false) this.#replace(id, last, { id, state: last?.state, isPassivated: false })
  }

  /** Records the state of a running entity. */
  record(id: string, state: State): void {
    const last = this.#entries.get(id)
    if (last?.isPassivated === false && isSameState(last.state, state)) return
    this.#replace(id, last, { id, state: state && new Uint8Array(state), isPassivated: false })
  }

  /** Marks the entity as passivated. One without state is removed. */
  passivate(id: string, state: State): void {
    this.put(id, state && new Uint8Array(state), true)
  }

  /** Takes over the bytes without a copy. Undefined removes the entity. */
  put(id: string, state: State, isPassivated: boolean): void {
    const last = this.#entries.get(id)
    if (last !== undefined || state !== undefined)
      this.#replace(id, last, state && { id, state, isPassivated })
  }

  checkpoint(): Checkpoint {
    const change = changeOf(this.#undo.entries.keys(), this.#entries, this.#size)
    const undo: Undo = { entries: new Map(), next: undefined }
    this.#undo.next = undo
    this.#undo = undo
    return {
      size: this.#size,
      change,
      bytes: () => inSlices(writeTable(this.#entriesBefore(undo)), this.#clock),
    }
  }

  freeze(): FrozenEntries {
    const undo: Undo = { entries: new Map(), next: undefined }
    if (this.#frozen !== undefined) this.#frozen.next = undo
    this.#frozen = undo
    this.#frozenCount += 1
    const release = () => {
      if (--this.#frozenCount === 0) this.#frozen = undefined
    }
    return { entries: () => this.#entriesBefore(undo), release }
  }

  /** The entries as they were when `first` began. Changes during the iteration do not affect it. */
  *#entriesBefore(first: Undo): Generator<Entry> {
    const former = new Map<string, Entry | undefined>()
    for (let undo: Undo | undefined = first; undo !== undefined; undo = undo.next)
      for (const [id, entry] of undo.entries) if (!former.has(id)) former.set(id, entry)
    for (const entry of [...this.#entries.values()]) if (!former.has(entry.id)) yield entry
    for (const entry of former.values()) if (entry !== undefined) yield entry
  }

  #replace(id: string, last: Entry | undefined, next: Entry | undefined): void {
    if (!this.#undo.entries.has(id)) this.#undo.entries.set(id, last)
    if (this.#frozen?.entries.has(id) === false) this.#frozen.entries.set(id, last)
    if (next === undefined) this.#entries.delete(id)
    else this.#entries.set(id, next)
    this.#adjustTotals(last, -1)
    this.#adjustTotals(next, 1)
    this.#revision += 1
    if (last?.state !== next?.state && !isOwn(id)) this.onChange(id, next?.state)
  }

  #adjustTotals(entry: Entry | undefined, sign: 1 | -1): void {
    if (entry === undefined) return
    this.#size += sign * entryBytes(entry)
    if (isOwn(entry.id)) {
      this.ownCount += sign
      return
    }
    if (sign === 1) this.observe?.(entry.state)
    if (entry.isPassivated) this.#passivatedCount += sign
  }

  *#ids(arePassivated: boolean): Generator<string> {
    for (const { id, isPassivated } of this.#entries.values())
      if (isPassivated === arePassivated && !isOwn(id)) yield id
  }
}

export function isSameState(a: State, b: State): boolean {
  return a === undefined || b === undefined ? a === b : Buffer.compare(a, b) === 0
}

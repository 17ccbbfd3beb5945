/**
 * The snapshot of a singleton or job. It is the unit's record, unless the unit also has entries. Then it is a table, as
 * that of a shard, so that a save does not rewrite them all.
 */
import type { ShellClock } from '../../../base/time/clock.js'
import { type Checkpoint, wholeCheckpoint } from '../../snapshots/changes/checkpoint.js'
import { atOnce, inSlices } from '../../snapshots/changes/slices.js'
import { bufferOf, type Entry, isOwn, writeTable } from '../../snapshots/format/entity-table.js'
import type { UnitState } from '../lifecycle/state-writer.js'
import { EntityStates, type FrozenEntries } from '../sharding/entity-states.js'
import { readRecord } from '../state/stored-record.js'
import type { EntryStore } from './message-table.js'

/** The only running entry, so the first of the table. */
const MARKER: Entry = { id: 'skein: a state with messages', state: undefined, isPassivated: false }
const TABLE_START = atOnce(writeTable([MARKER]))
const RECORD_ID = 'state'

export class SingleTable implements UnitState, EntryStore {
  revision = 0
  /** The snapshot of a unit that must write, although it has no record. */
  placeholder: Uint8Array | undefined
  #record: Uint8Array | undefined
  /** Whether the last snapshot was a table. */
  #isTable = false

  private constructor(readonly states: EntityStates) {}

  static async load(snapshot: Uint8Array | undefined, clock: ShellClock): Promise<SingleTable> {
    const table = new SingleTable(new EntityStates(clock))
    table.#isTable =
      snapshot !== undefined && bufferOf(snapshot).subarray(0, TABLE_START.length).equals(TABLE_START)
    if (table.#isTable) await inSlices(table.states.load(snapshot!), clock)
    table.#record = table.#isTable ? table.states.of(RECORD_ID) : snapshot
    return table
  }

  get record(): Uint8Array | undefined {
    return this.#record
  }

  set record(record: Uint8Array | undefined) {
    this.#record = record
    this.revision += 1
  }

  get own(): Iterable<Entry> {
    return this.states.own
  }

  get ownCount(): number {
    return this.states.ownCount
  }

  of(id: string): Uint8Array | undefined {
    return this.states.of(id)
  }

  put(id: string, bytes: Uint8Array | undefined): void {
    if (bytes !== this.of(id)) this.revision += 1
    this.states.put(id, bytes, true)
  }

  freeze(unit: string): FrozenEntries {
    const [{ record }, { entries, release }] = [this, this.states.freeze()]
    // An untouched initial state is none.
    const state = record === undefined || readRecord(record).isInitial ? undefined : record
    const own = () => [...entries()].filter(({ id }) => isOwn(id))
    return { entries: () => [{ id: unit, state, isPassivated: true }, ...own()], release }
  }

  checkpoint(): Checkpoint {
    const wasTable = this.#isTable
    this.#isTable = this.ownCount > 0
    const checkpoint = this.#isTable ? this.#asTable() : wholeCheckpoint(this.#record ?? this.placeholder!)
    // A change does not apply to the other form.
    return wasTable === this.#isTable ? checkpoint : { ...checkpoint, change: undefined }
  }

  #asTable(): Checkpoint {
    const { states, record } = this
    states.wake(MARKER.id)
    if (record !== states.of(RECORD_ID)) states.put(RECORD_ID, record, true)
    return states.checkpoint()
  }
}

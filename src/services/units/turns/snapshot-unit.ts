/** A hosted unit with a hand-written `snapshot` that saves before each response. */

import { andThen, type NowOrLater } from '../../../base/platform/now-or-later.js'
import { Deferred } from '../../../base/time/deferred.js'
import { isBytes, notBytes } from '../../../messaging/bytes.js'
import { RequestDeclined, textOf } from '../../../messaging/failures.js'
import { wholeCheckpoint } from '../../snapshots/changes/checkpoint.js'
import { wrapHandler } from '../delivery/in-place.js'
import type { HostOptions } from '../host-options.js'
import { nothingToSave, type Save, type SaveReceipt, withReceipt } from '../save.js'
import { isSameState } from '../sharding/entity-states.js'
import { readOnlyTest } from '../state/read-only.js'
import { SaveGate } from '../state/save-gate.js'
import type { RunningUnit, SaveState, UnitAnswer, UnitContext, UnitProgram } from '../unit.js'
import { type SnapshotSlot, SnapshotState } from './snapshot-state.js'
import type { Turn } from './turn.js'

export function snapshotUnit<State>(
  options: HostOptions<State>,
  copies: () => SaveReceipt['copies'],
): UnitProgram['start'] {
  return (context, stored, saveState) => new SnapshotUnit(options, context, stored, saveState!).start(copies)
}

class SnapshotUnit<State> implements SnapshotSlot {
  #state!: State
  #turns = new SnapshotState(this)
  /** Defined from an undo until the state is loaded again. */
  #discarded: { readonly cause: unknown } | undefined
  /** The numbers of the last requested and the last recorded snapshot, which may complete out of order. */
  #lastRequested = 0
  #lastRecorded = 0
  readonly #written = { revision: 0, checkpoint: () => wholeCheckpoint(this.bytes!) }
  readonly #gate: SaveGate
  readonly #failure = new Deferred<never>()

  constructor(
    private readonly options: HostOptions<State>,
    private readonly context: UnitContext,
    private bytes: Uint8Array | undefined,
    saveState: SaveState,
  ) {
    this.#gate = new SaveGate(this.#written, saveState)
    this.#failure.promise.catch(() => {})
  }

  async start(copies: () => SaveReceipt['copies']): Promise<RunningUnit> {
    const { options, context } = this
    const { handle, stop } = options
    let isLoaded = false
    const saveNow = async () => {
      if (!isLoaded) throw nothingToSave(context.name, 'starting')
      if (this.#discarded !== undefined) throw this.#discarded.cause
      return this.#turns.save(() => this.#gate.save(context.name))
    }
    Object.assign(context, { save: withReceipt(saveNow, copies) satisfies Save })
    await this.#load()
    isLoaded = true
    const readsOnly = handle && readOnlyTest(handle)
    return {
      handle:
        handle &&
        wrapHandler(handle, (inner) => (borrowed: Uint8Array, turn: Turn) => {
          const prepared = this.#prepare()
          const bytes = prepared === undefined ? borrowed : new Uint8Array(borrowed)
          const handler = (): NowOrLater<UnitAnswer> => inner.call(options, this.#state, bytes, context)
          return andThen(prepared, () => this.#respond(turn, handler, readsOnly!(bytes)))
        }),
      save: async (kind, inTurn) => {
        await inTurn(async () => this.collect())
        return this.#gate.saveAll(kind)
      },
      work: options.run?.(this.#state, context),
      failure: this.#failure.promise,
      stop: stop && (() => stop.call(options, this.#state)),
    }
  }

  async #load(): Promise<void> {
    const { options, context, bytes } = this
    this.#state = await (bytes ? options.restore(new Uint8Array(bytes), context) : options.create(context))
  }

  /** An undo needs a record, and must not discard what `run` has done before this message. */
  #prepare(): NowOrLater<void> {
    const hasRun = this.options.run !== undefined
    if (this.#discarded !== undefined) return hasRun ? undefined : this.#reload()
    return hasRun || this.bytes === undefined ? this.collect() : undefined
  }

  async #reload(): Promise<void> {
    // A failed save of earlier messages goes back further.
    await this.#turns.pending?.catch(() => {})
    try {
      await this.options.stop?.(this.#state)
      await this.#load()
    } catch (error) {
      this.#failure.reject(error)
      return
    }
    this.#turns = new SnapshotState(this)
    this.#discarded = undefined
  }

  #respond(turn: Turn, handler: () => NowOrLater<UnitAnswer>, isReadOnly: boolean) {
    if (this.#discarded !== undefined) throw new RequestDeclined('it restarts from its last snapshot')
    return this.#turns.respond(turn, handler, isReadOnly)
  }

  record(): Uint8Array | undefined {
    return this.bytes
  }

  collect(): NowOrLater<void> {
    if (this.#discarded !== undefined) return undefined
    const sequence = ++this.#lastRequested
    return andThen(this.#snapshot(), (bytes) => {
      if (sequence < this.#lastRecorded) return
      this.#lastRecorded = sequence
      if (!isSameState(bytes, this.bytes)) this.#put(new Uint8Array(bytes))
    })
  }

  differs(): NowOrLater<boolean> {
    return andThen(this.#snapshot(), (bytes) => !isSameState(bytes, this.bytes))
  }

  whenSaved(): Promise<unknown> | undefined {
    return this.#gate.whenSaved(this.context.name)
  }

  discard(record: Uint8Array | undefined, cause: unknown): void {
    const { name } = this.context
    this.#discarded = { cause }
    this.#lastRecorded = ++this.#lastRequested
    if (record !== this.bytes) this.#put(record!)
    if (this.options.run === undefined) return
    // `run` has the discarded state. It restarts once the record is written, so that it loses no earlier work.
    const error = new Error(`${name} restarts to undo a message: ${textOf(cause)}`, { cause })
    const restart = () => this.#failure.reject(error)
    Promise.resolve(this.whenSaved()).then(restart, restart)
  }

  #put(bytes: Uint8Array): void {
    this.bytes = bytes
    this.#written.revision += 1
    this.#gate.changed(this.context.name)
  }

  #snapshot(): NowOrLater<Uint8Array> {
    const checked = (bytes: unknown) => {
      if (isBytes(bytes)) return bytes
      throw notBytes(bytes, `the snapshot of ${this.context.name}`)
    }
    const taken = this.options.snapshot(this.#state)
    return isBytes(taken) ? taken : Promise.resolve(taken).then(checked)
  }
}

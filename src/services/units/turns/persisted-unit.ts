/**
 * A singleton or job whose snapshot is one record. An undo replaces its instance without a new claim, so each
 * instance has its own context and signal.
 */
import { forgetAbort, sharedController, whenAborted } from '../../../base/options/signals.js'
import { inCleanContext } from '../../../base/platform/async-context.js'
import { andThen, type NowOrLater } from '../../../base/platform/now-or-later.js'
import { Deferred } from '../../../base/time/deferred.js'
import { isBytes, notBytes } from '../../../messaging/bytes.js'
import { RequestDeclined } from '../../../messaging/failures.js'
import { wrapHandler } from '../delivery/in-place.js'
import { type Mailbox, showCertificate } from '../delivery/mailbox.js'
import type { SingleTable } from '../exactly-once/single-table.js'
import type { HostOptions } from '../host-options.js'
import { isCode, unlessFenced } from '../lifecycle/errors.js'
import { nothingToSave, withReceipt } from '../save.js'
import { isSameState } from '../sharding/entity-states.js'
import type { TurnResult } from '../state/held-response.js'
import type { StateSlot } from '../state/live-state.js'
import { readOnlyTest } from '../state/read-only.js'
import { SaveGate } from '../state/save-gate.js'
import type { RunningUnit, SaveState, UnitContext } from '../unit.js'
import type { UnitService } from '../unit-service.js'
import {
  type Alongside,
  type CommitRules,
  Commits,
  discardedError,
  type InstanceState,
  type StateRecord,
} from './commits.js'
import type { Turn } from './turn.js'

export interface UnitState<Value> extends InstanceState<Value> {
  readonly value: Value
  /** The snapshot of a unit that must write, although it has no record. */
  placeholder?(): Uint8Array
}

export interface UnitDefinition<Value, State extends UnitState<Value> = UnitState<Value>> {
  readonly hooks: Pick<HostOptions<Value>, 'handle' | 'stop'> & {
    readonly run?: ((value: Value, context: UnitContext) => unknown) | undefined
  }
  readonly rules: CommitRules
  /** Whether the changes of the `stop` hook are saved. */
  readonly savesStop?: boolean
  open(slot: StateSlot, context: UnitContext): Promise<State>
  /** Runs before `run` and the first message. It may call `save()`. */
  start?(state: State, context: UnitContext): Promise<void>
  /** Sees each new record. */
  observe?(record: StateRecord): void
}

interface Instance<Value> {
  readonly state: UnitState<Value>
  readonly commits: Commits<Value>
  readonly context: UnitContext
  isStopped: boolean
}

export class PersistedUnit<Value> {
  #instance!: Instance<Value>
  /** Resolves when each `run` so far has ended. */
  #work: Promise<unknown> | undefined
  #isRunWaiting = false
  readonly #failure = new Deferred<never>()
  readonly #gate: SaveGate

  constructor(
    private readonly definition: UnitDefinition<Value>,
    private readonly units: Pick<UnitService, 'supervisor' | 'faults' | 'runtime'>,
    private readonly context: UnitContext,
    private readonly table: SingleTable,
    saveState: SaveState,
    private readonly mailbox: Mailbox,
  ) {
    this.#gate = new SaveGate(table, saveState)
  }

  private get record(): StateRecord {
    return this.table.record
  }

  async start(): Promise<RunningUnit> {
    const { hooks } = this.definition
    const { signal } = this.context
    await this.#open()
    const stopping = new Promise<void>((resolve) =>
      signal.aborted ? resolve() : whenAborted(signal, resolve),
    )
    return {
      storage: { entries: this.table, gate: this.#gate },
      handle: hooks.handle && this.#handlerOf(hooks.handle),
      save: async (kind, inTurn) => {
        await inTurn(async () => {
          const { state, commits } = this.#instance
          if (!commits.isDiscarded) await state.capture(kind === 'explicit')
        })
        return this.#gate.saveAll(kind)
      },
      work: Promise.race([this.#failure.promise, stopping.then(async () => void (await this.#work))]),
      stop: async () => {
        await this.#work
        await this.#stop()
      },
    }
  }

  #handlerOf(handle: NonNullable<HostOptions<Value>['handle']>) {
    const readsOnly = readOnlyTest(handle)
    return wrapHandler(handle, (inner) => {
      const respond = (borrowed: Uint8Array, turn: Turn): NowOrLater<TurnResult> => {
        const { commits, context } = this.#instance
        if (!commits.isDiscarded)
          return commits.respond(turn, borrowed, readsOnly(borrowed), (value, bytes) =>
            inner.call(this.definition.hooks, value, bytes, context),
          )
        const bytes = new Uint8Array(borrowed)
        return this.#restart().then(() => {
          if (this.#instance.commits.isDiscarded) throw new RequestDeclined('it restarts to undo a message')
          return respond(bytes, turn)
        })
      }
      return respond
    })
  }

  async #open(): Promise<void> {
    const { definition, mailbox } = this
    const { name, signal } = this.context
    const control = sharedController()
    const follow = () => control.abort(signal.reason)
    if (signal.aborted) follow()
    else whenAborted(signal, follow)
    let commits: Commits<Value> | undefined
    const context = this.#contextOf(control.signal, async () => {
      if (commits === undefined) throw nothingToSave(name, 'starting')
      return commits.save()
    })
    const slot = {
      id: name,
      record: () => this.record,
      put: (record: StateRecord) => {
        if (commits?.isDiscarded) throw discardedError(name)
        this.#put(record)
      },
      write: () => this.#gate.save(name),
      whenSaved: () => this.#gate.whenSaved(name),
      afterMessage: <T>(task: () => T) => mailbox.turn(task, true),
      discard: (record: StateRecord) => {
        if (record !== this.record) this.#put(record)
        forgetAbort(signal, follow)
        inCleanContext(() => control.abort(discardedError(name)))
        void mailbox.turn(() => this.#restart(), true)
      },
    }
    const state = await definition.open(slot, context)
    if (this.record === undefined) this.table.placeholder = state.placeholder?.()
    commits = new Commits(state, slot, definition.rules)
    await definition.start?.(state, context)
    this.#instance = { state, commits, context, isStopped: false }
    this.#run()
  }

  #contextOf(signal: AbortSignal, save: () => Promise<number | undefined>): UnitContext {
    const { context, units } = this
    const own = {
      ...context,
      signal,
      get headers() {
        return context.headers
      },
      ready: () => context.ready().then(() => signal.throwIfAborted()),
      save: withReceipt(save, () => units.supervisor(context.name)?.copies()),
    }
    showCertificate(own)
    return own
  }

  /** Safety: two calls of `run` never overlap. Nothing else waits for the earlier one, which may await a message. */
  #run(): void {
    if (this.definition.hooks.run === undefined || this.#isRunWaiting) return
    this.#isRunWaiting = true
    // An earlier `run` that ignores its signal is reported as a start that hangs.
    const earlier = this.units.faults.watch(this.context.name, undefined, '(start)', this.#work)
    this.#work = earlier?.then(() => this.#runLatest()) ?? this.#runLatest()
  }

  async #runLatest(): Promise<void> {
    const { state, context } = this.#instance
    this.#isRunWaiting = false
    try {
      if (!context.signal.aborted) await this.definition.hooks.run!(state.value, context)
    } catch (error) {
      if (!context.signal.aborted) this.#failure.reject(error)
    }
  }

  /** Call it within a turn of the mailbox. If it fails, the supervisor starts the unit again. */
  #restart(): Promise<void> {
    return inCleanContext(async () => {
      const { commits, isStopped } = this.#instance
      if (!commits.isDiscarded || isStopped || this.context.signal.aborted) return
      await this.#stop()
      if (!this.context.signal.aborted) await this.#open()
    }).catch((error) => this.#failure.reject(error))
  }

  async #stop(): Promise<void> {
    const { hooks, savesStop } = this.definition
    const { state, commits, isStopped } = this.#instance
    if (isStopped) return
    this.#instance.isStopped = true
    // A failed write of an earlier message goes back further.
    await commits.pending?.catch(() => {})
    if (hooks.stop === undefined) return
    const [{ record }, unit] = [this, this.context.name]
    try {
      await this.units.faults.watch(unit, undefined, '(stop)', hooks.stop(state.value))
    } catch (error) {
      if (!commits.isDiscarded) throw error
      // The next instance starts regardless. The hook may have awaited a `save()`, which rejects.
      if (!isCode(error, 'ERR_SKEIN_FENCED')) this.units.runtime.publish({ type: 'unitFailed', unit, error })
    }
    if (savesStop && !commits.isDiscarded) await state.capture()
    if (record !== this.record) await this.#gate.save(unit).catch(unlessFenced)
  }

  #put(record: StateRecord): void {
    this.table.record = record
    this.definition.observe?.(record)
    this.#gate.changed(this.context.name)
  }
}

/** The state of a job with a hand-written `snapshot`. */
export class SnapshotState<Value> implements UnitState<Value> {
  /** The numbers of the last requested and the last recorded snapshot, which may complete out of order. */
  #lastRequested = 0
  #lastRecorded = 0

  constructor(
    readonly value: Value,
    private readonly options: HostOptions<Value>,
    private readonly slot: StateSlot,
  ) {}

  /** An undo needs a record. A read-only handler sees the changes of `run`, so they are saved before its response. */
  prepare(isReadOnly: boolean): NowOrLater<Value> {
    const captures = this.slot.record() === undefined || (isReadOnly && this.options.run !== undefined)
    return captures ? andThen(this.capture(), () => this.value) : this.value
  }

  capture(_isExplicit?: boolean, alongside?: Alongside): NowOrLater<void> {
    const sequence = ++this.#lastRequested
    const onCaptured = alongside?.()
    return andThen(this.#snapshot(), (bytes) => {
      const isNew = sequence > this.#lastRecorded && !isSameState(bytes, this.slot.record())
      this.#lastRecorded = Math.max(sequence, this.#lastRecorded)
      if (isNew) this.slot.put(new Uint8Array(bytes))
      onCaptured?.()
    })
  }

  captureTurn(isReadOnly: boolean, alongside?: Alongside): NowOrLater<void> {
    return isReadOnly ? undefined : this.capture(false, alongside)
  }

  differs(isReadOnly: boolean): NowOrLater<boolean> {
    return !isReadOnly && andThen(this.#snapshot(), (bytes) => !isSameState(bytes, this.slot.record()))
  }

  #snapshot(): NowOrLater<Uint8Array> {
    const checked = (bytes: unknown) => {
      if (isBytes(bytes)) return bytes
      throw notBytes(bytes, `the snapshot of ${this.slot.id}`)
    }
    const taken = this.options.snapshot(this.value)
    return isBytes(taken) ? taken : Promise.resolve(taken).then(checked)
  }
}

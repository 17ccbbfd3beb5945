/**
 * One instance of an entity, from its start to its stop. It owns the context, so a context that outlives its
 * instance cannot act on the next one.
 */
import { SkeinError } from '../../../base/errors.js'
import { InvalidOptionError } from '../../../base/options/invalid-option.js'
import { inCleanContext } from '../../../base/platform/async-context.js'
import { andThen, type NowOrLater } from '../../../base/platform/now-or-later.js'
import { isBytes, isThenable, notBytes } from '../../../messaging/bytes.js'
import { NO_HEADERS } from '../../../messaging/headers.js'
import { noteHandler, outsideTurns } from '../../../messaging/turns/running-turn.js'
import { withHeaders } from '../delivery/current-message.js'
import { inPlaceOf } from '../delivery/in-place.js'
import { type Mailbox, showCertificate } from '../delivery/mailbox.js'
import { isCode, unlessFenced } from '../lifecycle/errors.js'
import { nothingToSave, withReceipt } from '../save.js'
import { HeldResponse, keptAnswer, type TurnResult } from '../state/held-response.js'
import type { LiveState, StateSlot } from '../state/live-state.js'
import { readOnlyTest } from '../state/read-only.js'
import type { SaveGate } from '../state/save-gate.js'
import {
  type Alongside,
  type CommitRules,
  Commits,
  discardedError,
  type InstanceSlot,
  type InstanceState,
} from '../turns/commits.js'
import type { Turn } from '../turns/turn.js'
import type { UnitAnswer, UnitContext } from '../unit.js'
import { pathOf } from '../unit-names.js'
import type { Entity, EntityContext } from './entity.js'
import { type EntityStates, isSameState } from './entity-states.js'

/** The result of a factory, or an entity with a typed state. */
export interface RunningEntity extends Omit<Entity, 'handle' | 'stop'> {
  /** Only an entity with a typed state gets the turn. */
  handle(bytes: Uint8Array, turn?: Turn): NowOrLater<TurnResult>
  readonly stop?: Entity['stop'] | undefined
  /** `admit` resolves when the handler may start. */
  alarm?(turn: Turn, admit: () => Promise<void>): NowOrLater<TurnResult>
}

/** When a hand-written `snapshot` is saved. `refused`: never, although the declaration does not say so. */
export type SnapshotUse = 'eachMessage' | 'asDeclared' | 'refused'

/** What the instances of one shard share. */
export interface InstancePorts {
  readonly context: UnitContext
  readonly states: EntityStates
  /** Undefined unless the entities are persisted. */
  readonly gate: SaveGate | undefined
  /** See `EntityPorts`. */
  readonly snapshots: SnapshotUse
  readonly copies: () => readonly string[] | undefined
  hasShardStopped(): boolean
  /** Starts the next instance, within a turn of the entity's mailbox. */
  restart(id: string): Promise<unknown> | undefined
  /** Reports a `stop` hook that hangs. */
  watchStop<T>(id: string, result: T): T
  failed(id: string, error: unknown): void
}

const SNAPSHOT_RULES: CommitRules = { autoSave: true, undoOnError: true, hasHooks: true }

export class EntityInstance implements StateSlot, InstanceSlot {
  readonly context: EntityContext
  /** Undefined for an entity with hand-written snapshots. */
  state: LiveState | undefined
  /** Undefined if a hand-written snapshot is not saved with each message. */
  commits: Commits | undefined
  /** True if the instance has saved since its latest message began. */
  hasSaved = false
  #readsOnly: ((message: Uint8Array) => boolean) | undefined
  readonly #mailbox: Mailbox
  readonly #ports: InstancePorts
  #entity: RunningEntity | undefined
  /** Speed: with many entities, each object that a message reads is a cache miss. So these repeat other fields. */
  readonly #signal: AbortSignal
  #handler: RunningEntity['handle'] | undefined
  #inPlace: RunningEntity['handle'] | undefined
  /** The `stop` hook runs while the instance is `passivating`, or `stopping` with its shard. */
  #phase: 'starting' | 'running' | 'passivating' | 'stopping' | 'stopped' = 'starting'
  /** The numbers of the last requested and the last recorded snapshot, which may complete out of order. */
  #lastRequested = 0
  #lastRecorded = 0
  /** Its last snapshot was undefined. */
  #isStateless = false
  /** It has asked to be passivated, so an undo does not start it again. */
  #isLeaving = false
  /** The record that this instance has left. */
  #finalRecord: Uint8Array | undefined

  constructor(
    readonly id: string,
    mailbox: Mailbox,
    signal: AbortSignal,
    ports: InstancePorts,
  ) {
    this.#mailbox = mailbox
    this.#ports = ports
    this.#signal = signal
    const { name, fence, ready } = ports.context
    this.context = {
      name,
      fence,
      signal,
      headers: NO_HEADERS,
      ready: () => ready().then(() => signal.throwIfAborted()),
      save: withReceipt(() => this.#save(), ports.copies),
      passivate: () => void this.passivate(),
      ...mailbox.contextFields(),
    }
    showCertificate(this.context)
  }

  /** Undefined unless it is running. */
  get entity(): RunningEntity | undefined {
    return this.#phase === 'running' ? this.#entity : undefined
  }

  get isStarting(): boolean {
    return this.#phase === 'starting'
  }

  get isDiscarded(): boolean {
    return this.commits?.isDiscarded === true
  }

  /** True if the next message needs another instance: after an undo, or after the signal of a draining shard. */
  get mustRestart(): boolean {
    return this.isDiscarded || this.#signal.aborted
  }

  /** True if it can handle the next message. */
  get isReady(): boolean {
    return this.#phase === 'running' && !this.mustRestart
  }

  /** The in-place variant of its handler, if it is ready and has one. An entity may replace its `handle`. */
  get inPlace(): RunningEntity['handle'] | undefined {
    if (!this.isReady) return undefined
    const { handle } = this.#entity!
    if (handle !== this.#handler) [this.#handler, this.#inPlace] = [handle, inPlaceOf(handle)]
    return this.#inPlace
  }

  started(entity: RunningEntity): void {
    const { gate, states, snapshots } = this.#ports
    if (this.state === undefined) noteHandler(entity.handle)
    if (entity.snapshot !== undefined && snapshots === 'refused')
      throw new InvalidOptionError(
        'remember',
        undefined,
        `true, because ${this.id} has a snapshot() and its factory declares no third parameter for it. Pass false to store nothing`,
      )
    if (entity.snapshot !== undefined && snapshots === 'eachMessage') {
      this.commits = new Commits(this.#snapshotState(), this, SNAPSHOT_RULES)
      this.#readsOnly = readOnlyTest(entity.handle)
    }
    this.#entity = entity
    this.#phase = 'running'
    const isUntouched = this.state !== undefined && states.of(this.id) === undefined
    if (gate !== undefined && !isUntouched) states.wake(this.id)
  }

  /** Runs the entity's `handle`, or else its in-place variant. */
  handle(turn: Turn, message: Uint8Array, handler = this.#entity!.handle): NowOrLater<TurnResult> {
    return withHeaders(this.context, turn.headers, () => this.#run(turn, message, handler))
  }

  #run(turn: Turn, message: Uint8Array, handler: RunningEntity['handle']): NowOrLater<TurnResult> {
    const entity = this.#entity
    this.hasSaved = false
    if (this.state !== undefined) return handler.call(entity, message, turn)
    const call = (_?: unknown, bytes = message) => handler.call(entity, bytes) as NowOrLater<UnitAnswer>
    if (this.commits !== undefined)
      return this.commits.respond(turn, message, this.#readsOnly!(message), call)
    const result = turn.run(call)
    return turn.messages === undefined ? result : andThen(result, (answer) => this.#withReceipt(turn, answer))
  }

  /** An entity without a snapshot has no commit that would store the receipt. */
  #withReceipt(turn: Turn, answer: UnitAnswer): TurnResult {
    const kept = keptAnswer(answer)
    turn.messages!.end(() => kept)
    return new HeldResponse(this.whenSaved() ?? Promise.resolve(), () => kept)
  }

  #snapshotState(): InstanceState {
    return {
      prepare() {},
      capture: (_, alongside) => this.#takeSnapshot(alongside),
      captureTurn: (isReadOnly, alongside) => (isReadOnly ? undefined : this.collect(alongside)),
      differs: async (isReadOnly) =>
        !isReadOnly && !isSameState(stateOf(this.id, await this.#entity?.snapshot?.()), this.record()),
    }
  }

  /** Settles when the messages so far are saved or undone. */
  get pending(): Promise<void> | undefined {
    return this.commits?.pending
  }

  /** The record without the changes of a running handler, which may still throw. */
  get settledRecord(): Uint8Array | undefined {
    return this.commits === undefined ? this.record() : this.commits.settledRecord
  }

  record(): Uint8Array | undefined {
    return this.#ports.states.of(this.id)
  }

  /** As after a move, an entity that is not stored starts only with its next message. */
  discard(record: Uint8Array | undefined): void {
    const { states, failed, restart } = this.#ports
    if (this.#phase === 'stopped') return
    if (record !== this.record() || this.#isLeaving) states.put(this.id, record, this.#isLeaving)
    const replace = async () => {
      await this.endForRestart()
      if (!this.#isLeaving && this.record() !== undefined) await restart(this.id)
    }
    inCleanContext(() => this.afterMessage(replace)).catch((error) => failed(this.id, error))
  }

  afterMessage<T>(task: () => T): Promise<T> {
    return this.#mailbox.turn(task, true)
  }

  put(record: Uint8Array | undefined): void {
    if (this.isDiscarded) throw discardedError(this.id)
    if (this.#phase === 'stopped') throw stoppedError(this.id)
    this.#ports.states.put(this.id, record, this.#phase === 'passivating')
  }

  whenSaved(): Promise<unknown> | undefined {
    return this.#ports.gate?.whenSaved(this.id)
  }

  /** Takes and records a snapshot. Returns undefined if that was synchronous. */
  collect(alongside?: Alongside): Promise<void> | undefined {
    if (this.#phase !== 'running' || this.isDiscarded) return undefined
    return this.state === undefined ? this.#takeSnapshot(alongside) : (this.state.poll() ?? undefined)
  }

  /** Records a deletion or a new alarm after the current turn, in case no handler has made that change. */
  captureSoon(): void {
    const capture = () => (this.entity && !this.isDiscarded ? this.state?.captureMetadata() : undefined)
    if (this.#phase === 'stopped') this.#ports.failed(this.id, stoppedError(this.id))
    else this.afterMessage(capture).catch((error) => this.#ports.failed(this.id, error))
  }

  /** Passivates the entity after its current message. Queued messages go to the next instance. */
  async passivate(isNext = true): Promise<void> {
    if (this.#phase === 'stopped') return
    this.#isLeaving = true
    await outsideTurns(() => this.#mailbox.turn(() => this.#passivateNow(), isNext)).catch((error) =>
      this.#ports.failed(this.id, error),
    )
  }

  /** Call it within a turn of the mailbox. The instance keeps running if its state cannot be recorded. */
  async endForRestart(): Promise<void> {
    try {
      if (!this.isDiscarded) await this.#passivateNow()
      if (this.isDiscarded) await this.stop()
    } catch (error) {
      this.#ports.failed(this.id, error)
    }
  }

  async #passivateNow(): Promise<void> {
    const { id, state } = this
    const { gate, states } = this.#ports
    // Only this instance can undo its messages.
    if (this.pending !== undefined) await this.pending.catch(() => {})
    if (this.#phase !== 'running' || this.isDiscarded) return
    if (state !== undefined) {
      await state.capture()
      states.put(id, states.of(id), true)
    } else if (gate !== undefined) {
      const sequence = ++this.#lastRequested
      const snapshot = await this.#entity?.snapshot?.()
      // A newer state was saved meanwhile. Try again after the queued messages.
      if (sequence < this.#lastRequested) return void this.passivate(false)
      states.passivate(id, stateOf(id, snapshot))
      this.#lastRecorded = sequence
    }
    await this.stop('passivating')
  }

  /** Call it within a turn of the mailbox, also after a failed start. The changes of a typed `stop` hook are saved. */
  async stop(phase: 'passivating' | 'stopping' = 'stopping'): Promise<void> {
    if (this.pending !== undefined) await this.pending.catch(() => {})
    const { entity, state } = this
    if (this.#phase === 'stopped') return
    this.#phase = phase
    try {
      if (entity === undefined) return
      const record = this.record()
      await this.#ports.watchStop(this.id, entity.stop?.())
      if (state === undefined || this.isDiscarded) return
      await (entity.stop === undefined ? state.captureMetadata() : state.capture())
      if (record !== this.record()) await this.write().catch(unlessFenced)
    } catch (error) {
      // The hook of a discarded instance may await a `save()`, which rejects.
      if (!this.isDiscarded || !isCode(error, 'ERR_SKEIN_FENCED')) throw error
    } finally {
      this.#phase = 'stopped'
      this.#finalRecord = this.#ports.states.of(this.id)
    }
  }

  /** Bypasses the mailbox, because the entity's handler may await the save. */
  async #save(): Promise<number | undefined> {
    const { id, state } = this
    const { gate, states } = this.#ports
    if (gate === undefined) throw this.#nothingToSave('notRemembered')
    if (this.isStarting && state === undefined) throw this.#nothingToSave('starting')
    if (this.isDiscarded) throw discardedError(id)
    const hasStopped = this.#phase === 'stopped'
    // A stopped instance can only confirm the record that it has left. Recording another one throws.
    if (hasStopped && (this.#entity === undefined || state?.isDeleted || states.of(id) !== this.#finalRecord))
      throw stoppedError(id)
    // The next message could modify the snapshot before it is copied.
    this.#mailbox.deferNext()
    const commits = state !== undefined || this.#phase === 'running' ? this.commits : undefined
    if (commits === undefined) await this.#takeSnapshot()
    const version = await (commits?.save() ?? this.write())
    this.hasSaved = true
    return hasStopped ? undefined : version
  }

  write(): Promise<number | undefined> {
    if (this.#isStateless) return Promise.reject(this.#nothingToSave('noSnapshot'))
    if (this.#ports.hasShardStopped()) return Promise.reject(stoppedError(this.id))
    return this.#ports.gate!.save(this.id)
  }

  #nothingToSave(reason: Parameters<typeof nothingToSave>[1]): SkeinError {
    return nothingToSave(pathOf({ unit: this.context.name, entity: this.id }), reason)
  }

  #takeSnapshot(alongside?: Alongside): Promise<void> | undefined {
    const sequence = ++this.#lastRequested
    const onCaptured = alongside?.()
    const snapshot = this.#entity?.snapshot?.()
    if (isThenable(snapshot))
      return Promise.resolve(snapshot).then((late) => {
        this.#recordSnapshot(sequence, late)
        onCaptured?.()
      })
    this.#recordSnapshot(sequence, snapshot)
    onCaptured?.()
    return undefined
  }

  #recordSnapshot(sequence: number, snapshot: unknown): void {
    if (sequence < this.#lastRecorded) return
    const [{ id }, { states }] = [this, this.#ports]
    const bytes = stateOf(id, snapshot)
    this.#isStateless = snapshot === undefined
    if (this.#phase === 'stopped' || this.isDiscarded) {
      if (!isSameState(bytes, states.of(id))) throw stoppedError(id)
    } else if (snapshot === null || this.#phase === 'passivating') states.passivate(id, bytes)
    else states.record(id, bytes)
    if (snapshot === null) void this.passivate()
    this.#lastRecorded = sequence
  }
}

function stoppedError(id: string): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_FENCED',
    `this instance of ${id} has stopped on this node and can no longer save. The next instance starts from the last snapshot. End background work in stop, or send its result to the entity as a message`,
  )
}

function stateOf(id: string, snapshot: unknown): Uint8Array | undefined {
  if (snapshot === undefined || snapshot === null || isBytes(snapshot)) return snapshot ?? undefined
  throw notBytes(snapshot, `the snapshot of ${id}`)
}

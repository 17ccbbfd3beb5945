/** An entity with a `state`: its context, its hooks and its alarm. */
import { types } from 'node:util'
import { InvalidOptionError } from '../../../base/options/invalid-option.js'
import { andThen, type NowOrLater, whenDone } from '../../../base/platform/now-or-later.js'
import { noteHandler } from '../../../messaging/turns/running-turn.js'
import type { UnitDate } from '../sharding/alarms.js'
import type { EntityInstance, RunningEntity } from '../sharding/entity-instance.js'
import type { Turn } from '../turns/turn.js'
import type { TurnResult } from './held-response.js'
import { LiveState, type SaveParticipant } from './live-state.js'
import type { AlarmTime, ClockedEntityContext, StatefulShardedOptions } from './options.js'
import type { StateType } from './state-type.js'
import { type HandlerScope, typedHandler } from './typed-handler.js'

/** What the entities of one name share. */
interface Declaration extends Pick<StatefulShardedOptions<object>, 'start' | 'alarm' | 'stop'> {
  readonly handle: RunningEntity['handle']
  dateMs(): number
}

export interface TypedEntities {
  /** A release without an `alarm` handler keeps the stored alarms, and fires none. */
  readonly hasAlarms: boolean
  start(instance: EntityInstance, stored: Uint8Array | undefined): Promise<RunningEntity>
}

/** The latest time that a `Date` can have. */
const DATE_MAX_MS = 8.64e15

export function typedEntities(
  name: string,
  type: StateType,
  { handle, start, alarm, stop }: StatefulShardedOptions<object>,
  date: UnitDate,
): TypedEntities {
  noteHandler(alarm)
  const declaration = { handle: typedHandler(handle), start, alarm, stop, dateMs: date.nowMs }
  return {
    hasAlarms: alarm !== undefined,
    async start(instance, stored) {
      const { id } = instance
      if (date.joining !== undefined) await date.joining
      const state = await LiveState.open(type, id, `${name}/${id}`, instance, stored)
      instance.state = state
      const entity = new TypedEntity(declaration, instance, state)
      if (start !== undefined) await entity.start()
      return entity
    },
  }
}

class TypedEntity implements RunningEntity, HandlerScope<ClockedEntityContext> {
  readonly handle: RunningEntity['handle']
  readonly context: ClockedEntityContext
  /** Defined while `alarm` runs, or `start` with a due alarm. */
  #deferred: DeferredCalls | undefined
  /** The alarm that `start` has set. It follows the one that was due. */
  #successor: { readonly dueAtMs: number; readonly atMs: number } | undefined

  constructor(
    private readonly declaration: Declaration,
    private readonly instance: EntityInstance,
    readonly state: LiveState,
  ) {
    this.handle = declaration.handle
    // The shard sets the headers on the instance's context, so this must be the same object.
    this.context = Object.assign(instance.context, {
      id: instance.id,
      now: declaration.dateMs,
      delete: () => this.#delete(),
      setAlarm: (when: AlarmTime | null) => this.#setAlarm(when),
      getAlarm: () => this.#getAlarm(),
    })
  }

  /** The hook can remove a due alarm, but cannot postpone it: it runs whenever an alarm wakes the entity. */
  async start(): Promise<void> {
    const { state, context } = this
    const { start, dateMs } = this.declaration
    const dueAtMs = state.alarmAtMs
    const hook = () => start?.(state.value, context)
    if (dueAtMs === undefined || dueAtMs > dateMs()) await hook()
    else
      await this.#deferring(hook, new DeferredCalls(state, dueAtMs), ({ alarmAtMs: atMs }) => {
        if (atMs === undefined) state.alarmAtMs = undefined
        else if (atMs !== dueAtMs) this.#successor = { dueAtMs, atMs }
      })
    await state.capture()
  }

  /** The alarm stays stored until its handler has succeeded, or has saved another. */
  async alarm(turn: Turn, admit: () => Promise<void>): Promise<TurnResult> {
    const { state } = this
    const { dateMs } = this.declaration
    await state.prepare(false)
    const dueAtMs = state.alarmAtMs
    await state.captureMetadata()
    await admit()
    // A failed save may have undone messages meanwhile.
    const value = await state.prepare(false)
    // `start` or a timer may have changed it.
    if (state.isDeleted || dueAtMs === undefined || dueAtMs !== state.alarmAtMs || dueAtMs > dateMs()) return
    const nextAtMs = this.#successor?.dueAtMs === dueAtMs ? this.#successor.atMs : undefined
    return state.respond(turn, () => this.#fire(value, new DeferredCalls(state, nextAtMs)), false)
  }

  /** It is synchronous if the handler is, so that such a program needs no `AsyncLocalStorage`. */
  #fire(value: object, deferred: DeferredCalls): NowOrLater<void> {
    const { state, context } = this
    const { alarm } = this.declaration
    const apply = ({ alarmAtMs, isDeleted }: DeferredCalls) => {
      state.alarmAtMs = alarmAtMs
      if (isDeleted) this.#delete()
    }
    const onError = (error: unknown) =>
      andThen(deferred.discardUnsaved(), () => {
        if (state.isDeleted) this.#delete()
        throw error
      })
    state.saveParticipant = deferred
    return whenDone(
      () => this.#deferring(() => alarm?.(value, context), deferred, apply),
      () => {},
      onError,
    )
  }

  get stop(): (() => void | Promise<void>) | undefined {
    const { stop } = this.declaration
    return stop && (() => stop(this.state.value, this.context))
  }

  /** Calls `apply` as the deferral ends. After another `await`, it could overwrite a call by background work. */
  #deferring(hook: () => unknown, deferred: DeferredCalls, apply: (result: DeferredCalls) => void) {
    const end = () => {
      this.#deferred = undefined
      this.state.saveParticipant = undefined
    }
    this.#deferred = deferred
    return whenDone(
      hook,
      () => {
        end()
        apply(deferred)
      },
      (error) => {
        end()
        throw error
      },
    )
  }

  #delete(): void {
    // The message that starts the entity would be acknowledged, and then lost.
    if (this.instance.isStarting)
      throw new InvalidOptionError('start', 'context.delete()', 'that call in a message handler or in alarm')
    const target = this.#deferred ?? this.state
    target.isDeleted = true
    if (target === this.#deferred) return
    this.instance.captureSoon()
    this.context.passivate()
  }

  #getAlarm(): Date | null {
    const { alarmAtMs } = this.#deferred ?? this.state
    return alarmAtMs === undefined ? null : new Date(alarmAtMs)
  }

  #setAlarm(when: AlarmTime | null): void {
    const { alarm, dateMs } = this.declaration
    if (alarm === undefined && when !== null)
      throw new InvalidOptionError(
        'alarm',
        undefined,
        'a function, because a handler calls context.setAlarm()',
      )
    const target = this.#deferred ?? this.state
    target.alarmAtMs = when === null ? undefined : timeOf(when, dateMs())
    this.instance.captureSoon()
  }
}

function timeOf(when: AlarmTime, nowMs: number): number {
  const atMs = types.isDate(when)
    ? when.getTime()
    : Number.isFinite(when?.afterMs)
      ? nowMs + when.afterMs
      : Number.NaN
  if (atMs <= DATE_MAX_MS) return Math.max(0, Math.ceil(atMs))
  throw new InvalidOptionError('setAlarm', when, 'a valid Date, { afterMs } with a finite number, or null')
}

type Metadata = Pick<LiveState, 'alarmAtMs' | 'isDeleted'>

/**
 * The calls of `setAlarm()` and `delete()` that a hook makes while an alarm is due. They wait for the hook to
 * succeed, so that the alarm is retried after a throw or a crash. Within `alarm`, a successful `save()` applies
 * them too, because the saved alarm must belong to the saved state.
 */
class DeferredCalls implements SaveParticipant {
  isDeleted = false
  #alarmAtMs: number | undefined
  #hasSetAlarm = false
  /** What the last save has put into the state. */
  #staged: Metadata | undefined
  /** What the last successful save has stored. It resolves when no save is pending. */
  #saved: Metadata | Promise<Metadata>

  /** `alarmAtMs` is the next alarm, unless the hook sets another. */
  constructor(
    private readonly state: LiveState,
    alarmAtMs: number | undefined,
  ) {
    this.#alarmAtMs = alarmAtMs
    this.#saved = { alarmAtMs: state.alarmAtMs, isDeleted: false }
  }

  get alarmAtMs(): number | undefined {
    return this.#alarmAtMs
  }

  set alarmAtMs(atMs: number | undefined) {
    this.#alarmAtMs = atMs
    this.#hasSetAlarm = true
  }

  joinSave<T>(save: () => Promise<T>): Promise<T> {
    if (!this.#hasSetAlarm && !this.isDeleted) return save()
    const { alarmAtMs } = this.#hasSetAlarm ? this : this.state
    const [staged, earlier] = [{ alarmAtMs, isDeleted: this.isDeleted }, this.#saved]
    this.#staged = staged
    Object.assign(this.state, staged)
    const saving = save()
    this.#saved = saving.then(
      () => staged,
      () => earlier,
    )
    return saving
  }

  /** Takes back the calls that only a failed save has applied. Call it after the hook has thrown. */
  discardUnsaved(): NowOrLater<void> {
    const { state } = this
    const [staged, saved] = [this.#staged, this.#saved]
    if (staged === undefined) return undefined
    return andThen(saved, ({ alarmAtMs, isDeleted }) => {
      // Background work may have set another alarm meanwhile.
      if (state.alarmAtMs === staged.alarmAtMs) state.alarmAtMs = alarmAtMs
      if (staged.isDeleted && !isDeleted) state.undelete()
    })
  }
}

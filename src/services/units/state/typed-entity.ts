/** An entity with a `state`: its context, its hooks and its alarm. */
import { types } from 'node:util'
import { InvalidOptionError } from '../../../base/options/invalid-option.js'
import { andThen, type NowOrLater, whenDone } from '../../../base/platform/now-or-later.js'
import { wrapHandler } from '../delivery/in-place.js'
import type { UnitDate } from '../sharding/alarms.js'
import type { EntityInstance, RunningEntity } from '../sharding/entity-instance.js'
import { type CommitRules, Commits } from '../turns/commits.js'
import type { Turn } from '../turns/turn.js'
import type { TurnResult } from './held-response.js'
import { LiveState } from './live-state.js'
import type { AlarmTime, ClockedEntityContext, StatefulShardedOptions } from './options.js'
import { readOnlyTest } from './read-only.js'
import type { StateType } from './state-type.js'
import { alarmOf } from './stored-record.js'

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

/**
 * The calls of `setAlarm()` and `delete()` that a hook makes while an alarm is due. They wait for the hook to
 * succeed, so that the alarm is retried after a throw or a crash.
 */
interface DeferredCalls {
  /** The next alarm. */
  alarmAtMs: number | undefined
  hasSetAlarm?: boolean
  isDeleted?: boolean
}

const NO_BYTES = new Uint8Array()
/** The latest time that a `Date` can have. */
const DATE_MAX_MS = 8.64e15

export function typedEntities(
  name: string,
  type: StateType,
  rules: CommitRules,
  { handle, start, alarm, stop }: StatefulShardedOptions<object>,
  date: UnitDate,
): TypedEntities {
  const readsOnly = readOnlyTest(handle)
  // All instances share this method.
  const method = wrapHandler(
    handle,
    (inner) =>
      function (this: TypedEntity, borrowed: Uint8Array, turn: Turn) {
        const { commits, context } = this
        return commits.respond(turn, borrowed, readsOnly(borrowed), (value, bytes) =>
          inner(value, bytes, context),
        )
      },
  )
  date.use()
  const declaration = { handle: method, start, alarm, stop, dateMs: date.nowMs }
  return {
    hasAlarms: alarm !== undefined,
    async start(instance, stored) {
      const { id } = instance
      if (date.joining !== undefined) await date.joining
      const state = await LiveState.open(type, id, `${name}/${id}`, instance, stored)
      const commits = new Commits(state, instance, rules)
      instance.state = state
      instance.commits = commits
      const entity = new TypedEntity(declaration, instance, state, commits)
      if (start !== undefined) await entity.start()
      return entity
    },
  }
}

class TypedEntity implements RunningEntity {
  readonly handle: RunningEntity['handle']
  readonly context: ClockedEntityContext
  /** Defined while `alarm` runs, or `start` with a due alarm. */
  #deferred: DeferredCalls | undefined
  /** The alarm that `start` has set. It follows the one that was due. */
  #successor: { readonly dueAtMs: number; readonly atMs: number } | undefined

  constructor(
    private readonly declaration: Declaration,
    private readonly instance: EntityInstance,
    private readonly state: LiveState,
    readonly commits: Commits<object>,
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
      await this.#deferring(hook, { alarmAtMs: dueAtMs }, ({ alarmAtMs: atMs }) => {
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
    // `start` or a timer may have changed it.
    if (state.isDeleted || dueAtMs === undefined || dueAtMs !== state.alarmAtMs || dueAtMs > dateMs()) return
    const deferred: DeferredCalls = {
      alarmAtMs: this.#successor?.dueAtMs === dueAtMs ? this.#successor.atMs : undefined,
    }
    // A save applies the deferred calls, because the saved alarm must belong to the saved state.
    const beforeSave = () => {
      if (deferred.hasSetAlarm) state.alarmAtMs = deferred.alarmAtMs
      state.isDeleted ||= deferred.isDeleted === true
    }
    return this.commits.respond(turn, NO_BYTES, false, (value) => this.#fire(value, deferred), beforeSave)
  }

  #fire(value: object, deferred: DeferredCalls): NowOrLater<void> {
    const { state, commits, context } = this
    const { alarm } = this.declaration
    const apply = ({ alarmAtMs, isDeleted }: DeferredCalls) => {
      state.alarmAtMs = alarmAtMs
      if (isDeleted) this.#delete()
    }
    // Even without an undo, only the calls that a successful save has stored outlast a throw.
    const onError = (error: unknown) =>
      andThen(commits.saves, () => {
        const record = commits.settledRecord
        state.alarmAtMs = alarmOf(record)
        if (record === undefined) this.#delete()
        else if (!commits.isDiscarded) state.undelete()
        throw error
      })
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
    this.#deferred = deferred
    return whenDone(
      hook,
      () => {
        this.#deferred = undefined
        apply(deferred)
      },
      (error) => {
        this.#deferred = undefined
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
    if (this.#deferred !== undefined) this.#deferred.hasSetAlarm = true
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

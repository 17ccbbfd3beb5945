/** An entity with a `state`: its context, its hooks and its alarm. */
import { types } from 'node:util'
import { InvalidOptionError } from '../../../options/invalid-option.js'
import type { EntityInstance, RunningEntity } from '../sharding/entity-instance.js'
import type { TurnResult } from './held-response.js'
import { LiveState } from './live-state.js'
import type { AlarmTime, StatefulEntityContext, StatefulShardedOptions } from './options.js'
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
  dateMs: () => number,
): TypedEntities {
  const declaration = { handle: typedHandler(handle), start, alarm, stop, dateMs }
  return {
    hasAlarms: alarm !== undefined,
    async start(instance, stored) {
      const { id } = instance
      const state = await LiveState.open(type, id, `${name}/${id}`, instance, stored)
      instance.state = state
      const entity = new TypedEntity(declaration, instance, state)
      if (start !== undefined) {
        await start(state.value, entity.context)
        await state.capture()
      }
      return entity
    },
  }
}

class TypedEntity implements RunningEntity, HandlerScope<StatefulEntityContext> {
  readonly handle: RunningEntity['handle']
  readonly context: StatefulEntityContext
  /** True while the `alarm` handler runs, until it sets the next alarm. */
  #isFiring = false

  constructor(
    private readonly declaration: Declaration,
    private readonly instance: EntityInstance,
    readonly state: LiveState,
  ) {
    this.handle = declaration.handle
    // The shard sets the headers on the instance's context, so this must be the same object.
    this.context = Object.assign(instance.context, {
      id: instance.id,
      delete: () => this.#delete(),
      setAlarm: (when: AlarmTime | null) => this.#setAlarm(when),
      getAlarm: () => (this.#isFiring || state.alarmAtMs === undefined ? null : new Date(state.alarmAtMs)),
    })
  }

  /** The alarm stays stored until its handler has succeeded, even if that saves meanwhile. */
  async alarm(): Promise<TurnResult> {
    const { state, context } = this
    const { alarm, dateMs } = this.declaration
    const value = await state.prepare(false)
    return state.respond(async () => {
      // `start` or a timer may have changed it.
      if (state.isDeleted || state.alarmAtMs === undefined || state.alarmAtMs > dateMs()) return
      this.#isFiring = true
      try {
        await alarm?.(value, context)
        if (this.#isFiring) state.alarmAtMs = undefined
      } finally {
        this.#isFiring = false
      }
    }, false)
  }

  stop(): void | Promise<void> {
    const { stop } = this.declaration
    return stop?.(this.state.value, this.context)
  }

  #delete(): void {
    // The message that starts the entity would be acknowledged, and then lost.
    if (this.instance.isStarting)
      throw new InvalidOptionError('start', 'context.delete()', 'that call in a message handler or in alarm')
    this.state.isDeleted = true
    this.instance.captureSoon()
    this.context.passivate()
  }

  #setAlarm(when: AlarmTime | null): void {
    const { alarm, dateMs } = this.declaration
    if (alarm === undefined && when !== null)
      throw new InvalidOptionError(
        'alarm',
        undefined,
        'a function, because a handler calls context.setAlarm()',
      )
    this.state.alarmAtMs = when === null ? undefined : timeOf(when, dateMs())
    this.#isFiring = false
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

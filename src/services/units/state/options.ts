/** The public types of entities, singletons and jobs whose state skein serializes. */
import type { Shape } from '../../../messaging/codecs/shape.js'
import type { HostOptions } from '../host.js'
import type { EntityContext } from '../sharding/entity.js'
import type { ShardedOptions } from '../sharding/ports.js'
import type { UnitAnswer, UnitContext } from '../unit.js'

export interface StateOptions<State extends object> {
  /**
   * The initial state, which is copied for each instance, or a function of the entity's id or the unit's
   * name. Write its parameter as `(id: string)`, so that `dispatch` can infer the state's type. Handlers modify
   * the state in place, and skein persists it. Requires `dataDir` or `snapshots`.
   */
  readonly state: State | ((id: string) => State | Promise<State>)
  /**
   * A Standard Schema or a codec. It checks the state before each save and after each load, where its
   * defaults and transforms apply. A state that fails never replaces the stored one. Default: no validation.
   */
  readonly schema?: Shape<State, unknown> | undefined
  /** `'structured'` also stores values such as `Date`, `Map` and `bigint`. Default: `'json'`. */
  readonly encoding?: 'json' | 'structured' | undefined
  /**
   * Whether a changed state is saved before the handler's response and messages leave. If false, it is saved every
   * `intervalMs`, at a handoff and by `context.save()`. Default: true.
   */
  readonly autoSave?: boolean | undefined
  /**
   * Whether a throw undoes the message: skein drops its one-way messages, and starts a new instance from the last
   * commit. Default: true. With `autoSave: false` it is false, because an undo needs the state to be serialized after
   * each message.
   */
  readonly undoOnError?: boolean | undefined
  /**
   * The version of the state's shape, which is stored with each write. A node refuses to load a higher one.
   * Default: 0.
   */
  readonly version?: number | undefined
  /**
   * Returns the current shape of a state that was stored with the lower version `from`. It runs before the
   * schema, at each load until the next write.
   */
  // biome-ignore lint/suspicious/noExplicitAny: the stored shapes of earlier versions have no type
  readonly migrate?: ((stored: any, from: number) => object | Promise<object>) | undefined
}

/**
 * Options whose schema alone determines the type of the state. The initial state would widen a value of an enum
 * to `string`.
 */
export type WithSchema<State, Options> = Options & { readonly schema: Shape<State, unknown> }

/** When an alarm fires. A time in the past means as soon as possible. */
export type AlarmTime = Date | { readonly afterMs: number }

/** The context of an entity with a `state`. */
export interface StatefulEntityContext extends EntityContext {
  readonly id: string
  /** Deletes the state and stops the entity after the current message. The next message starts it afresh. */
  delete(): void
  /** Replaces the entity's one alarm, or removes it with `null`. It is saved with the state. */
  setAlarm(when: AlarmTime | null): void
  /** The time of the next alarm. Within `alarm`, it is null until that or `start` sets another. */
  getAlarm(): Date | null
}

/** The context that skein passes to an entity with a `state`. A test's fake context may lack the clock. */
export interface ClockedEntityContext extends StatefulEntityContext {
  /**
   * The time that alarms follow, in milliseconds since the epoch. It is the owner's `Date.now()`, unless the
   * majority of clocks is over 2 s away from that. In a test cluster it is virtual time.
   */
  now(): number
}

/** Defines entities with a persistent, typed state. For `context.now()`, set `Context` to `ClockedEntityContext`. */
export interface StatefulShardedOptions<State extends object, Context = StatefulEntityContext>
  extends StateOptions<State>,
    Omit<ShardedOptions, 'factory' | 'remember' | 'autoSave' | 'snapshotIdle'> {
  /**
   * Whether periodic snapshots serialize idle entities, to find changes that a timer has not saved. By default
   * they take turns beyond 4,096 small or 256 large states. One that was found changed is always included.
   */
  readonly snapshotIdle?: boolean | undefined
  /** Called for each instance, also after an undo, before its first message. If it throws, the start fails. */
  readonly start?: ((state: State, context: Context) => unknown) | undefined
  /**
   * Handles the alarm of `context.setAlarm()`, between messages and at least once. It wakes a passivated entity.
   * If it throws, the node emits `unitFailed` and retries with a backoff. Its own `setAlarm()` and `delete()`
   * take effect when it succeeds, or with a successful `save()`.
   */
  readonly alarm?: ((state: State, context: Context) => unknown) | undefined
  /**
   * The most alarms of this name that run at once on each node. Further due alarms wait, without delaying
   * messages or the alarms of other names. Default: no bound.
   */
  readonly alarmConcurrency?: number | undefined
  /** Handles one message at a time: `dispatch(on(type, (value, state, context) => response))`. */
  readonly handle: (state: State, bytes: Uint8Array, context: Context) => UnitAnswer | Promise<UnitAnswer>
  /** Called when the entity stops on this node, after its last message. Its changes are saved, except in an undo. */
  readonly stop?: ((state: State, context: Context) => void | Promise<void>) | undefined
}

/** Defines a singleton with a persistent, typed state. */
export interface StatefulSingletonOptions<State extends object>
  extends StateOptions<State>,
    Pick<HostOptions<State>, 'handle' | 'stop' | 'intervalMs' | 'abandonAfterMs' | 'idempotencyWindowMs'> {
  /** Called for each instance, also after an undo, before `run` and the first message. */
  readonly start?: ((state: State, context: UnitContext) => unknown) | undefined
  /**
   * Background work, which calls `context.save()` to store its progress. It should return soon after
   * `context.signal` aborts. If it throws, the unit restarts from its last snapshot. An undo restarts it too.
   */
  readonly run?: ((state: State, context: UnitContext) => void | Promise<void>) | undefined
}

/** Defines a hosted job with a persistent, typed state. */
export interface StatefulHostOptions<State extends object>
  extends StatefulSingletonOptions<State>,
    Pick<HostOptions<State>, 'standBy'> {}

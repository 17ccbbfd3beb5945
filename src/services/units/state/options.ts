/** The public types of entities, singletons and jobs whose state skein serializes. */
import type { Shape } from '../../../messaging/codecs/shape.js'
import type { HostOptions } from '../host.js'
import type { EntityContext } from '../sharding/entity.js'
import type { ShardedOptions } from '../sharding/sharded.js'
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
   * Whether a changed state is saved before the response is sent. If false, it is saved every `intervalMs`,
   * at a handoff and by `context.save()`. Default: true.
   */
  readonly autoSave?: boolean | undefined
}

/** The context of an entity with a `state`. */
export interface StatefulEntityContext extends EntityContext {
  readonly id: string
  /** Deletes the state and stops the entity after the current message. The next message starts it afresh. */
  delete(): void
}

/** Defines entities with a persistent, typed state. */
export interface StatefulShardedOptions<State extends object>
  extends StateOptions<State>,
    Omit<ShardedOptions, 'factory' | 'remember'> {
  /** Handles one message at a time: `dispatch(on(type, (value, state, context) => response))`. */
  readonly handle: (
    state: State,
    bytes: Uint8Array,
    context: StatefulEntityContext,
  ) => UnitAnswer | Promise<UnitAnswer>
  /** Called when the entity stops on this node, after its last message. */
  readonly stop?: ((state: State, context: StatefulEntityContext) => void | Promise<void>) | undefined
}

/** Defines a singleton with a persistent, typed state. */
export interface StatefulSingletonOptions<State extends object>
  extends StateOptions<State>,
    Pick<HostOptions<State>, 'handle' | 'stop' | 'intervalMs' | 'abandonAfterMs'> {
  /**
   * Background work, which calls `context.save()` to store its progress. It should return soon after
   * `context.signal` aborts. If it throws, the unit restarts from its last snapshot.
   */
  readonly run?: ((state: State, context: UnitContext) => void | Promise<void>) | undefined
}

/** Defines a hosted job with a persistent, typed state. */
export interface StatefulHostOptions<State extends object>
  extends StatefulSingletonOptions<State>,
    Pick<HostOptions<State>, 'standBy'> {}

/** `singleton`: one instance in the cluster, on the oldest member that declares it. */

import { isOptionsObject } from '../../base/options/argument.js'
import { callable } from '../../base/options/checks.js'
import { refuseGenerator } from '../../base/options/generator.js'
import { InvalidOptionError, refuseUnknownKeys } from '../../base/options/invalid-option.js'
import { namesOf } from '../../base/options/reader.js'
import { noteHandler } from '../../messaging/turns/running-turn.js'
import { wrapHandler } from './delivery/in-place.js'
import { abandonTimeOf, type HostedUnit, handleOf } from './host.js'
import { UNIT_LIMITS } from './limits.js'
import type { UnitAnswer, UnitContext, UnitProgram } from './unit.js'
import type { UnitService } from './unit-service.js'

/** What a singleton factory may return. Declare the singleton with a `state` to persist one. */
export interface Singleton {
  readonly handle?: ((bytes: Uint8Array) => UnitAnswer | Promise<UnitAnswer>) | undefined
  /** The background work. It should resolve soon after the signal aborts. */
  readonly work?: Promise<void> | undefined
  readonly stop?: (() => void | Promise<void>) | undefined
}

/** Called on each start. It may be a long-running loop like `run`, but messages wait until it returns. */
export type SingletonFactory = (context: UnitContext) => Singleton | void | Promise<Singleton | void>

/** A singleton with a background loop and an optional message handler. */
export interface SingletonOptions {
  /**
   * The singleton's work. It should return soon after `context.signal` aborts, because a handoff waits for
   * it. If it returns earlier, the singleton stays on this node and does not run again. If it throws, the
   * node emits `unitFailed` and restarts it after a backoff, with a higher fencing token.
   */
  run(context: UnitContext): void | Promise<void>
  /** Handles messages to `cluster.unit(name)`, one at a time. Use `dispatch` for `message()` types. */
  readonly handle?:
    | ((bytes: Uint8Array, context: UnitContext) => UnitAnswer | Promise<UnitAnswer>)
    | undefined
  /** Called each time the singleton stops on this node, after `run` and the last message. */
  readonly stop?: (() => void | Promise<void>) | undefined
  /**
   * Stops waiting for a singleton that should stop after this time, fences the instance and emits `unitFailed`.
   * By default the unit is waited for until the node's shutdown deadline.
   */
  readonly abandonAfterMs?: number | undefined
}

/** What `singleton` runs: `{ run }`, or a factory. */
export type SingletonDefinition = SingletonFactory | SingletonOptions

/** A singleton that only handles messages. */
export interface SingletonHandler extends Omit<SingletonOptions, 'run'> {
  readonly run?: undefined
  readonly handle: NonNullable<SingletonOptions['handle']>
}

export type SingletonHandle = Omit<HostedUnit, 'save'>

const KEYS = namesOf<SingletonOptions>({ run: true, handle: true, stop: true, abandonAfterMs: true })
const isFunction = callable()

export function singleton(
  units: UnitService,
  name: string,
  definition: SingletonDefinition | SingletonHandler,
): SingletonHandle {
  const start: UnitProgram['start'] =
    typeof definition === 'function'
      ? async (context) => (await definition(context)) ?? {}
      : startOf(definition)
  const abandonAfterMs = typeof definition === 'function' ? undefined : abandonTimeOf(definition)
  units.offer(
    { group: name, placement: 'oldest', shards: 0, standBy: undefined },
    {
      isPersisted: false,
      intervalMs: UNIT_LIMITS.snapshotIntervalMs,
      mayRunInStart: true,
      abandonAfterMs,
      start,
    },
  )
  return handleOf(units, name)
}

function startOf(options: SingletonOptions | SingletonHandler): UnitProgram['start'] {
  if (!isOptionsObject(options))
    throw new InvalidOptionError('factory', options, 'a function, or an object with a method run or handle')
  // A class instance may have additional properties.
  if (Object.getPrototypeOf(options) === Object.prototype) refuseUnknownKeys(options, KEYS, '')
  const { handle, stop } = options
  if (handle === undefined || options.run !== undefined) isFunction(options.run, 'run')
  if (handle !== undefined) isFunction(handle, 'handle')
  refuseGenerator(handle, 'handle')
  if (stop !== undefined) isFunction(stop, 'stop')
  noteHandler(handle)
  const run = async (context: UnitContext) => options.run?.(context)
  return (context) => ({
    handle:
      handle && wrapHandler(handle, (inner) => (bytes: Uint8Array) => inner.call(options, bytes, context)),
    work: run(context),
    stop: stop && (() => stop.call(options)),
  })
}

/** `singleton`: one of it in the whole cluster, on the oldest member that offers it. */
import { callable } from '../../options/checks.js'
import { InvalidOptionError, refuseUnknownKeys } from '../../options/invalid-option.js'
import { namesOf } from '../../options/reader.js'
import { abandonTimeOf, type HostedUnit, handleOf } from './host.js'
import { WORK_LIMITS } from './limits.js'
import type { RunningUnit, UnitAnswer, UnitContext, UnitProgram } from './unit.js'
import type { LiveWork } from './unit-service.js'

/** What a factory may return; `snapshot` is for units that are kept. */
export type Singleton = Omit<RunningUnit, 'snapshot'>

/** Called for each start. It may be the loop itself, like `run`; messages wait until it has returned. */
export type SingletonFactory = (context: UnitContext) => Singleton | void | Promise<Singleton | void>

/** A singleton that is a loop, and may answer beside it. */
export interface SingletonOptions {
  /**
   * Its work; is to return soon after `context.signal` is aborted, for the next owner waits for that. If it returns before, the singleton stays here and is
   * not run again. If it throws, there is a `unitFailed` event, and it is run again after a wait, with a higher fence.
   */
  run(context: UnitContext): void | Promise<void>
  /** Answers what is sent to `cluster.unit(name)`, one message after another. `dispatch` makes one for `message()` types. */
  readonly handle?:
    | ((bytes: Uint8Array, context: UnitContext) => UnitAnswer | Promise<UnitAnswer>)
    | undefined
  /** Called each time it ends here, after `run` and its last message. */
  readonly stop?: (() => void | Promise<void>) | undefined
  /**
   * Stops waiting for a singleton that should stop after this time, fences the instance and emits `unitFailed`.
   * By default the unit is waited for until the node's shutdown deadline.
   */
  readonly abandonAfterMs?: number | undefined
}

/** What `singleton` runs: `{ run }`, or a factory. */
export type SingletonDefinition = SingletonFactory | SingletonOptions

export type SingletonHandle = Omit<HostedUnit, 'save'>

const KEYS = namesOf<SingletonOptions>({ run: true, handle: true, stop: true, abandonAfterMs: true })
const isFunction = callable()

export function singleton(work: LiveWork, name: string, definition: SingletonDefinition): SingletonHandle {
  const start: UnitProgram['start'] =
    typeof definition === 'function'
      ? async (context) => (await definition(context)) ?? {}
      : startOf(definition)
  const abandonAfterMs = typeof definition === 'function' ? undefined : abandonTimeOf(definition)
  work.offer(
    { group: name, placement: 'oldest', shards: 0, standBy: undefined },
    { isKept: false, intervalMs: WORK_LIMITS.snapshotIntervalMs, mayRunInStart: true, abandonAfterMs, start },
  )
  return handleOf(work, name)
}

function startOf(options: SingletonOptions): UnitProgram['start'] {
  if (typeof options !== 'object' || options === null)
    throw new InvalidOptionError('factory', options, 'a function, or an object with a method run')
  // An object of a class has whatever else it needs.
  if (Object.getPrototypeOf(options) === Object.prototype) refuseUnknownKeys(options, KEYS, '')
  const { handle, stop } = options
  isFunction(options.run, 'run')
  if (handle !== undefined) isFunction(handle, 'handle')
  if (stop !== undefined) isFunction(stop, 'stop')
  const run = async (context: UnitContext) => options.run(context)
  return (context) => ({
    handle: handle && ((bytes) => handle.call(options, bytes, context)),
    work: run(context),
    stop: stop && (() => stop.call(options)),
  })
}

/** Translates declarations with a `state` into those with hand-written snapshots. */
import { callable, flag, oneOf } from '../../../options/checks.js'
import { InvalidOptionError } from '../../../options/invalid-option.js'
import { namesOf, Reader } from '../../../options/reader.js'
import { wrapHandler } from '../delivery/in-place.js'
import type { HostOptions } from '../host.js'
import type { ShardedOptions } from '../sharding/sharded.js'
import type { UnitContext } from '../unit.js'
import { LiveState } from './live-state.js'
import type {
  StatefulHostOptions,
  StatefulShardedOptions,
  StatefulSingletonOptions,
  StateOptions,
} from './options.js'
import { StateFormat } from './state-format.js'

const COMMON = {
  state: true,
  schema: true,
  encoding: true,
  autoSave: true,
  handle: true,
  stop: true,
  intervalMs: true,
  abandonAfterMs: true,
} as const
const KEYS = {
  singleton: namesOf<StatefulSingletonOptions<object>>({ ...COMMON, run: true }),
  host: namesOf<StatefulHostOptions<object>>({ ...COMMON, run: true, standBy: true }),
  sharded: namesOf<StatefulShardedOptions<object>>({
    ...COMMON,
    shards: true,
    passivateAfterMs: true,
    snapshotIdle: true,
  }),
}
/** Other names for `state`. They select this form, so that its error names the right option. */
const MISTAKEN_STATE_KEYS = ['initial', 'initialState', 'init']
const isFunction = callable()

/** An instance of a class may have a field named `state`, so only an object literal declares one. */
export function hasState(options: unknown): options is StateOptions<object> {
  if (typeof options !== 'object' || options === null) return false
  // A literal of another realm has a different `Object.prototype`.
  const prototype = Object.getPrototypeOf(options)
  if (prototype === null || Object.getPrototypeOf(prototype) !== null) return false
  return ['state', ...MISTAKEN_STATE_KEYS].some((key) => key in options)
}

export function entitiesWithState(name: string, options: StatefulShardedOptions<object>): ShardedOptions {
  const { open, autoSave } = readStateOptions(name, options, KEYS.sharded)
  const { handle, stop, shards, intervalMs, passivateAfterMs, snapshotIdle, abandonAfterMs } = options
  checkHandle(handle)
  const factory: ShardedOptions['factory'] = async (id, given, stored) => {
    const state = await open(id, `${name}/${id}`, stored)
    let isDeleted = false
    // The shard sets the headers on `given`, so the context must be that object.
    const context = Object.assign(given, {
      id,
      delete() {
        isDeleted = true
        given.passivate()
      },
    })
    return {
      handle: wrapHandler(handle, (inner) => async (bytes: Uint8Array) => {
        const answer = await inner(state.value, bytes, context)
        if (autoSave) await (isDeleted ? context.save() : state.save(context, true))
        return answer
      }),
      snapshot: () => (isDeleted ? null : state.snapshot()),
      stop: () => stop?.(state.value, context),
    }
  }
  return { factory, remember: true, shards, intervalMs, passivateAfterMs, snapshotIdle, abandonAfterMs }
}

export function unitWithState(
  kind: 'singleton' | 'host',
  name: string,
  options: StatefulHostOptions<object>,
): HostOptions<LiveState> {
  const { open, autoSave } = readStateOptions(name, options, KEYS[kind])
  const { run, handle, stop, intervalMs, abandonAfterMs, standBy } = options
  if (handle !== undefined) checkHandle(handle)
  if (run !== undefined) isFunction(run, 'run')
  return {
    create: () => open(name, name, undefined),
    restore: (bytes) => open(name, name, bytes),
    snapshot: (state) => state.snapshot(),
    run: run && (async (state, context) => run(state.value, context)),
    handle:
      handle &&
      wrapHandler(handle, (inner) => async (state: LiveState, bytes: Uint8Array, context: UnitContext) => {
        const answer = await inner(state.value, bytes, context)
        // `run` keeps a reference to the state, so the object cannot be replaced.
        if (autoSave) await state.save(context, run === undefined)
        return answer
      }),
    stop: stop && ((state) => stop(state.value)),
    intervalMs,
    abandonAfterMs,
    standBy,
  }
}

function readStateOptions(
  name: string,
  options: StateOptions<object> & { stop?: unknown },
  keys: readonly string[],
) {
  const mistakenKey = MISTAKEN_STATE_KEYS.find((key) => key in options)
  if (mistakenKey !== undefined)
    throw new InvalidOptionError(mistakenKey, '(not shown)', 'state (no option has this name)')
  const reader = new Reader(options, '', keys, new Map())
  const { state, schema } = options
  if (typeof state !== 'function') checkState(state)
  reader.optional('stop', isFunction, undefined)
  const format = new StateFormat(
    name,
    schema,
    reader.optional('encoding', oneOf(['json', 'structured']), 'json'),
  )
  const create = async (id: string) =>
    typeof state === 'function' ? checkState(await state(id)) : structuredClone(state)
  const open = async (id: string, owner: string, stored: Uint8Array | undefined) => {
    const live = new LiveState(format, owner, await (stored ? format.decode(stored, owner) : create(id)))
    // Refuse an invalid initial state before any handler runs.
    await live.snapshot()
    return live
  }
  return { open, autoSave: reader.optional('autoSave', flag, true) }
}

function checkState(state: unknown): object {
  if (typeof state === 'object' && state !== null) return state
  throw new InvalidOptionError('state', state, 'an object that handlers modify, such as { count: 0 }')
}

function checkHandle(handle: unknown): void {
  if (typeof handle !== 'function')
    throw new InvalidOptionError('handle', handle, 'dispatch(on(type, (value, state) => response), ...)')
}

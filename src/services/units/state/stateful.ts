/** Reads the declarations that have a `state`. */
import { callable } from '../../../base/options/checks.js'
import { InvalidOptionError } from '../../../base/options/invalid-option.js'
import { namesOf, Reader } from '../../../base/options/reader.js'
import { wholeCheckpoint } from '../../snapshots/changes/checkpoint.js'
import { type HostedUnit, offerPersisted } from '../host.js'
import { unlessFenced } from '../lifecycle/errors.js'
import { type SaveReceipt, withReceipt } from '../save.js'
import type { StoredVersion } from '../state-versions.js'
import type { RunningUnit, UnitContext, UnitProgram } from '../unit.js'
import type { UnitService } from '../unit-service.js'
import { LiveState, type StateSlot } from './live-state.js'
import type {
  StatefulHostOptions,
  StatefulShardedOptions,
  StatefulSingletonOptions,
  StateOptions,
} from './options.js'
import { SaveGate } from './save-gate.js'
import { StateType } from './state-type.js'
import { type TypedEntities, typedEntities } from './typed-entity.js'
import { type HandlerScope, typedHandler } from './typed-handler.js'

const COMMON = {
  state: true,
  schema: true,
  encoding: true,
  autoSave: true,
  undoOnError: true,
  version: true,
  migrate: true,
  start: true,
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
    alarm: true,
    alarmConcurrency: true,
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

/** The caller reads the options of the shards from `reader`. */
export function entitiesWithState(
  units: UnitService,
  name: string,
  options: StatefulShardedOptions<object>,
): { readonly reader: Reader; readonly factory: TypedEntities; readonly type: StateType } {
  const { reader, type } = readStateOptions(units, name, options, KEYS.sharded)
  return { reader, type, factory: typedEntities(name, type, options, units.date) }
}

export function unitWithState(
  units: UnitService,
  kind: 'singleton' | 'host',
  name: string,
  options: StatefulHostOptions<object>,
): HostedUnit {
  const { type } = readStateOptions(units, name, options, KEYS[kind])
  const start = typedUnit(
    name,
    type,
    options,
    () => units.supervisor(name)?.copies(),
    (context) => units.trackVersion(context, type.version),
  )
  return offerPersisted(
    units,
    name,
    kind === 'host' ? 'home' : 'oldest',
    options,
    start,
    options.autoSave !== false,
    type,
  )
}

function readStateOptions(
  units: UnitService,
  name: string,
  options: StateOptions<object>,
  keys: readonly string[],
) {
  const mistakenKey = MISTAKEN_STATE_KEYS.find((key) => key in options)
  if (mistakenKey !== undefined)
    throw new InvalidOptionError(mistakenKey, '(not shown)', 'state (no option has this name)')
  const reader = new Reader(options, '', keys)
  for (const hook of ['start', 'run', 'alarm', 'stop']) reader.optional(hook, isFunction, undefined)
  return { reader, type: new StateType(name, options, reader, units.runtime.publish, units.runtime.logger) }
}

/** A singleton or job with a `state`. Its snapshot is one record. */
function typedUnit(
  name: string,
  type: StateType,
  options: StatefulSingletonOptions<object>,
  copies: () => SaveReceipt['copies'],
  trackVersion: (context: UnitContext) => StoredVersion,
): UnitProgram['start'] {
  const { start, run, stop } = options
  const handle = options.handle === undefined ? undefined : typedHandler(options.handle)
  return async (context, stored, saveState): Promise<RunningUnit & HandlerScope<UnitContext>> => {
    const version = trackVersion(context)
    version.observe(stored)
    version.loaded()
    let record = stored
    const snapshot = { revision: 0, checkpoint: () => wholeCheckpoint(record ?? state.placeholder()) }
    const gate = new SaveGate(snapshot, saveState!)
    const slot: StateSlot = {
      put(bytes) {
        record = bytes
        version.observe(bytes)
        snapshot.revision += 1
        gate.changed(name)
      },
      whenSaved: () => gate.whenSaved(name),
    }
    const state: LiveState = await LiveState.open(type, name, name, slot, stored)
    state.keepWhatIsShown()
    const save = () => state.save(() => gate.save(name))
    // The supervisor sets the headers on this object.
    Object.assign(context, { save: withReceipt(save, copies) })
    if (start !== undefined) {
      await start(state.value, context)
      await state.capture()
    }
    state.hasRun = run !== undefined
    if (state.hasRun) await state.captureVolatile()
    return {
      state,
      context,
      handle,
      async save(kind, inTurn) {
        await inTurn(async () => (kind === 'explicit' ? state.capture(true) : state.poll()))
        return gate.saveAll(kind)
      },
      work: run && (async () => run(state.value, context))(),
      stop:
        stop &&
        (async () => {
          if (await state.stop(() => stop(state.value))) await gate.save(name).catch(unlessFenced)
        }),
    }
  }
}

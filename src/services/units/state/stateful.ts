/** Reads the declarations that have a `state`. */
import { callable } from '../../../base/options/checks.js'
import { refuseGenerator } from '../../../base/options/generator.js'
import { InvalidOptionError } from '../../../base/options/invalid-option.js'
import { namesOf, Reader } from '../../../base/options/reader.js'
import { SingleTable } from '../exactly-once/single-table.js'
import { type HostedUnit, offerPersisted } from '../host.js'
import type { CommitRules } from '../turns/commits.js'
import { PersistedUnit, type UnitDefinition } from '../turns/persisted-unit.js'
import type { UnitProgram } from '../unit.js'
import type { UnitService } from '../unit-service.js'
import { LiveState } from './live-state.js'
import type {
  StatefulHostOptions,
  StatefulShardedOptions,
  StatefulSingletonOptions,
  StateOptions,
} from './options.js'
import { StateType } from './state-type.js'
import { type TypedEntities, typedEntities } from './typed-entity.js'
import { isPlainObject } from './values.js'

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
  idempotencyWindowMs: true,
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
  return isPlainObject(options) && ['state', ...MISTAKEN_STATE_KEYS].some((key) => key in options)
}

/** The caller reads the options of the shards from `reader`. */
export function entitiesWithState(
  units: UnitService,
  name: string,
  options: StatefulShardedOptions<object>,
): { readonly reader: Reader; readonly factory: TypedEntities; readonly type: StateType } {
  const { reader, type } = readStateOptions(units, name, options, KEYS.sharded)
  checkHandler(options.handle)
  const factory = typedEntities(name, type, rulesOf(type, options), options, units.date)
  return { reader, type, factory }
}

export function unitWithState(
  units: UnitService,
  kind: 'singleton' | 'host',
  name: string,
  options: StatefulHostOptions<object>,
): HostedUnit {
  const { type } = readStateOptions(units, name, options, KEYS[kind])
  if (options.handle !== undefined) checkHandler(options.handle)
  const start: UnitProgram['start'] = async (context, stored, saveState, mailbox) => {
    const table = await SingleTable.load(stored, units.clock)
    const version = units.trackVersion(context, type.version)
    version.observe(table.record)
    version.loaded()
    const definition = { ...definitionOf(name, type, options), observe: version.observe }
    return new PersistedUnit(definition, units, context, table, saveState!, mailbox).start()
  }
  return offerPersisted(units, name, kind === 'host' ? 'home' : 'oldest', options, start, type.autoSave, type)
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

function checkHandler(handle: unknown): void {
  const expected = 'dispatch(on(type, (value, state) => response), ...), in the same options as state'
  if (typeof handle !== 'function') throw new InvalidOptionError('handle', handle, expected)
  refuseGenerator(handle, 'handle')
}

function rulesOf(
  { autoSave, undoOnError }: StateType,
  { start, run, stop }: Partial<Record<'start' | 'run' | 'stop', unknown>>,
): CommitRules {
  const background = run ? 'run' : start ? 'start' : undefined
  return { autoSave, undoOnError, background, hasHooks: background !== undefined || stop !== undefined }
}

function definitionOf(
  name: string,
  type: StateType,
  options: StatefulSingletonOptions<object>,
): UnitDefinition<object, LiveState> {
  return {
    hooks: options,
    rules: rulesOf(type, options),
    savesStop: true,
    async open(slot) {
      const state = await LiveState.open(type, name, name, slot, slot.record())
      state.keepWhatIsShown()
      return state
    },
    async start(state, context) {
      if (options.start !== undefined) {
        await options.start(state.value, context)
        await state.capture()
      }
      if (options.run !== undefined) await state.captureVolatile()
    },
  }
}

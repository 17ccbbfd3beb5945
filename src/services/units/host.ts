/** `host`: a named unit whose state is persisted across owners and restarts. */

import { optionsObject } from '../../base/options/argument.js'
import { callable, flag, integer } from '../../base/options/checks.js'
import { refuseGenerator } from '../../base/options/generator.js'
import { InvalidOptionError, refuseUnknownKeys } from '../../base/options/invalid-option.js'
import { namesOf, Reader } from '../../base/options/reader.js'
import { noteHandler } from '../../messaging/turns/running-turn.js'
import type { StandBy } from './allocation/offer.js'
import { wrapHandler } from './delivery/in-place.js'
import { namesIn } from './exactly-once/entries.js'
import { ONCE_LIMITS } from './exactly-once/limits.js'
import { SingleTable } from './exactly-once/single-table.js'
import type { HostOptions, StandByOptions } from './host-options.js'
import { UNIT_LIMITS } from './limits.js'
import { type Save, withReceipt } from './save.js'
import { PersistedUnit, SnapshotState, type UnitDefinition } from './turns/persisted-unit.js'
import type { Turn } from './turns/turn.js'
import type { UnitProgram } from './unit.js'
import type { UnitService } from './unit-service.js'

export type { HostOptions, StandByOptions }

export interface HostedUnit extends AsyncDisposable {
  readonly name: string
  /** True while the unit runs on this node. */
  readonly isRunning: boolean
  /**
   * Saves the state after the queued messages. Inside a handler, use `context.save()` instead. Resolves with
   * the version, or with undefined if the unit does not run here or is unchanged. Rejects with
   * `ERR_SKEIN_FENCED` or `_STORAGE`, or with `_TIMEOUT` after waiting 10 s for those messages.
   */
  readonly save: Save
  /** Stops hosting the unit. Another node that declares it takes over with its state. */
  close(): Promise<void>
}

const KEYS = namesOf<HostOptions<unknown>>({
  create: true,
  snapshot: true,
  restore: true,
  run: true,
  handle: true,
  stop: true,
  autoSave: true,
  intervalMs: true,
  abandonAfterMs: true,
  standBy: true,
  idempotencyWindowMs: true,
})
const isFunction = callable()
const interval = integer(10, 86_400_000)
const delayCheck = integer(0, 86_400_000)
const windowCheck = integer(1, ONCE_LIMITS.keyWindowMsMax)

export function host<State>(units: UnitService, name: string, options: HostOptions<State>): HostedUnit {
  options = optionsObject(options, ['state', 'run', 'create'])
  // A class instance may have additional properties.
  if (Object.getPrototypeOf(options) === Object.prototype) refuseUnknownKeys(options, KEYS, '')
  for (const method of ['create', 'snapshot', 'restore'] as const) isFunction(options[method], method)
  for (const method of ['run', 'handle', 'stop'] as const)
    if (options[method] !== undefined) isFunction(options[method], method)
  refuseGenerator(options.handle, 'handle')
  noteHandler(options.handle)
  const autoSave = flag(options.autoSave ?? true, 'autoSave')
  const start = autoSave ? savingStartOf(units, options) : startOf(units, options)
  return offerPersisted(units, name, 'home', options, start, autoSave)
}

/** With the placement `oldest`, the unit is a persisted singleton. */
export function offerPersisted(
  units: UnitService,
  name: string,
  placement: 'home' | 'oldest',
  options: Pick<HostOptions<unknown>, 'standBy' | 'intervalMs' | 'abandonAfterMs' | 'idempotencyWindowMs'>,
  start: UnitProgram['start'],
  savesBeforeResponse = false,
  stateType?: UnitProgram['stateType'],
): HostedUnit {
  const intervalMs = interval(options.intervalMs ?? UNIT_LIMITS.snapshotIntervalMs, 'intervalMs')
  const standBy = standByOf(options.standBy ?? false)
  units.offer(
    { group: name, placement, shards: 0, standBy, stateVersion: stateType?.version },
    {
      isPersisted: true,
      savesBeforeResponse,
      stateType,
      intervalMs,
      abandonAfterMs: abandonTimeOf(options),
      keyWindowMs: keyWindowOf(options),
      start,
    },
  )
  return handleOf(units, name)
}

/** Creates the public handle of a unit. */
export function handleOf(units: UnitService, name: string): HostedUnit {
  return {
    name,
    get isRunning() {
      return units.supervisor(name)?.isRunning === true
    },
    save: withReceipt(
      async () => units.supervisor(name)?.save(),
      () => units.supervisor(name)?.copies(),
    ),
    close: () => units.withdraw(name),
    [Symbol.asyncDispose]: () => units.withdraw(name),
  }
}

export function abandonTimeOf({ abandonAfterMs }: { readonly abandonAfterMs?: number | undefined }) {
  return abandonAfterMs === undefined ? undefined : interval(abandonAfterMs, 'abandonAfterMs')
}

export function keyWindowOf({
  idempotencyWindowMs: ms,
}: {
  readonly idempotencyWindowMs?: number | undefined
}) {
  return ms === undefined ? undefined : windowCheck(ms, 'idempotencyWindowMs')
}

function savingStartOf<State>(units: UnitService, options: HostOptions<State>): UnitProgram['start'] {
  const definition: UnitDefinition<State> = {
    hooks: options,
    rules: { autoSave: true, undoOnError: true, background: options.run && 'run', hasHooks: true },
    async open(slot, context) {
      const bytes = slot.record()
      const value = await (bytes ? options.restore(new Uint8Array(bytes), context) : options.create(context))
      return new SnapshotState(value, options, slot)
    },
  }
  return async (context, stored, saveState, mailbox) => {
    const table = await SingleTable.load(stored, units.clock)
    return new PersistedUnit(definition, units, context, table, saveState!, mailbox).start()
  }
}

function startOf<State>(units: UnitService, options: HostOptions<State>): UnitProgram['start'] {
  return async (context, stored) => {
    const { record: snapshot, own } = await SingleTable.load(stored, units.clock)
    if ([...own].some(({ id }) => namesIn(id, 'outgoing')))
      throw new InvalidOptionError(
        'autoSave',
        false,
        `true, until ${context.name} has sent its stored messages`,
      )
    const state =
      snapshot === undefined ? await options.create(context) : await options.restore(snapshot, context)
    const { handle, stop } = options
    return {
      handle:
        handle &&
        wrapHandler(
          handle,
          (inner) => (bytes: Uint8Array, turn: Turn) =>
            turn.run(() => inner.call(options, state, bytes, context)),
        ),
      snapshot: () => options.snapshot(state),
      work: options.run?.(state, context),
      stop: stop && (() => stop.call(options, state)),
    }
  }
}

function standByOf(standBy: boolean | StandByOptions): StandBy | undefined {
  if (standBy === false) return undefined
  const given = standBy === true ? {} : standBy
  const reader = new Reader(
    given,
    'standBy.',
    namesOf<StandByOptions>({ afterMs: true, handBack: true }),
    new Map(),
  )
  return {
    afterMs: reader.optional('afterMs', delayCheck, UNIT_LIMITS.standByMs),
    handsBack: reader.optional('handBack', flag, true),
  }
}

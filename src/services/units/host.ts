/** `host`: a named unit with a state that outlives whoever runs it. */

import { callable, flag, integer } from '../../options/checks.js'
import { refuseUnknownKeys } from '../../options/invalid-option.js'
import { namesOf, Reader } from '../../options/reader.js'
import type { StandBy } from './allocation/offer.js'
import { WORK_LIMITS } from './limits.js'
import { type Save, withReceipt } from './save.js'
import type { UnitAnswer, UnitContext, UnitProgram } from './unit.js'
import type { LiveWork } from './unit-service.js'

export interface StandByOptions {
  /** How long the unit must have been without an owner, from when the last one is removed and its removal margin is over. Default 10_000. */
  readonly afterMs?: number | undefined
  /** Whether it is given back when its own node returns. Default true. */
  readonly handBack?: boolean | undefined
}

/** A unit that has its state from `create` the first time, and from `restore` ever after. */
export interface HostOptions<State> {
  create(context: UnitContext): State | Promise<State>
  /** The whole state. Called between two messages, every `intervalMs` and when the unit moves on. */
  snapshot(state: State): Uint8Array | Promise<Uint8Array>
  restore(bytes: Uint8Array, context: UnitContext): State | Promise<State>
  /** Its own work; is to return soon after `context.signal` is aborted. What it throws starts the unit again from its last snapshot. */
  readonly run?: ((state: State, context: UnitContext) => Promise<void>) | undefined
  /** Answers what is sent to `cluster.unit(name)`, one message after another. `dispatch` makes one for `message()` types. */
  readonly handle?:
    | ((state: State, bytes: Uint8Array, context: UnitContext) => UnitAnswer | Promise<UnitAnswer>)
    | undefined
  readonly stop?: ((state: State) => void | Promise<void>) | undefined
  /**
   * Stops waiting for `create`, `restore` or a stop after this time, fences the instance and emits `unitFailed`.
   * By default the unit is waited for until the node's shutdown deadline.
   */
  readonly abandonAfterMs?: number | undefined
  /** Default 10_000. */
  readonly intervalMs?: number | undefined
  /** This node runs the unit only while its own node is down. Never while that cannot be reached. Default false. */
  readonly standBy?: boolean | StandByOptions | undefined
}

export interface HostedUnit extends AsyncDisposable {
  readonly name: string
  /** It runs on this node now. */
  readonly isRunning: boolean
  /**
   * Keeps its state after the message that is being handled; from within one use `context.save()`. Resolves with the version; undefined where it does not
   * run here, or nothing has changed. Rejects with `ERR_SKEIN_FENCED`, `_STORAGE`, and `_TIMEOUT` if that message takes over 10 s.
   */
  readonly save: Save
  /** Stops it here, and offers it no more: whoever else does has it next, with its state. */
  close(): Promise<void>
}

const KEYS = namesOf<HostOptions<unknown>>({
  create: true,
  snapshot: true,
  restore: true,
  run: true,
  handle: true,
  stop: true,
  intervalMs: true,
  abandonAfterMs: true,
  standBy: true,
})
const isFunction = callable()
const interval = integer(10, 86_400_000)
const patience = integer(0, 86_400_000)

export function host<State>(work: LiveWork, name: string, options: HostOptions<State>): HostedUnit {
  for (const method of ['create', 'snapshot', 'restore'] as const) isFunction(options?.[method], method)
  for (const method of ['run', 'handle', 'stop'] as const)
    if (options[method] !== undefined) isFunction(options[method], method)
  // An object of a class has whatever else it needs.
  if (Object.getPrototypeOf(options) === Object.prototype) refuseUnknownKeys(options, KEYS, '')
  const standBy = standByOf(options.standBy ?? false)
  work.offer({ group: name, placement: 'home', shards: 0, standBy }, programOf(options))
  return handleOf(work, name)
}

/** What users hold on to. */
export function handleOf(work: LiveWork, name: string): HostedUnit {
  return {
    name,
    get isRunning() {
      return work.life(name)?.isRunning === true
    },
    save: withReceipt(
      async () => work.life(name)?.save(),
      () => work.life(name)?.copies(),
    ),
    close: () => work.withdraw(name),
    [Symbol.asyncDispose]: () => work.withdraw(name),
  }
}

export function abandonTimeOf({ abandonAfterMs }: { readonly abandonAfterMs?: number | undefined }) {
  return abandonAfterMs === undefined ? undefined : interval(abandonAfterMs, 'abandonAfterMs')
}

function programOf<State>(options: HostOptions<State>): UnitProgram {
  const intervalMs = interval(options.intervalMs ?? WORK_LIMITS.snapshotIntervalMs, 'intervalMs')
  return {
    isKept: true,
    intervalMs,
    abandonAfterMs: abandonTimeOf(options),
    start: async (context, kept) => {
      const state = kept === undefined ? await options.create(context) : await options.restore(kept, context)
      const { handle, stop } = options
      return {
        handle: handle && ((bytes) => handle.call(options, state, bytes, context)),
        snapshot: () => options.snapshot(state),
        work: options.run?.(state, context),
        stop: stop && (() => stop.call(options, state)),
      }
    },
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
    afterMs: reader.optional('afterMs', patience, WORK_LIMITS.standByMs),
    handsBack: reader.optional('handBack', flag, true),
  }
}

/** The public options of `host` for a unit with a hand-written snapshot. */
import type { UnitAnswer, UnitContext } from './unit.js'

export interface StandByOptions {
  /**
   * How long the unit must be free before this backup owner takes it, in milliseconds. The wait starts when the
   * previous owner's lease has ended. Default: 10,000.
   */
  readonly afterMs?: number | undefined
  /** Whether to hand the unit back when its regular node returns. Default: true. */
  readonly handBack?: boolean | undefined
}

/**
 * Defines a hosted unit. Its state comes from `restore` if there is a snapshot, and otherwise from `create`.
 */
export interface HostOptions<State> {
  create(context: UnitContext): State | Promise<State>
  /**
   * Serializes the whole state. Called after each message, every `intervalMs`, before a handoff, and by `save`.
   */
  snapshot(state: State): Uint8Array | Promise<Uint8Array>
  restore(bytes: Uint8Array, context: UnitContext): State | Promise<State>
  /**
   * Background work. It should return soon after `context.signal` aborts. If it throws, the unit restarts
   * from its last snapshot.
   */
  readonly run?: ((state: State, context: UnitContext) => Promise<void>) | undefined
  /** Handles messages to `cluster.unit(name)`, one at a time. Use `dispatch` for `message()` types. */
  readonly handle?:
    | ((state: State, bytes: Uint8Array, context: UnitContext) => UnitAnswer | Promise<UnitAnswer>)
    | undefined
  readonly stop?: ((state: State) => void | Promise<void>) | undefined
  /**
   * Stops waiting for `create`, `restore` or a stop after this time, fences the instance and emits `unitFailed`.
   * By default the unit is waited for until the node's shutdown deadline.
   */
  readonly abandonAfterMs?: number | undefined
  /**
   * Whether each message is saved before its response and one-way messages leave, and undone if it throws. An undo restores
   * the last snapshot, and restarts `run`. Default: true.
   */
  readonly autoSave?: boolean | undefined
  /** The interval between automatic snapshots, in milliseconds. Default: 10,000. */
  readonly intervalMs?: number | undefined
  /** How long a request's `idempotencyKey` and its response are kept, in milliseconds. Default: 86,400,000. */
  readonly idempotencyWindowMs?: number | undefined
  /** Runs the unit here only while its regular node is down, not merely unreachable. Default: false. */
  readonly standBy?: boolean | StandByOptions | undefined
}

/** The public `save` function of units and entities. */
import type { EventOf } from '../../cluster/events/events.js'
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import { isSkeinError } from '../../errors.js'
import { listenerMethod } from '../../options/argument.js'

/** Describes where a saved state is stored. */
export interface SaveReceipt {
  /** The snapshot version. Undefined if the state is unchanged or not persisted. */
  readonly version: number | undefined
  /**
   * The nodeIds of the other members that have the snapshot on disk. If it is empty, losing this machine
   * loses the state. Undefined if nothing is persisted here, or with a store from `skein/snapshots`.
   */
  readonly copies: readonly string[] | undefined
}

export interface Save {
  /** Saves the state, and reports which members have copies. */
  (options: { readonly receipt: true }): Promise<SaveReceipt>
  (): Promise<number | undefined>
}

export type IgnoredReason = EventOf<'saveIgnored'>['reason']

/** The result of a save that had no state to store. Its receipt names no copies. */
export const NOT_STORED = Symbol('not stored')

/** The reasons that were reported for each declaration. */
const reported = new WeakMap<object, Set<IgnoredReason>>()

/** Emits `saveIgnored`, once per `declaration` and reason. */
export function reportIgnoredSave(
  { publish }: ServiceRuntime,
  declaration: object,
  unit: string,
  reason: IgnoredReason,
): void {
  const reasons = reported.get(declaration) ?? new Set()
  if (reasons.has(reason)) return
  reported.set(declaration, reasons.add(reason))
  publish({ type: 'saveIgnored', unit, reason })
}

export function withReceipt(
  save: () => Promise<number | undefined | typeof NOT_STORED>,
  copies: () => SaveReceipt['copies'],
): Save {
  return listenerMethod('save', ['receipt'], (options: { readonly receipt?: unknown }) => {
    const saved: Promise<unknown> = save().then(
      (result) => {
        const version = result === NOT_STORED ? undefined : result
        if (options.receipt !== true) return version
        return { version, copies: result === NOT_STORED ? undefined : copies() }
      },
      (error) => {
        // An unawaited save from a leftover timer must not crash the process. `unitStopped` reports the stop.
        if (isSkeinError(error) && error.code === 'ERR_SKEIN_FENCED') saved.catch(() => {})
        throw error
      },
    )
    return saved
  }) as Save
}

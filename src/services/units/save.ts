/** The public `save` function of units and entities. */
import { isSkeinError, SkeinError } from '../../base/errors.js'
import { listenerMethod } from '../../base/options/argument.js'

/** Describes where a saved state is stored. */
export interface SaveReceipt {
  /** The snapshot version. Undefined if the state is unchanged. */
  readonly version: number | undefined
  /**
   * The nodeIds of the other members that have the snapshot on disk. If it is empty, losing this machine
   * loses the state. Undefined with a store from `skein/snapshots`.
   */
  readonly copies: readonly string[] | undefined
}

export interface Save {
  /** Saves the state, and reports which members have copies. */
  (options: { readonly receipt: true }): Promise<SaveReceipt>
  (): Promise<number | undefined>
}

const REMEDIES = {
  notRemembered:
    'its entities are not persisted. Pass a state to sharded(), or remember: true with a snapshot()',
  noSnapshot: 'the entity provides no state. Give it a snapshot() method that returns bytes',
  notPersisted:
    'this singleton has no persisted state. Declare it with a state, such as { state: { count: 0 }, run }',
  starting:
    'its state does not exist yet. Call save() from handle or run, not from the factory, create or restore',
} as const

export function nothingToSave(unit: string, reason: keyof typeof REMEDIES): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_INVALID_OPTION',
    `save() of ${unit} can store nothing: ${REMEDIES[reason]}`,
  )
}

export function withReceipt(
  save: () => Promise<number | undefined>,
  copies: () => SaveReceipt['copies'],
): Save {
  return listenerMethod('save', ['receipt'], (options: { readonly receipt?: unknown }) => {
    const saved: Promise<unknown> = save().then(
      (version) => (options.receipt === true ? { version, copies: copies() } : version),
      (error) => {
        // An unawaited save from a leftover timer must not crash the process. `unitStopped` reports the stop.
        if (isSkeinError(error) && error.code === 'ERR_SKEIN_FENCED') saved.catch(() => {})
        throw error
      },
    )
    return saved
  }) as Save
}

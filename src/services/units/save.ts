/** The public `save` function of units and entities. */
import { isSkeinError } from '../../errors.js'
import { spellingOf } from '../../options/spelling.js'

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

const spelling = spellingOf({ receipt: true })

/** True for an object like `{ receipt: true }`. Only those are checked for misspelling. */
function isOneFlag(given: unknown): boolean {
  if (given === undefined || given === null || Object.getPrototypeOf(given) !== Object.prototype) return false
  const values = Object.values(given)
  return values.length === 1 && values[0] === true
}

export function withReceipt(
  save: () => Promise<number | undefined>,
  copies: () => SaveReceipt['copies'],
): Save {
  // `save` may be used as an event listener, so it must accept any argument.
  return ((options?: { readonly receipt?: unknown }) => {
    if (isOneFlag(options)) spelling(options)
    const saved: Promise<unknown> = save().then(
      (version) => (options?.receipt === true ? { version, copies: copies() } : version),
      (error) => {
        // An unawaited save from a leftover timer must not crash the process. `unitStopped` reports the stop.
        if (isSkeinError(error) && error.code === 'ERR_SKEIN_FENCED') saved.catch(() => {})
        throw error
      },
    )
    return saved
  }) as Save
}

/** Implements `until`, for a member and a client. */

import { synchronous } from '../base/options/predicate.js'
import type { PendingWaits, WaitOptions } from '../messaging/events/pending-waits.js'

export type { WaitOptions }

/** Resolves with `read()` once `predicate` holds for it. `onChange` subscribes, and returns a function that unsubscribes. */
export async function until<State>(
  waits: PendingWaits,
  read: () => State,
  onChange: (check: () => void) => () => void,
  predicate: (state: State) => unknown,
  options: WaitOptions,
): Promise<State> {
  const holds = synchronous(predicate, 'predicate')
  return waits.wait('the state that until() asks for', options, (resolve, reject) => {
    const check = (): void => {
      try {
        const state = read()
        if (holds(state)) resolve(state)
      } catch (error) {
        reject(error)
      }
    }
    check()
    return onChange(check)
  })
}

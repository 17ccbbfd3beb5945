/**
 * Catches, counts and logs errors in the server's callbacks and timers, so that they cannot crash the node.
 */

import { errorText } from '../../base/errors.js'
import type { Logger } from '../../base/options/types.js'
import { RequestRate } from './request-rate.js'

export class ErrorBoundary {
  /** Limits logging to one line per second. */
  readonly #logRate = new RequestRate(1, 1)
  #count = 0

  constructor(private readonly logger: Logger) {}

  get count(): number {
    return this.#count
  }

  /** Never throws. After an error, calls `onError` to close the affected connections. */
  contain(run: () => void, onError?: (error: unknown) => void): void {
    try {
      run()
    } catch (error) {
      this.note(error)
      if (onError !== undefined) this.contain(() => onError(error))
    }
  }

  note(error: unknown): void {
    this.#count += 1
    if (!this.#logRate.admits('', performance.now())) return
    const what = errorText(error)
    this.logger.error(
      { err: error },
      `management: internal error on a connection: ${what}; the node is unaffected, and the client can retry`,
    )
  }
}

/** The promises of `once` and `until`, with timeouts, abort signals and rejection when the node ends. */

import { SkeinError } from '../../base/errors.js'
import { abortSignal } from '../../base/options/checks.js'
import { Reader } from '../../base/options/reader.js'
import { forgetAbort, whenAborted } from '../../base/options/signals.js'
import type { ShellClock } from '../../base/time/clock.js'
import { callTimeout } from '../check-options.js'

export interface WaitOptions {
  /** Rejects with `ERR_SKEIN_TIMEOUT` after this many milliseconds. Default: no timeout. */
  readonly timeoutMs?: number | undefined
  /** Rejects with `ERR_SKEIN_ABORTED` when aborted. */
  readonly signal?: AbortSignal | undefined
}

/** Subscribes to a condition, and returns a function that unsubscribes. */
type Subscribe<T> = (resolve: (value: T) => void, reject: (error: unknown) => void) => () => void

export class PendingWaits {
  /** Continues the message of a timeout. */
  describe = () => ''
  readonly #endHandlers = new Set<() => void>()
  #endReason: string | undefined

  constructor(private readonly clock: ShellClock) {}

  /** Rejects all current and later waits. */
  end(reason: string): void {
    this.#endReason ??= reason
    for (const onEnd of [...this.#endHandlers]) onEnd()
  }

  wait<T>(what: string, options: WaitOptions, subscribe: Subscribe<T>): Promise<T> {
    const reader = new Reader(options, '', ['timeoutMs', 'signal'], new Map())
    const timeoutMs = reader.optional('timeoutMs', callTimeout, undefined)
    const signal = reader.optional('signal', abortSignal, undefined)
    const cleanups: (() => void)[] = []
    const waited = new Promise<T>((resolve, reject) => {
      const onAbort = () => {
        const message = `the wait for ${what} was aborted by its signal; the node is still running`
        reject(new SkeinError('ERR_SKEIN_ABORTED', message, { cause: signal?.reason }))
      }
      const onTimeout = () => {
        const message = `${what} did not occur within ${timeoutMs} ms. The node is still running${this.describe()}`
        reject(new SkeinError('ERR_SKEIN_TIMEOUT', message, { retryable: true }))
      }
      const onEnd = () => {
        const message = `this node has ended (${this.#endReason}) before ${what} occurred`
        reject(new SkeinError('ERR_SKEIN_CLOSED', message))
      }
      if (signal?.aborted === true) return onAbort()
      cleanups.push(subscribe(resolve, reject))
      if (this.#endReason !== undefined) return onEnd()
      this.#endHandlers.add(onEnd)
      whenAborted(signal, onAbort)
      const timer = timeoutMs === undefined ? undefined : this.clock.schedule(timeoutMs, onTimeout)
      cleanups.push(() => {
        this.#endHandlers.delete(onEnd)
        forgetAbort(signal, onAbort)
        timer?.cancel()
      })
    })
    return waited.finally(() => {
      for (const cleanup of cleanups) cleanup()
    })
  }
}

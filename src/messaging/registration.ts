/** Registrations of handlers and listeners, which end by a call, by `using` or by an abort signal. */
import { abortSignal } from '../base/options/checks.js'
import { Reader } from '../base/options/reader.js'
import { forgetAbort, whenAborted } from '../base/options/signals.js'

/** Call it to unregister, or declare it with `using`. Further calls do nothing. */
export type Registration = (() => void) & Disposable

export interface ListenOptions {
  /** Unregisters when it aborts. If it is already aborted, nothing is registered. */
  readonly signal?: AbortSignal | undefined
}

/** Validates the options and returns their signal. Throws `ERR_SKEIN_INVALID_OPTION`. */
export function signalOf(options: ListenOptions | undefined): AbortSignal | undefined {
  if (options === undefined) return undefined
  return new Reader(options, '', ['signal'], new Map()).optional('signal', abortSignal, undefined)
}

/** Calls `begin`, unless `signal` is aborted, and wraps the cleanup function that it returns. */
export function registered(begin: () => () => void, signal?: AbortSignal): Registration {
  let unregister = signal?.aborted === true ? undefined : begin()
  const end = (): void => {
    const last = unregister
    unregister = undefined
    forgetAbort(signal, end)
    last?.()
  }
  if (unregister !== undefined) whenAborted(signal, end)
  return Object.assign(end, { [Symbol.dispose]: end })
}

/** Reports disk faults: as events for the operator, and as errors for the caller. */
import { isSkeinError, SkeinError } from '../../base/errors.js'

export interface StorageFault {
  readonly path: string
  readonly fault: string
  /** Where the damaged data was moved, if it was. */
  readonly setAside: string | undefined
}

export type OnFault = (fault: StorageFault) => void

/** `what` names the failed operation and its consequence. */
export function storageError(what: string, cause: unknown): SkeinError {
  if (isSkeinError(cause)) return cause
  return new SkeinError('ERR_SKEIN_STORAGE', `${what}: ${reasonOf(cause)}`, { cause, retryable: true })
}

/** Returns the message of the underlying error, which LevelDB wraps in `cause`. */
export function reasonOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error)
  if (isSkeinError(error) && error.cause instanceof Error) return reasonOf(error.cause)
  const source = error.cause instanceof Error ? error.cause : error
  // If all addresses of a host name fail, Node throws an AggregateError without a message.
  const hasNoMessage = source instanceof AggregateError && source.message === ''
  return hasNoMessage ? source.errors.map(reasonOf).join(', ') : source.message
}

/** Reports the first failure of each series of failed writes. */
export class WriteMonitor {
  readonly #path: string
  readonly #onFault: OnFault
  #isFailing = false
  #reason: string | undefined

  constructor(path: string, onFault: OnFault) {
    this.#path = path
    this.#onFault = onFault
  }

  /** Why the last write failed, if it did. */
  get reason(): string | undefined {
    return this.#reason
  }

  /** Suppresses reports until a write succeeds, because another fault of this path was just reported. */
  suppressNextReport(): void {
    this.#isFailing = true
  }

  /** Runs `write`, records whether it has failed, and settles like it. */
  async over<T>(write: () => Promise<T>): Promise<T> {
    try {
      const result = await write()
      this.succeeded()
      return result
    } catch (error) {
      this.failed(error)
      throw error
    }
  }

  succeeded(): void {
    this.#isFailing = false
    this.#reason = undefined
  }

  failed(error: unknown): void {
    this.#reason = reasonOf(error)
    if (this.#isFailing) return
    this.#isFailing = true
    this.#onFault({ path: this.#path, fault: `it cannot be written: ${this.#reason}`, setAside: undefined })
  }
}

/** Buffers faults until the node exists and can emit them. */
export class FaultFeed {
  #listener: OnFault | undefined
  #buffered: readonly StorageFault[] = []

  readonly note: OnFault = (fault) => {
    if (this.#listener === undefined) this.#buffered = [...this.#buffered, fault]
    else this.#listener(fault)
  }

  listen(listener: OnFault): void {
    this.#listener = listener
    for (const fault of this.#buffered) listener(fault)
    this.#buffered = []
  }
}

export function isStorageError(error: unknown): error is SkeinError {
  return isSkeinError(error) && error.code === 'ERR_SKEIN_STORAGE'
}

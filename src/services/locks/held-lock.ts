/** A granted lock. Its abort signal is created lazily, because most holders never read it. */
import { SkeinError } from '../../base/errors.js'
import { sharedController } from '../../base/options/signals.js'
import type { WorkPermit } from '../coordination/permit.js'
import type { Lock } from './lock.js'

export class HeldLock implements Lock {
  readonly #permit: WorkPermit
  readonly #end: () => Promise<void>
  #controller: AbortController | undefined
  #released: Promise<void> | undefined
  /** Aborts if another node may get the lock before its release. `signal` also aborts for other reasons. */
  #loss: AbortController | undefined
  /** True if it was released without a valid permit, so that nobody can tell whether it was still held. */
  #isReleasedInDoubt = false

  constructor(
    readonly name: string,
    readonly fence: number,
    permit: WorkPermit,
    end: () => Promise<void>,
  ) {
    this.#permit = permit
    this.#end = end
  }

  get signal(): AbortSignal {
    this.#controller ??= sharedController()
    if (this.#released !== undefined) this.#abortAsReleased()
    return this.#controller.signal
  }

  /** Bound, so that it can be destructured like `UnitContext.ready`. */
  readonly ready = (): Promise<void> => this.#permit.ready(this.signal)

  readonly release = (): Promise<void> => {
    if (this.#released === undefined) this.#isReleasedInDoubt = !this.#permit.isValid
    this.#released ??= this.#end()
    this.#abortAsReleased()
    return this.#released
  };

  [Symbol.asyncDispose](): Promise<void> {
    return this.release()
  }

  abort(reason: SkeinError): void {
    this.#controller ??= sharedController()
    this.#controller.abort(reason)
  }

  /** Another node may hold the lock by now. */
  lose(reason: SkeinError): void {
    this.#loss ??= new AbortController()
    this.#loss.abort(reason)
    this.abort(reason)
  }

  /** Runs the task of `withLock`, and releases the lock when it has settled. */
  async run<T>(task: (lock: Lock) => T | PromiseLike<T>): Promise<T> {
    try {
      const result = await task(this)
      // Safety: after a process pause, the task can end before this node notices that its lease has.
      if (this.#released === undefined && !this.#permit.isValid) {
        this.#loss ??= new AbortController()
        await this.#permit.ready(this.#loss.signal).catch(() => {})
      }
      if (this.#loss?.signal.aborted || this.#isReleasedInDoubt)
        throw lostError(this.name, result, this.#loss?.signal.reason)
      return result
    } finally {
      await this.release()
    }
  }

  #abortAsReleased(): void {
    if (this.#controller?.signal.aborted !== false) return
    this.#controller.abort(
      new SkeinError('ERR_SKEIN_ABORTED', `the lock ${JSON.stringify(this.name)} is released`),
    )
  }
}

function lostError(name: string, result: unknown, cause: unknown): SkeinError {
  const error = new SkeinError(
    'ERR_SKEIN_FENCED',
    `the lock ${JSON.stringify(name)} was lost before its task ended, so another holder may have run at the same time. Check or undo the task's effects; error.result has its result`,
    { cause },
  )
  // The result is not enumerable, so that it does not reach logs.
  return Object.defineProperty(error, 'result', { value: result })
}

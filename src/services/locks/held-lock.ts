/** A granted lock. Its abort signal is created lazily, because most holders never read it. */
import { SkeinError } from '../../errors.js'
import { sharedController } from '../../options/signals.js'
import type { WorkPermit } from '../coordination/permit.js'
import type { Lock } from './lock.js'

export class HeldLock implements Lock {
  readonly #permit: WorkPermit
  readonly #end: () => Promise<void>
  #controller: AbortController | undefined
  #released: Promise<void> | undefined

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

  #abortAsReleased(): void {
    if (this.#controller?.signal.aborted !== false) return
    this.#controller.abort(
      new SkeinError('ERR_SKEIN_ABORTED', `the lock ${JSON.stringify(this.name)} is released`),
    )
  }
}

/**
 * The one answer to "may this node still do exclusive work?". Units, locks, elections and saves ask only
 * here. The permit is valid while the node holds a lease (A5 in docs/internals/rules.md), and the membership has
 * not fenced it.
 */

import { isSkeinError, SkeinError } from '../../base/errors.js'
import { forgetAbort, whenAborted } from '../../base/options/signals.js'
import { type Linked, LinkedList } from '../../base/platform/linked-list.js'
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import type { Authority } from '../authority/authority.js'

interface RunningWrite extends Linked<RunningWrite> {
  readonly unit: string
  reject(error: SkeinError): void
}

export class WorkPermit {
  #revocations = 0
  readonly #waiters: (() => void)[] = []
  readonly #writes = new LinkedList<RunningWrite>()

  /** `onRevoked` must stop all exclusive work. */
  constructor(
    private readonly runtime: ServiceRuntime,
    private readonly onRevoked: () => void,
    private readonly authority: Pick<Authority, 'hasLease' | 'waitText'>,
  ) {
    const { cluster } = runtime
    cluster.on('selfFenced', ({ cause }) => {
      if (cause === 'tooFew') this.revoke()
    })
    cluster.on('selfConfirmed', this.#wake)
  }

  get isValid(): boolean {
    return this.authority.hasLease && !this.runtime.cluster.state.fenced
  }

  /** To be called when the lease may have changed. */
  refresh(): void {
    this.#wake()
  }

  /** Another node may own this node's work by now. */
  revoke(): void {
    this.#revocations += 1
    this.onRevoked()
    // A unit cannot stop while it waits for a write, and in a partition a write takes long to fail.
    for (const { unit, reject } of this.#writes.toArray()) reject(this.#fenced(unit))
    this.#wake()
  }

  /** Resolves when the permit is valid. Rejects with the signal's reason once that is aborted. */
  async ready(signal: AbortSignal): Promise<void> {
    const wake = () => this.#wake()
    whenAborted(signal, wake)
    try {
      while (!signal.aborted && !this.isValid) await this.#change()
    } finally {
      forgetAbort(signal, wake)
    }
    signal.throwIfAborted()
  }

  /**
   * Resolves when the permit is valid. Rejects with `ERR_SKEIN_FENCED` if it is revoked first, or if
   * `isOver`, which is checked only when the permit wakes its waiters. The end of the lease bounds the wait.
   */
  async require(unit: string, isOver: () => boolean): Promise<void> {
    const revocations = this.#revocations
    while (!isOver() && revocations === this.#revocations) {
      if (this.isValid) return
      await this.#change()
    }
    throw this.#fenced(unit)
  }

  /** Safety: a write is acknowledged only if the permit is valid after it, so before any successor reads. */
  guard<T>(unit: string, write: () => Promise<T>, isOver: () => boolean): Promise<T> {
    const revocations = this.#revocations
    const isLost = () => isOver() || revocations !== this.#revocations
    return new Promise((resolve, reject) => {
      const whenValid = (next: () => void) => {
        if (!isLost() && this.isValid) next()
        else this.require(unit, isLost).then(next).catch(reject)
      }
      const running: RunningWrite = { unit, reject, previous: undefined, next: undefined }
      const onWritten = (result: T) => {
        this.#writes.delete(running)
        whenValid(() => resolve(result))
      }
      const onFailed = (error: unknown) => {
        this.#writes.delete(running)
        // A store also fails a node that was removed. That node must not be told to try again.
        if (isSkeinError(error) && error.code === 'ERR_SKEIN_STORAGE') whenValid(() => reject(error))
        else reject(error)
      }
      whenValid(() => {
        write().then(onWritten, onFailed)
        this.#writes.add(running)
      })
    })
  }

  #change(): Promise<void> {
    return new Promise((resolve) => this.#waiters.push(resolve))
  }

  readonly #wake = (): void => {
    for (const resolve of this.#waiters.splice(0)) resolve()
  }

  #fenced(unit: string): SkeinError {
    const wait = this.authority.waitText
    return new SkeinError(
      'ERR_SKEIN_FENCED',
      `this node has lost its lease, so it no longer saves or answers for ${unit}. The next owner continues from the last snapshot${wait === undefined ? '' : `; ${wait}`}`,
    )
  }
}

/**
 * The one answer to "may this node still do exclusive work?". Units, locks, elections and saves ask only
 * here. The permit is valid if the membership has not fenced the node, and
 * - it holds a lease (A5), or
 * - leases do not apply, and its unconfirmed pauses sum to less than the removal margin plus an allowance.
 *
 * Rule numbers refer to docs/internals/rules.md.
 */
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import { isSkeinError, SkeinError } from '../../errors.js'
import { forgetAbort, whenAborted } from '../../options/signals.js'
import { type Linked, LinkedList } from '../../platform/linked-list.js'
import type { Authority } from '../authority/authority.js'
import { askMembership, serveMembership } from './membership-question.js'
import { PauseCheck } from './pause-check.js'

/** Without leases: a node whose pauses exceed the removal margin by this much may have been replaced. */
export const PAUSE_ALLOWANCE_MS = 5000
/** How long a reply or a save waits for the permit. */
const WAIT_MS = 10_000

interface RunningWrite extends Linked<RunningWrite> {
  readonly unit: string
  reject(error: SkeinError): void
}

export class WorkPermit {
  readonly #pauses: PauseCheck
  #isInUse = false
  #revocations = 0
  readonly #waiters: (() => void)[] = []
  readonly #writes = new LinkedList<RunningWrite>()

  /** `marginMs`: the removal margin. `onRevoked` must stop all exclusive work. */
  constructor(
    private readonly runtime: ServiceRuntime,
    marginMs: number,
    private readonly onRevoked: () => void,
    private readonly authority: Pick<Authority, 'protection' | 'hasLease' | 'waitText'>,
  ) {
    const { clock, cluster } = runtime
    const ports = { clock, ask: () => askMembership(cluster), lost: () => this.revoke(), changed: this.#wake }
    this.#pauses = new PauseCheck(ports, marginMs + PAUSE_ALLOWANCE_MS)
    cluster.on('selfFenced', ({ cause }) => {
      if (cause === 'tooFew') this.revoke()
    })
    cluster.on('selfConfirmed', this.#wake)
    serveMembership(cluster, () => this.#pauses.isWithinLimit && !cluster.state.fenced)
  }

  get usesLease(): boolean {
    return this.authority.protection !== 'margins'
  }

  get isValid(): boolean {
    const isCovered = this.usesLease ? this.authority.hasLease : this.#pauses.isWithinLimit
    return isCovered && !this.runtime.cluster.state.fenced
  }

  /** Pauses are counted only while some work depends on the permit. */
  setInUse(isInUse: boolean): void {
    this.#isInUse = isInUse
    this.refresh()
  }

  /** To be called when the lease may have changed. */
  refresh(): void {
    if (this.#isInUse && !this.usesLease) this.#pauses.start()
    else this.#pauses.stop()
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
   * Resolves when the permit is valid. Rejects with `ERR_SKEIN_FENCED` if it is revoked first, if `isOver`,
   * or after `WAIT_MS`. `isOver` is checked only when the permit wakes its waiters.
   */
  async require(unit: string, isOver: () => boolean): Promise<void> {
    const { clock } = this.runtime
    const [revocations, untilMs] = [this.#revocations, clock.nowMs() + WAIT_MS]
    while (!isOver() && revocations === this.#revocations && clock.nowMs() < untilMs) {
      if (this.isValid) return
      await this.#change(Math.ceil(untilMs - clock.nowMs()))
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

  #change(timeoutMs?: number): Promise<void> {
    return new Promise((resolve) => {
      const timer =
        timeoutMs === undefined ? undefined : this.runtime.clock.schedule(Math.max(0, timeoutMs), resolve)
      this.#waiters.push(() => {
        timer?.cancel()
        resolve()
      })
    })
  }

  readonly #wake = (): void => {
    for (const resolve of this.#waiters.splice(0)) resolve()
  }

  #fenced(unit: string): SkeinError {
    const cause = this.usesLease ? 'has lost its lease' : 'was paused or partitioned for too long'
    const wait = this.authority.waitText
    return new SkeinError(
      'ERR_SKEIN_FENCED',
      `this node ${cause}, so it no longer saves or answers for ${unit}. The next owner continues from the last snapshot${wait === undefined ? '' : `; ${wait}`}`,
    )
  }
}

/**
 * Runs the authority machine's reads and writes against the user's arbiter, each with a deadline. An arbiter
 * is an external store, such as etcd, whose compare-and-swap replaces the quorum of voters (A9). Rule numbers
 * refer to docs/internals/rules.md.
 */

import type { Uid } from '../../base/address.js'
import { errorText } from '../../base/errors.js'
import type { ShellClock } from '../../base/time/clock.js'
import type { Arbiter } from '../../cluster/lease/arbiter.js'
import { decodeArbiterValue, encodeArbiterValue, TEXT_LENGTH_MAX } from './codec.js'
import type { ArbiterResult, ArbiterValue } from './protocol/machine-io.js'

/** Finds the members that lack the arbiter, and so decline the coordinator's role (X2). */
export interface ArbiterObserver {
  start(onDeclining: (uids: ReadonlySet<Uid>) => void): void
  observe(operation: 'read' | 'write', result: Promise<ArbiterResult>): void
}

export class ArbiterClient {
  #abortCurrent: (() => void) | undefined

  constructor(
    private readonly arbiter: Arbiter,
    private readonly clock: ShellClock,
    private readonly observer?: ArbiterObserver,
  ) {}

  read(timeoutMs: number): Promise<ArbiterResult> {
    return this.#withDeadline('read', timeoutMs, async (signal) => {
      const stored = await this.arbiter.read(signal)
      if (stored === undefined) return { type: 'absent' }
      const value = decodeArbiterValue(Buffer.from(stored.value))
      if (value === undefined)
        throw new Error('it holds something else; give this cluster an object of its own')
      return { type: 'found', revision: stored.revision, value }
    })
  }

  write(expected: string | undefined, value: ArbiterValue, timeoutMs: number): Promise<ArbiterResult> {
    return this.#withDeadline('write', timeoutMs, async (signal) => {
      const revision = await this.arbiter.compareAndSwap(expected, encodeArbiterValue(value), signal)
      return revision === undefined ? { type: 'conflict' } : { type: 'found', revision, value }
    })
  }

  close(): void {
    this.#abortCurrent?.()
  }

  /** Never rejects, and does not rely on the arbiter to heed the signal. */
  #withDeadline(
    operation: 'read' | 'write',
    timeoutMs: number,
    task: (signal: AbortSignal) => Promise<ArbiterResult>,
  ): Promise<ArbiterResult> {
    const outcome = new Promise<ArbiterResult>((resolve) => {
      const control = new AbortController()
      const finish = (result: ArbiterResult) => {
        timer.cancel()
        resolve(result)
      }
      const fail = (why: string) =>
        finish({ type: 'failed', detail: `${this.arbiter.description}: ${why}`.slice(0, TEXT_LENGTH_MAX) })
      const timeoutText = `no answer within ${timeoutMs} ms`
      this.#abortCurrent = () => {
        fail(timeoutText)
        control.abort()
      }
      let timer = this.clock.schedule(timeoutMs, () => {
        // An arbiter that is still retrying rejects at once, with the cause of its failed attempts.
        timer = this.clock.schedule(0, () => fail(timeoutText))
        control.abort()
      })
      task(control.signal).then(finish, (error) => {
        const cause = errorText(error)
        fail(control.signal.aborted ? `${timeoutText} (${cause})` : cause)
      })
    })
    this.observer?.observe(operation, outcome)
    return outcome
  }
}

/**
 * A shard that is handed over stops when the messages in hand are answered. Their handlers may wait for other entities of it, or of a shard that waits in
 * turn: were those refused until it has moved, it never would. Which messages a handler has sent is not known. So all that it may have sent wait here, and
 * are let in while the shard is still busy, at longer and longer intervals: then handlers that are only slow come to an end between two of them.
 */
import { SkeinError } from '../../errors.js'
import { NotTaken } from '../../messaging/failures.js'
import type { ShellClock } from '../../time/clock.js'
import { WORK_LIMITS } from './limits.js'
import type { RefuseLate } from './unit.js'

export class Latecomers {
  readonly #clock: ShellClock
  readonly #control = new AbortController()
  readonly #waiting: ((untilMs: number) => void)[] = []
  #inHand = 0
  #timer: { cancel(): void } | undefined

  /** `signal`: that of the shard. */
  constructor(clock: ShellClock, signal: AbortSignal) {
    this.#clock = clock
    signal.addEventListener('abort', () => (this.#inHand > 0 ? this.#next(0) : this.#close()), { once: true })
  }

  /** For entities that are made for them: aborted when no more are let in. */
  get signal(): AbortSignal {
    return this.#control.signal
  }

  get isOpen(): boolean {
    return this.#timer !== undefined
  }

  /** The shard handles one more message. */
  begin(): void {
    this.#inHand += 1
  }

  end(): void {
    this.#inHand -= 1
    if (this.#inHand === 0 && this.isOpen) this.#close()
  }

  /** Resolves when one is let in, with what refuses it should it not have its turn soon. Rejects with `NotTaken`. */
  async enter(): Promise<RefuseLate> {
    const untilMs = this.isOpen ? await new Promise<number>((resolve) => this.#waiting.push(resolve)) : 0
    const refuseLate = () => {
      if (!this.isOpen || this.#clock.nowMs() > untilMs) throw new NotTaken()
    }
    refuseLate()
    return refuseLate
  }

  /** Resolves when no more are let in. */
  async closed(): Promise<void> {
    if (this.isOpen) await new Promise((resolve) => this.signal.addEventListener('abort', resolve))
  }

  #next(round: number): void {
    const afterMs = WORK_LIMITS.latecomersMs * 2 ** round
    this.#timer = this.#clock.schedule(afterMs, () => {
      if (round + 1 < WORK_LIMITS.latecomerRounds) this.#next(round + 1)
      else this.#timer = this.#clock.schedule(afterMs, () => this.#close())
      for (const resolve of this.#waiting.splice(0)) resolve(this.#clock.nowMs() + afterMs)
    })
  }

  #close(): void {
    this.#timer?.cancel()
    this.#timer = undefined
    this.#control.abort(new SkeinError('ERR_SKEIN_ABORTED', 'the shard is to stop here'))
    for (const resolve of this.#waiting.splice(0)) resolve(0)
  }
}

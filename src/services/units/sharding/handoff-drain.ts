/**
 * The time between the order to hand a shard over and its stop. A shard stops when the messages in hand are answered, and their handlers may wait for
 * other entities of it, or of a shard that waits in turn: were those refused until it has moved, it never would. So it goes on for whoever may have
 * such handlers, and stops in the first moment in which it has nothing in hand. Then it keeps nobody waiting.
 */
import type { ShellClock } from '../../../time/clock.js'
import { WORK_LIMITS } from '../limits.js'

export class Drain {
  readonly #clock: ShellClock
  #inHand = 0
  #begun: { readonly timer: { cancel(): void }; readonly stop: () => void } | undefined

  constructor(clock: ShellClock) {
    this.#clock = clock
  }

  get isOn(): boolean {
    return this.#begun !== undefined
  }

  /** One more message is in hand. */
  enter(): void {
    this.#inHand += 1
  }

  leave(): void {
    this.#inHand -= 1
    if (this.#inHand === 0) this.#begun?.stop()
  }

  /** Calls `stop` when nothing is in hand, and after `drainMs` at the latest: handlers may wait for the stop itself. */
  begin(stop: () => void): void {
    if (this.#inHand === 0) stop()
    else this.#begun ??= { timer: this.#clock.schedule(WORK_LIMITS.drainMs, stop), stop }
  }

  end(): void {
    this.#begun?.timer.cancel()
    this.#begun = undefined
  }
}

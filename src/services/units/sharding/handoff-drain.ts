/**
 * Delays the stop of a shard until no message is in progress. Liveness: a handler may await another entity of
 * this or another draining shard, and declining that message would deadlock the handoff. So a draining shard
 * still accepts messages from members that may run such handlers.
 *
 * `UnitSupervisor` counts the messages here, and `receiver.ts` decides which senders are accepted.
 */
import type { ShellClock } from '../../../time/clock.js'
import { UNIT_LIMITS } from '../limits.js'

export class Drain {
  readonly #clock: ShellClock
  #inProgress = 0
  #pendingStop: { readonly timer: { cancel(): void }; readonly stop: () => void } | undefined

  constructor(clock: ShellClock) {
    this.#clock = clock
  }

  get isOn(): boolean {
    return this.#pendingStop !== undefined
  }

  /** Counts a message as in progress. */
  enter(): void {
    this.#inProgress += 1
  }

  leave(): void {
    this.#inProgress -= 1
    if (this.#inProgress === 0) this.#pendingStop?.stop()
  }

  /** Calls `stop` once idle, or after `drainMs`, because a handler may be waiting for the stop signal. */
  begin(stop: () => void): void {
    if (this.#inProgress === 0) stop()
    else this.#pendingStop ??= { timer: this.#clock.schedule(UNIT_LIMITS.drainMs, stop), stop }
  }

  end(): void {
    this.#pendingStop?.timer.cancel()
    this.#pendingStop = undefined
  }
}

/**
 * Delays the stop of a shard until no message is in progress. Liveness: a handler may await another entity of
 * this or another draining shard, and declining that message would deadlock the handoff. So a draining shard
 * still accepts messages from members that may run such handlers. The awaited entity can also be on any other
 * member, and call back. So the shard accepts all messages while a request of its handlers is overdue.
 *
 * `UnitSupervisor` counts the messages here, and `receiver.ts` decides which senders are accepted.
 */
import type { ShellClock } from '../../../time/clock.js'
import { UNIT_LIMITS } from '../limits.js'
import type { CallingShard } from './nested-calls.js'

export class Drain implements CallingShard {
  readonly #clock: ShellClock
  #inProgress = 0
  /** The unanswered requests of this shard's handlers, the oldest first. */
  readonly #requests = new Set<{ readonly sinceMs: number }>()
  #hasAdmittedAll = false
  #pendingStop: { readonly timer: { cancel(): void }; readonly stop: () => void } | undefined

  constructor(clock: ShellClock) {
    this.#clock = clock
  }

  get isOn(): boolean {
    return this.#pendingStop !== undefined
  }

  /** Liveness: later requests do not count, or the messages that were admitted could keep the shard open. */
  requestStarted(): () => void {
    const request = { sinceMs: this.#clock.nowMs() }
    if (!this.#hasAdmittedAll) this.#requests.add(request)
    return () => void this.#requests.delete(request)
  }

  /** Whether the draining shard accepts a message from any sender now. */
  admitsAll(): boolean {
    const [oldest] = this.#requests
    const isOverdue =
      oldest !== undefined && this.#clock.nowMs() - oldest.sinceMs >= UNIT_LIMITS.nestedRequestMs
    this.#hasAdmittedAll ||= isOverdue
    return isOverdue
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

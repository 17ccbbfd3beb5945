/**
 * Delays the stop of a shard until no message is in progress. Liveness: a handler may await another entity of
 * this or another draining shard, and declining that message would deadlock the handoff. So a draining shard
 * still accepts messages from members that may run such handlers. The awaited entity can also be on any other
 * member, and call back. So the shard accepts all messages while a request of its handlers is overdue.
 * Most of them could have waited for the next owner, so the stop signal must not cut them short.
 *
 * `UnitSupervisor` counts the messages here, and `receiver.ts` decides which senders are accepted.
 */
import type { ShellClock } from '../../../time/clock.js'
import { UNIT_LIMITS } from '../limits.js'

export class Drain {
  readonly #clock: ShellClock
  #inProgress = 0
  /** The unanswered requests of this shard's handlers, the oldest first. */
  readonly #requests = new Set<{ readonly sinceMs: number }>()
  #hasAdmittedAll = false
  /** The pending responses to the messages that only `admitsAll` has let in. */
  readonly #admitted = new Set<Promise<unknown>>()
  /** The first `drainMs` are over, and the shard waits only for those responses. */
  #isExtended = false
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
    if (this.#isExtended) return false
    const [oldest] = this.#requests
    const isOverdue =
      oldest !== undefined && this.#clock.nowMs() - oldest.sinceMs >= UNIT_LIMITS.nestedRequestMs
    this.#hasAdmittedAll ||= isOverdue
    return isOverdue
  }

  /** Delays the stop for a message that `admitsAll` has let in, by at most another `drainMs`. */
  extendFor(response: Promise<unknown>): void {
    const onSettled = () => {
      this.#admitted.delete(response)
      if (this.#isExtended && this.#admitted.size === 0) this.#pendingStop?.stop()
    }
    this.#admitted.add(response)
    response.then(onSettled, onSettled)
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
    else if (this.#pendingStop === undefined) this.#wait(stop, () => this.#stopOrExtend(stop))
  }

  #stopOrExtend(stop: () => void): void {
    this.#isExtended = this.#admitted.size > 0
    if (this.#isExtended) this.#wait(stop, stop)
    else stop()
  }

  #wait(stop: () => void, onTimeout: () => void): void {
    this.#pendingStop = { timer: this.#clock.schedule(UNIT_LIMITS.drainMs, onTimeout), stop }
  }

  end(): void {
    this.#pendingStop?.timer.cancel()
    this.#pendingStop = undefined
  }
}

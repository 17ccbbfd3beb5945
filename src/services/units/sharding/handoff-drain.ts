/**
 * Delays the stop of a shard until no message is in progress. Liveness: a handler may wait, through any number of
 * others, for an entity of this shard. Declining that entity's message would deadlock the handoff. So a draining
 * shard accepts:
 *
 * - a request whose chain of callers names one of its turns, always;
 * - messages from members whose shards may drain too, until the entities' signal aborts;
 * - all messages while a request of its turns is overdue, because the chain ends at a lock or a plain handler;
 * - all messages for a while if a handler outlasts the signal, because it may wait for something that skein cannot see.
 *
 * The last rule can let in further slow handlers. They get twice the time before the next signal, so that the shard
 * becomes idle under constant load. A handler may also be waiting for a blocked member, so a round with a stall is
 * repeated. `UnitSupervisor` counts the messages here, and `receiver.ts` asks.
 */
import type { ShellClock } from '../../../base/time/clock.js'
import { UNIT_LIMITS } from '../limits.js'

/** The handlers that ran when their signal aborted, and how long the shard may stay open and may drain for them. */
export interface Interrupted {
  readonly finished: Promise<unknown>
  readonly openMs: number
  readonly limitMs: number
}

export interface DrainingShard {
  /** Aborts the entities' signal. Returns undefined if no entity is busy. */
  interrupt(): Interrupted | undefined
  stop(): void
}

export class Drain {
  readonly #clock: ShellClock
  #shard: DrainingShard | undefined
  #timer: { cancel(): void } | undefined
  /** `extended` waits only for the responses in `#admitted`. Then `closed` and `open` alternate. */
  #stage: 'first' | 'extended' | 'closed' | 'open' = 'first'
  #roundMs: number = UNIT_LIMITS.drainMs
  #mayOpen = true
  #isHurried = false
  #inProgress = 0
  /** The unanswered requests of this shard's handlers, the oldest first. */
  readonly #requests = new Set<{ readonly sinceMs: number }>()
  #hasAdmittedAll = false
  /** The pending responses to messages that could have waited for the next owner. The signal spares them. */
  readonly #admitted = new Set<Promise<unknown>>()

  constructor(
    clock: ShellClock,
    /** Whether the event loop of any member has been blocked since that time. */
    private readonly hasStalledSince: (ms: number) => boolean = () => false,
  ) {
    this.#clock = clock
  }

  get isOn(): boolean {
    return this.#shard !== undefined
  }

  get hasInterrupted(): boolean {
    return this.#stage === 'closed' || this.#stage === 'open'
  }

  /** Liveness: later requests do not count, or the messages that were admitted could keep the shard open. */
  requestStarted(): () => void {
    const request = { sinceMs: this.#clock.nowMs() }
    if (!this.#hasAdmittedAll) this.#requests.add(request)
    return () => void this.#requests.delete(request)
  }

  /** Whether the draining shard accepts a message from any sender now. */
  admitsAll(): boolean {
    if (this.#stage !== 'first') return this.#stage === 'open' && this.#mayOpen
    const [oldest] = this.#requests
    const isOverdue =
      oldest !== undefined && this.#clock.nowMs() - oldest.sinceMs >= UNIT_LIMITS.nestedRequestMs
    this.#hasAdmittedAll ||= isOverdue
    return isOverdue
  }

  /** Delays the first signal for this response, by at most another `drainMs`. */
  extendFor(response: Promise<unknown>): void {
    const onSettled = () => {
      this.#admitted.delete(response)
      if (this.#stage === 'extended' && this.#admitted.size === 0) this.#interrupt()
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
    if (this.#inProgress === 0) this.#shard?.stop()
  }

  /** Stops the shard once it is idle. The signal aborts after `drainMs`, because a handler may be waiting for it. */
  begin(shard: DrainingShard): void {
    if (this.#inProgress === 0) return shard.stop()
    if (this.#shard !== undefined) return
    this.#shard = shard
    this.#after(this.#roundMs, () => {
      if (this.#admitted.size === 0) return this.#interrupt()
      this.#stage = 'extended'
      this.#after(this.#roundMs, () => this.#interrupt())
    })
  }

  /** Further handlers might not finish within a shutdown, so the shard does not open after its signal. */
  stayClosed(): void {
    this.#mayOpen = false
  }

  /** A shutdown needs its remaining time for the last snapshots, so the shard stops with its first signal. */
  hurry(): void {
    this.#isHurried = true
    if (this.hasInterrupted) this.#shard?.stop()
  }

  end(): void {
    this.#timer?.cancel()
    this.#shard = undefined
  }

  #interrupt(): void {
    const shard = this.#shard
    if (shard === undefined) return
    const { nestedRequestMs, drainMaxMs } = UNIT_LIMITS
    const handlers = this.#isHurried ? undefined : shard.interrupt()
    if (handlers === undefined) return shard.stop()
    const { finished, openMs, limitMs } = handlers
    const isLastRound = this.#roundMs >= drainMaxMs
    const closedMs = Math.min(nestedRequestMs, openMs)
    const sinceMs = this.#clock.nowMs()
    this.#stage = 'closed'
    this.#after(closedMs, () => {
      if (!isLastRound) this.#stage = 'open'
      this.#after(openMs - closedMs, () => {
        this.#stage = 'closed'
        this.#after(limitMs - openMs, () => {
          if (isLastRound || !this.hasStalledSince(sinceMs)) return shard.stop()
          this.#roundMs *= 2
          this.#interrupt()
        })
      })
    })
    void finished.then(() => {
      if (!this.isOn) return
      if (isLastRound) return shard.stop()
      this.#stage = 'closed'
      this.#roundMs *= 2
      this.#after(this.#roundMs, () => this.#interrupt())
    })
  }

  #after(ms: number, task: () => void): void {
    this.#timer?.cancel()
    this.#timer = this.#clock.schedule(ms, task)
  }
}

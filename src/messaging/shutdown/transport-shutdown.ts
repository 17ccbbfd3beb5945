/** `shutdown()` of a transport without a cluster: it notifies routers, and runs a member's drain. */
import { needsAction } from '../../base/options/default-logger.js'
import type { Logger } from '../../base/options/types.js'
import { OneTimer, type ShellClock } from '../../base/time/clock.js'
import { Deferred } from '../../base/time/deferred.js'
import { sleep } from '../../base/time/delays.js'
import { silent } from '../../transport/network-options.js'
import { callTimeout } from '../check-options.js'
import { RESERVED_TOPICS } from '../dispatch/topics.js'
import type { MessagingEndpoint } from '../endpoint.js'
import { MESSAGING_LIMITS } from '../limits.js'
import type { DeadLetter } from '../types.js'
import { SHUTDOWN_LIMITS } from './limits.js'
import { deliverQueued, holdsMessages, ownRequests, releaseHeld } from './own-calls.js'
import { drainOnShutdown, pollUntil, unanswered } from './request-drain.js'
import { SHUTTING_DOWN, type ShutdownNotices } from './shutdown-notices.js'
import { ShutdownSequence } from './shutdown-sequence.js'

export interface TransportShutdownOptions {
  /** How long unfinished calls may take before the transport is closed; 0 is like `close()`. Default 20_000. */
  readonly timeoutMs?: number | undefined
}

/** The result of a transport's `shutdown()`. */
export interface TransportClosed {
  readonly reason: 'closed'
  /** A human-readable description of the outcome. */
  readonly detail: string
  /**
   * The topics of the handlers and own requests that the shutdown did not see finish, and of the one-way messages
   * that it could not deliver. At most 64 names.
   */
  readonly cutOff?: readonly string[]
}

interface ShutdownPorts {
  readonly clock: ShellClock
  readonly logger: Logger
  readonly endpoint: MessagingEndpoint
  readonly notices: ShutdownNotices
  readonly routers: { close(): void }
  /** The node's `close()`, which calls `onClose`. */
  close(): Promise<void>
}

export class TransportShutdown {
  readonly #ports: ShutdownPorts
  readonly #sequence: ShutdownSequence
  readonly #deadline: OneTimer
  readonly #closed = new Deferred<TransportClosed>()
  /** The topics of the one-way messages that were lost since the shutdown began. */
  readonly #lost = new Set<string>()
  #closeAtMs = Number.POSITIVE_INFINITY
  #hasBegun = false
  #isClosing = false

  constructor(ports: ShutdownPorts) {
    const { clock, logger, endpoint, notices } = ports
    this.#ports = ports
    endpoint.refusalText = SHUTTING_DOWN
    // A late phase deserves no warning here, because the later phases have no state to save.
    const sequence = new ShutdownSequence(clock, silent, endpoint.topics.running)
    this.#sequence = sequence
    this.#deadline = new OneTimer(clock, () => void ports.close())
    const isReachable = (uid: string) => endpoint.plane.get(uid)?.linked === true
    drainOnShutdown(sequence, { clock, logger, endpoints: () => [endpoint], isReachable })
    sequence.add('stopTakingWork', () => notices.announce(endpoint.self!.uid))
    sequence.add('finishRequests', (signal) => {
      const untilMs = clock.nowMs() + SHUTDOWN_LIMITS.confirmTimeoutMs
      return pollUntil(clock, signal, () => notices.isConfirmed || clock.nowMs() >= untilMs)
    })
    sequence.add('finishLateMessages', (signal) => this.#finishOwnCalls(signal))
    sequence.add('flushMessages', (signal) => deliverQueued(endpoint, clock, () => signal.aborted))
  }

  /** Returns true if the outcome of the shutdown reports this loss. */
  onDeadLetter({ reason, topic }: DeadLetter): boolean {
    const isLoss = this.#hasBegun && (reason === 'closed' || reason === 'unreachable') && isNamed(topic)
    if (isLoss && this.#lost.size < SHUTDOWN_LIMITS.owedTopicsLogged) this.#lost.add(topic)
    return isLoss
  }

  /** True from the first call of `shutdown()` or `close()`. */
  get hasBegun(): boolean {
    return this.#hasBegun || this.#isClosing
  }

  /** A later call can only bring the deadline forward. Throws `ERR_SKEIN_INVALID_OPTION`. */
  run(options: TransportShutdownOptions = {}): Promise<TransportClosed> {
    const timeoutMs = callTimeout(options.timeoutMs ?? SHUTDOWN_LIMITS.timeoutMs, 'timeoutMs')
    const { clock, close } = this.#ports
    if (timeoutMs === 0) void close()
    if (this.#isClosing) return this.#closed.promise
    this.#closeAtMs = Math.min(this.#closeAtMs, clock.nowMs() + timeoutMs)
    this.#deadline.arm(this.#closeAtMs)
    if (!this.#hasBegun) {
      this.#hasBegun = true
      // Handlers get all the time that a member reserves for its units and locks.
      void this.#sequence
        .run(timeoutMs, timeoutMs)
        .then(() => this.#finishLastRequests())
        .then(close)
    }
    return this.#closed.promise
  }

  /** Ends the drain, records the unfinished work, and runs `close` with the time that is left to flush. */
  async onClose(close: (flushMs: number) => Promise<void>): Promise<void> {
    this.#isClosing = true
    this.#sequence.cancel()
    this.#deadline.arm(undefined)
    const { clock, endpoint, routers } = this.#ports
    const endMs = Math.min(this.#closeAtMs, clock.nowMs() + MESSAGING_LIMITS.closeTimeoutMs)
    const own = this.#hasBegun ? this.#ownRequests().map(({ topic }) => topic) : []
    const unfinished = [...unanswered([endpoint]), ...endpoint.topics.running.topics(), ...own]
    try {
      if (holdsMessages(endpoint)) await releaseHeld(endpoint, clock, endMs)
      routers.close()
      await close(Math.max(0, endMs - clock.nowMs()))
    } finally {
      this.#reportLosses()
      const closed = { reason: 'closed', detail: 'the transport is closed' } as const
      this.#closed.resolve(this.#sequence.outcomeOf<'closed'>(closed, [...unfinished, ...this.#lost]))
    }
  }

  /** Waits for the calls made so far. The application may continue to make others. */
  async #finishOwnCalls(signal: AbortSignal): Promise<void> {
    const { clock, endpoint } = this.#ports
    await pollUntil(clock, signal, () => endpoint.heldCalls.size === 0)
    const earlier = new Set(this.#ownRequests())
    await pollUntil(clock, signal, () => !this.#ownRequests().some((request) => earlier.has(request)))
  }

  /** Refuses new requests, so that steady traffic leaves none with an unknown outcome. */
  async #finishLastRequests(): Promise<void> {
    const { clock, endpoint } = this.#ports
    endpoint.refusesOwnRequests = true
    while (!this.#isClosing && this.#ownRequests().length > 0)
      await sleep(clock, MESSAGING_LIMITS.drainPollMs)
  }

  #ownRequests(): readonly { readonly topic: string }[] {
    return ownRequests(this.#ports.endpoint).filter(({ topic }) => isNamed(topic))
  }

  /** The process may end next, and a signal handler ignores the result. */
  #reportLosses(): void {
    if (this.#lost.size === 0) return
    const { logger, endpoint } = this.#ports
    const topics = [...this.#lost]
    needsAction(logger, 'SKEIN_UNDELIVERED').warn(
      { nodeId: endpoint.self?.nodeId, topics },
      `the transport has shut down, and one-way messages of ${topics.join(', ')} may not have arrived. Check that their receivers are reachable, or use request()`,
    )
  }
}

function isNamed(topic: string): boolean {
  return topic !== '' && !topic.startsWith(RESERVED_TOPICS)
}

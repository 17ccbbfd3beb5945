/**
 * Keeps the process alive while a transport without `listen` has work. Its sockets and other timers do not.
 *
 * Speed: no call counts itself. A timer holds the process, and looks for work now and then. Only when it has found
 * none does it ask to be told of the next activity.
 */
import { type ShellClock, systemClock, TIMER_DELAY_MAX_MS } from '../../base/time/clock.js'
import { DataKind } from '../../wire/data-frame.js'
import type { MessagingEndpoint } from '../endpoint.js'
import type { PeerLink } from '../peers/peer-link.js'
import { SHUTDOWN_LIMITS } from './limits.js'
import { hasFrame } from './own-calls.js'

const DELIVERIES = new Set<number>([DataKind.message, DataKind.response, DataKind.failure, DataKind.chunk])

export class ProcessHold {
  #timer: { cancel(): void } | undefined
  #isStopped = false

  /** It holds the process from now on. `hasOtherWork` covers the work that the endpoint does not know. */
  constructor(
    private readonly endpoint: MessagingEndpoint,
    private readonly hasOtherWork: () => boolean,
    private readonly clock: ShellClock = systemClock,
  ) {
    endpoint.topics.onHandlersChanged = this.#hold
    this.#hold()
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  readonly #hold = (): void => {
    this.endpoint.plane.writes.onActivity = undefined
    this.#timer?.cancel()
    if (this.#isStopped) return
    const delayMs = this.endpoint.topics.hasHandlers ? TIMER_DELAY_MAX_MS : SHUTDOWN_LIMITS.idleCheckMs
    this.#timer = this.clock.schedule(delayMs, this.#check)
  }

  readonly #check = (): void => {
    if (this.#hasWork()) this.#hold()
    else this.endpoint.plane.writes.onActivity = this.#hold
  }

  #hasWork(): boolean {
    const { plane, topics } = this.endpoint
    for (const association of plane.associations()) {
      const { client, ordinary, large } = association
      if (client.isBusy || client.pendingCalls > 0 || hasUndelivered(association)) return true
      // Without the ack, the peer would report its messages as lost.
      if (association.hasSocket && (ordinary?.isOwing === true || large?.isOwing === true)) return true
    }
    return topics.hasHandlers || topics.running.topics().length > 0 || this.hasOtherWork()
  }
}

/** The frames of failed requests and streams stay in the outbox of an unreachable peer, but nobody waits for them. */
function hasUndelivered({ hasUnackedData, hasSocket, ordinary, large }: PeerLink['association']): boolean {
  return hasUnackedData && (hasSocket || hasFrame(ordinary, DELIVERIES) || hasFrame(large, DELIVERIES))
}

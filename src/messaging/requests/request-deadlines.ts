/**
 * Cancels the incoming requests of one peer at their deadlines, since the caller's cancellation may never arrive.
 * As an optimisation, a request gets a timer only when its handler reads `signal`.
 */
import { Deadline } from '../../base/time/deadlines.js'
import type { ContextHost, InboundContext } from '../message-context.js'
import type { Endpoint } from '../ports.js'

export class RequestDeadlines implements ContextHost {
  readonly #node: ContextHost
  readonly #plane: Endpoint['plane']
  readonly #expire: (context: InboundContext) => void
  #timers: Map<InboundContext, Deadline> | undefined

  constructor(endpoint: Endpoint, expire: (context: InboundContext) => void) {
    this.#node = endpoint.contextHost
    this.#plane = endpoint.plane
    this.#expire = expire
  }

  nowMs(): number {
    return this.#plane.writes.readClock()
  }

  draining(): AbortSignal {
    return this.#node.draining()
  }

  watch(context: InboundContext): void {
    if (!Number.isFinite(context.deadlineMs)) return
    const timer = new Deadline(() => this.#expire(context))
    context.phase = 'watched'
    this.#timers ??= new Map()
    this.#timers.set(context, timer)
    this.#plane.set(timer, context.deadlineMs)
  }

  /** Call it for a watched request that has been answered or canceled. */
  forget(context: InboundContext): void {
    const timer = this.#timers?.get(context)
    if (timer !== undefined) this.#plane.clear(timer)
    this.#timers?.delete(context)
  }
}

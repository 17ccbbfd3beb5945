/** Retains the newest events. It also limits node references, because one event can list every member. */
import { DASHBOARD_LIMITS } from '../limits.js'

/** The limits may be exceeded by this factor, to amortize trimming. */
const SLACK = 1.1

export class EventBuffer<T extends { readonly nodes: ReadonlySet<unknown> }> {
  #events: T[] = []
  #nodes = 0

  /** Oldest first. */
  get all(): readonly T[] {
    return this.#events
  }

  add(event: T): void {
    const { eventsMax, eventNodesMax } = DASHBOARD_LIMITS
    this.#events.push(event)
    this.#nodes += event.nodes.size
    if (this.#events.length > eventsMax * SLACK || this.#nodes > eventNodesMax * SLACK) this.#trim()
  }

  /** The newest one stays, however large it is. */
  #trim(): void {
    const { eventsMax, eventNodesMax } = DASHBOARD_LIMITS
    let from = this.#events.length - 1
    let nodes = this.#events[from]!.nodes.size
    while (from > 0 && this.#events.length - from < eventsMax) {
      const { size } = this.#events[from - 1]!.nodes
      if (nodes + size > eventNodesMax) break
      nodes += size
      from--
    }
    this.#events = this.#events.slice(from)
    this.#nodes = nodes
  }
}

/**
 * Tracks why a joining or rejoining node is not in a cluster. The control socket and the management server
 * report that reason, and pass `skein found` to the node through this class.
 */

import { ABSENCES } from '../../cluster/diagnostics/health.js'
import type { Membership } from '../../cluster/membership.js'
import { eventText } from '../../cluster/text/events.js'

export class Outsider {
  readonly #node: Membership
  /** The node's state can be read only after it has started. */
  #hasStarted: boolean
  #reason: string | undefined
  #hasEnded = false

  constructor(node: Membership, { hasStarted }: { readonly hasStarted: boolean }) {
    this.#node = node
    this.#hasStarted = hasStarted
    node.once('listening', () => {
      this.#hasStarted = true
    })
    for (const type of ABSENCES)
      node.on(type, (event) => {
        this.#reason = eventText(event).text
      })
    void node.closed.then(() => {
      this.#hasEnded = true
    })
  }

  /** Undefined for a member, and for a node that has ended. */
  get why(): string | undefined {
    if (this.#hasEnded || (this.#hasStarted && this.#node.state.members.length > 0)) return undefined
    return this.#reason ?? 'it is looking for a cluster'
  }

  /** The node, once it is up. That is shortly before its join ends. */
  get member(): Membership | undefined {
    const isUp = this.#hasStarted && ['up', 'weaklyUp'].includes(this.#node.state.self.status)
    return isUp ? this.#node : undefined
  }

  /**
   * Makes a waiting node form a cluster, or overrides a missing quorum. Returns false if it does not wait.
   */
  found(): boolean {
    return this.#node.found()
  }
}

/**
 * The writes that this node has asked a hub (see replica.ts) to broadcast, and has not yet received back.
 * Attempts are counted instead of time, so that local event loop lag is not blamed on the hub.
 */
import type { Uid } from '../../base/address.js'

const REPEAT_MS = 1000
const ATTEMPTS_MAX = 5

export class HubRequests {
  readonly #unconfirmed = new Map<string, { readonly hub: Uid; attempts: number }>()
  #dueMs = 0

  add(key: string, hub: Uid, nowMs: number): void {
    if (this.#unconfirmed.size === 0) this.#dueMs = nowMs + REPEAT_MS
    this.#unconfirmed.set(key, { hub, attempts: this.#unconfirmed.get(key)?.attempts ?? 1 })
  }

  has(key: string): boolean {
    return this.#unconfirmed.has(key)
  }

  confirm(key: string): void {
    this.#unconfirmed.delete(key)
  }

  nextDeadline(): number | undefined {
    return this.#unconfirmed.size === 0 ? undefined : this.#dueMs
  }

  /**
   * Returns the keys to send again. One without a hub has had its last attempt, and goes to the neighbours.
   */
  takeDue(nowMs: number): readonly { readonly key: string; readonly hub?: Uid }[] {
    if (this.#unconfirmed.size === 0 || nowMs < this.#dueMs) return []
    this.#dueMs = nowMs + REPEAT_MS
    return [...this.#unconfirmed].map(([key, request]) => {
      if (request.attempts++ < ATTEMPTS_MAX) return { key, hub: request.hub }
      this.#unconfirmed.delete(key)
      return { key }
    })
  }
}

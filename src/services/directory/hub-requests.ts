/**
 * The writes that this node has asked a hub (see replica.ts) to broadcast, and has not yet received back.
 * Attempts are counted instead of time, so that local event loop lag is not blamed on the hub.
 */
import type { Uid } from '../../core/model/address.js'

const REPEAT_MS = 1000
const ATTEMPTS_MAX = 5

export class HubRequests {
  readonly #open = new Map<string, { readonly hub: Uid; attempts: number }>()
  #dueMs = 0

  add(key: string, hub: Uid, nowMs: number): void {
    if (this.#open.size === 0) this.#dueMs = nowMs + REPEAT_MS
    this.#open.set(key, { hub, attempts: this.#open.get(key)?.attempts ?? 1 })
  }

  has(key: string): boolean {
    return this.#open.has(key)
  }

  confirm(key: string): void {
    this.#open.delete(key)
  }

  nextDeadline(): number | undefined {
    return this.#open.size === 0 ? undefined : this.#dueMs
  }

  /** Returns the keys to send again. One without a hub has had its last attempt. */
  takeDue(nowMs: number): readonly { readonly key: string; readonly hub?: Uid }[] {
    if (this.#open.size === 0 || nowMs < this.#dueMs) return []
    this.#dueMs = nowMs + REPEAT_MS
    return [...this.#open].map(([key, request]) => {
      if (request.attempts++ < ATTEMPTS_MAX) return { key, hub: request.hub }
      this.#open.delete(key)
      return { key }
    })
  }
}

/** The keys that a hub has yet to send to all members. An isolated update is sent at once. */

/** Bounds the hub's load, however often members write. Updates that arrive meanwhile share a batch. */
const MESSAGES_PER_SECOND_MAX = 2000
/** How long a key counts as recently sent. */
const RECENT_MS = 60_000

export class BroadcastQueue {
  readonly #keys = new Set<string>()
  readonly #sentAtMs = new Map<string, number>()
  #freeAtMs = Number.NEGATIVE_INFINITY
  #dueMs: number | undefined

  add(key: string, earliestMs: number): void {
    this.#keys.add(key)
    this.#dueMs ??= Math.max(earliestMs, this.#freeAtMs)
  }

  nextDeadline(): number | undefined {
    return this.#dueMs
  }

  recent(nowMs: number): readonly string[] {
    for (const [key, atMs] of this.#sentAtMs) if (nowMs >= atMs + RECENT_MS) this.#sentAtMs.delete(key)
    return [...this.#sentAtMs.keys()]
  }

  /** Removes and returns the batch, if it is due. */
  takeDue(nowMs: number, recipients: number): readonly string[] | undefined {
    if (this.#dueMs === undefined || nowMs < this.#dueMs) return undefined
    const keys = [...this.#keys]
    this.#keys.clear()
    for (const key of keys) this.#sentAtMs.set(key, nowMs)
    this.#dueMs = undefined
    this.#freeAtMs = nowMs + Math.ceil((1000 * recipients) / MESSAGES_PER_SECOND_MAX)
    return keys
  }
}

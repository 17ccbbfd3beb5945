/** Insertions between two copies, beyond those that pay for the copy. */
const INSERTIONS_MIN = 256

/**
 * A `Map` for entries that last as long as a call. A long-lived `Map` would keep deleted entries alive until
 * the next full collection: see "Allocation" in docs/internals/data-lanes.md. This one moves its entries to a
 * new `Map` from time to time, at a constant cost per insertion.
 *
 * A loop over it may delete entries, but must not add any.
 */
export class ShortLivedMap<K, V> {
  #entries = new Map<K, V>()
  #insertionsLeft = INSERTIONS_MIN

  get size(): number {
    return this.#entries.size
  }

  has(key: K): boolean {
    return this.#entries.has(key)
  }

  get(key: K): V | undefined {
    return this.#entries.get(key)
  }

  set(key: K, value: V): void {
    if (this.#insertionsLeft-- === 0) {
      this.#entries = new Map(this.#entries)
      this.#insertionsLeft = INSERTIONS_MIN + 16 * this.#entries.size
    }
    this.#entries.set(key, value)
  }

  delete(key: K): boolean {
    return this.#entries.delete(key)
  }

  clear(): void {
    this.#entries.clear()
  }

  keys(): IterableIterator<K> {
    return this.#entries.keys()
  }

  values(): IterableIterator<V> {
    return this.#entries.values()
  }

  [Symbol.iterator](): IterableIterator<[K, V]> {
    return this.#entries.entries()
  }
}

/**
 * A collection with an entry per call in progress, oldest first. A `Set` would keep finished calls alive: see
 * "Allocation" in docs/internals/data-lanes.md.
 */
export class LinkedList<T extends Linked<T>> {
  first: T | undefined
  #last: T | undefined

  /** The entry must not be in any list. */
  add(entry: T): void {
    entry.previous = this.#last
    if (this.#last === undefined) this.first = entry
    else this.#last.next = entry
    this.#last = entry
  }

  /** Returns false if the entry is not in the list. */
  delete(entry: T): boolean {
    const { previous, next } = entry
    if (previous !== undefined) previous.next = next
    else if (this.first === entry) this.first = next
    else return false
    if (next === undefined) this.#last = previous
    else next.previous = previous
    entry.previous = entry.next = undefined
    return true
  }

  toArray(): T[] {
    const entries: T[] = []
    for (let entry = this.first; entry !== undefined; entry = entry.next) entries.push(entry)
    return entries
  }
}

export interface Linked<T> {
  previous: T | undefined
  next: T | undefined
}

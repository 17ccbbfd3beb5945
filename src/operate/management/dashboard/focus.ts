/** Whom the reader looks at, shared by the ring, the tables and the details. */
import type { Uid } from '../../../core/model/address.js'

export class Focus {
  /** Chosen, until another one is. */
  selected: Uid | undefined
  /** Under the pointer, or where the arrow keys have led. */
  pointed: Uid | undefined
  /** What the search has found; undefined where nothing is searched for. */
  found: ReadonlySet<Uid> | undefined
  readonly #listeners: (() => void)[] = []
  readonly #pointListeners: (() => void)[] = []

  /** Of what is selected or found. */
  onChange(listener: () => void): void {
    this.#listeners.push(listener)
  }

  /** Of what is pointed at, which changes with every move of the pointer. */
  onPoint(listener: () => void): void {
    this.#pointListeners.push(listener)
  }

  select(uid: Uid | undefined): void {
    if (uid === this.selected) return
    this.selected = uid
    for (const listener of this.#listeners) listener()
  }

  find(found: ReadonlySet<Uid> | undefined): void {
    if (found === this.found) return
    this.found = found
    for (const listener of this.#listeners) listener()
  }

  point(uid: Uid | undefined): void {
    if (uid === this.pointed) return
    this.pointed = uid
    for (const listener of this.#pointListeners) listener()
  }
}

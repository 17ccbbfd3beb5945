/** The selection, hover and search state that the ring, tables and details share. */
import type { Uid } from '../../../base/address.js'

export class Focus {
  selected: Uid | undefined
  /** The member under the pointer or the keyboard cursor. */
  pointed: Uid | undefined
  /** The search results. Undefined without a search. */
  found: ReadonlySet<Uid> | undefined
  readonly #listeners: (() => void)[] = []
  readonly #pointListeners: (() => void)[] = []

  /** Subscribes to the selection and the search results. */
  onChange(listener: () => void): void {
    this.#listeners.push(listener)
  }

  /** Subscribes to hovering, which changes much more often. */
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

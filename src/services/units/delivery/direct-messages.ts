/**
 * The messages that `unit-proxy.ts` has sent at once, bypassing `MessageBuffer`, and that are still in
 * flight. Their totals count against the buffer's limits. A linked list, because a `Set` rehashes under
 * churn.
 */
import type { HeldLoad } from './buffer-limits.js'

export interface Listed<T> {
  readonly bytes: number
  previous: T | undefined
  next: T | undefined
}

export class DirectMessages<T extends Listed<T>> implements HeldLoad {
  messages = 0
  bytes = 0
  /** The oldest message. */
  first: T | undefined
  #last: T | undefined

  add(message: T): void {
    message.previous = this.#last
    if (this.#last === undefined) this.first = message
    else this.#last.next = message
    this.#last = message
    this.messages += 1
    this.bytes += message.bytes
  }

  /** Returns false if the message is not in the list. */
  delete(message: T): boolean {
    const { previous, next } = message
    if (previous !== undefined) previous.next = next
    else if (this.first === message) this.first = next
    else return false
    if (next === undefined) this.#last = previous
    else next.previous = previous
    message.previous = message.next = undefined
    this.messages -= 1
    this.bytes -= message.bytes
    return true
  }
}

/**
 * The messages that `unit-proxy.ts` has sent at once, bypassing `MessageBuffer`, and that are still in
 * flight. Their totals count against the buffer's limits.
 */
import { type Linked, LinkedList } from '../../../base/platform/linked-list.js'
import type { HeldLoad } from './buffer-limits.js'

export interface Listed<T> extends Linked<T> {
  readonly bytes: number
}

export class DirectMessages<T extends Listed<T>> extends LinkedList<T> implements HeldLoad {
  messages = 0
  bytes = 0

  override add(message: T): void {
    super.add(message)
    this.messages += 1
    this.bytes += message.bytes
  }

  override delete(message: T): boolean {
    if (!super.delete(message)) return false
    this.messages -= 1
    this.bytes -= message.bytes
    return true
  }
}

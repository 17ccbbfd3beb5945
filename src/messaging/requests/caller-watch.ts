/**
 * Aborts the handlers of a caller that has gone and is no member. A member's requests end with its removal, but
 * nothing removes a client or a plain transport.
 *
 * A lost connection proves nothing, because the caller may return. So the lane is then held, as a stream holds its
 * lane: the data plane reconnects, or ends the association after `unreachableTimeoutMs`.
 */
import { isDialable } from '../../base/address.js'
import type { LinkDownReason } from '../../transport/transport.js'
import type { Link } from '../ports.js'

export interface WatchedCalls {
  /** Holds the lane while the requests that are running now are unanswered. */
  holdLane(): void
  abort(): void
}

export class CallerWatch {
  #hasSaidGoodbye = false

  constructor(
    private readonly link: Link,
    private readonly calls: WatchedCalls,
  ) {}

  /** A socket has ended, or a dial has failed. With `reason`, the control link is down. */
  onDisconnected(reason?: LinkDownReason): void {
    const { link, calls } = this
    const { plane } = link.endpoint
    if (reason !== undefined) this.#hasSaidGoodbye = reason === 'goodbye'
    if (plane.isClosing || link.association.ended !== undefined || plane.relayMonitor?.isMember(link)) return
    if (this.#hasClosed) calls.abort()
    else if (!this.#isClosing || !link.association.linked) calls.holdLane()
  }

  get #isClosing(): boolean {
    const { ordinary, large } = this.link.association
    return ordinary?.isPeerClosing === true || large?.isPeerClosing === true
  }

  /** A goodbye alone is not enough: a caller also says it when it closes an idle link. */
  get #hasClosed(): boolean {
    const { association, sender } = this.link
    if (association.linked || association.hasSocket) return false
    const isOutOfReach = !isDialable(sender.address) || association.gatedUntilMs !== undefined
    return this.#isClosing || (this.#hasSaidGoodbye && isOutOfReach)
  }
}

/** Dispatches the one-way messages of one peer to their handlers. */
import type { DataLane } from '../../transport/transport.js'
import { isThenable } from '../bytes.js'
import type { MessageHeaders } from '../headers.js'
import type { Link } from '../ports.js'
import type { BorrowedBytes } from '../types.js'
import { InboundContext } from './message-context.js'
import { RESERVED_TOPICS, type Topic } from './topics.js'

export class InboundMessages {
  private lastContext: InboundContext | undefined
  private lastContextOf: Topic | undefined

  constructor(private readonly link: Link) {}

  onMessage(
    lane: DataLane,
    named: Topic | undefined,
    bytes: Uint8Array,
    from: number,
    to: number,
    headers: MessageHeaders | undefined,
  ): void {
    const { link } = this
    const { endpoint } = link
    endpoint.counters.messagesIn += 1
    const handler =
      named?.handler ?? (named === undefined ? undefined : endpoint.topics.messageHandlerOf(named, to - from))
    if (handler === undefined)
      return endpoint.notTaken('noHandler', link.sender, named?.name ?? '', to - from)
    if (endpoint.backlog.isOpen && !named!.name.startsWith(RESERVED_TOPICS)) link.startWaiting()
    const view = endpoint.views.view(bytes, from, to) as BorrowedBytes
    const context =
      headers === undefined
        ? this.contextOf(named!, lane)
        : new InboundContext(link.sender, named!.name, lane, false, headers)
    try {
      const result = handler(view, context)
      if (result !== undefined && isThenable(result)) this.reportRejection(result, context, to - from)
    } catch (error) {
      endpoint.handlerFailed(error, context)
    }
  }

  /** A separate method, because a closure in `onMessage` would cost an allocation for every message. */
  private reportRejection(result: PromiseLike<unknown>, context: InboundContext, bytes: number): void {
    Promise.resolve(result).catch((error) => this.link.endpoint.messageFailed(error, context, bytes))
  }

  /** Reuses one context for consecutive messages without headers on the same topic and lane, for speed. */
  private contextOf(topic: Topic, lane: DataLane): InboundContext {
    const last = this.lastContext
    if (last !== undefined && this.lastContextOf === topic && last.lane === lane) return last
    const context = new InboundContext(this.link.sender, topic.name, lane, false)
    this.lastContext = context
    this.lastContextOf = topic
    return context
  }
}

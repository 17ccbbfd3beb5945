/**
 * Passes consecutive messages of one topic to its handler, with only the time limit checked between them. The
 * other limits of `LaneInbox` count async handlers, so the run ends when the handler returns a promise.
 */
import type { RunReceiver } from '../../transport/data/lane.js'
import type { DataLane } from '../../transport/transport.js'
import { isThenable } from '../bytes.js'
import type { Work } from '../flow/backlog.js'
import type { Link } from '../ports.js'
import type { BorrowedBytes, Topic } from '../types.js'
import type { AsyncPace } from './async-pace.js'
import type { InboundMessages } from './inbound-messages.js'

export class SynchronousRun implements RunReceiver {
  private isSynchronous = true

  constructor(
    private readonly endpoint: Link['endpoint'],
    private readonly messages: InboundMessages,
    private readonly inbox: Work,
    private readonly pace: AsyncPace,
    private readonly topic: Topic,
    private readonly lane: DataLane,
  ) {}

  mayContinue(): boolean {
    // A handler may remove itself.
    return (
      this.isSynchronous === true &&
      this.topic.handler !== undefined &&
      this.endpoint.backlog.hasTime(this.inbox)
    )
  }

  onMessage(bytes: Uint8Array, size: number): void {
    const { endpoint } = this
    const context = this.messages.contextOf(this.topic, this.lane)
    const handler = this.topic.handler!
    endpoint.counters.messagesIn += 1
    try {
      const result = handler(bytes as BorrowedBytes, context)
      if (result === undefined || !isThenable(result)) return
      this.isSynchronous = false
      this.messages.trackAsyncHandler(result, context, size)
      this.pace.onStarted(this.topic)
    } catch (error) {
      endpoint.handlerFailed(error, context)
    }
  }
}

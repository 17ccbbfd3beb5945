/**
 * Buffers messages that arrive before the application has had a chance to register its handlers. Peers can
 * see a member as up shortly before `joinCluster` resolves on that member.
 */
import { RequestDeclined, RequestExpired } from '../failures.js'
import { MESSAGING_LIMITS } from '../limits.js'
import { expectsResponse } from '../message-context.js'
import type { BorrowedBytes, Handler, MessageContext, StreamHandler, Topic } from '../types.js'

export class EarlyArrivals {
  private count = 0
  private bytes = 0
  private release!: () => void
  private readonly released = new Promise<void>((resolve) => {
    this.release = resolve
  })

  /**
   * `current` looks up a topic's handlers again after the wait. `subscribed` finds its subscribers, the
   * fallback. `keep` takes a one-way message that has neither, or returns false.
   */
  constructor(
    private readonly current: (topic: Topic) => Topic,
    private readonly subscribed: (topic: Topic) => Handler | undefined = () => undefined,
    private readonly keep: (bytes: Uint8Array, context: MessageContext) => boolean = () => false,
  ) {}

  /** Releases the buffered messages in arrival order, ahead of any later message. */
  end(): void {
    this.release()
  }

  /** Returns a placeholder that waits for the topic's real handler, or undefined if the buffer is full. */
  handlerOf(topic: Topic, bytes: number): Handler | undefined {
    const { earlyMessagesMax, earlyBytesMax } = MESSAGING_LIMITS
    if (this.count >= earlyMessagesMax || this.bytes + bytes > earlyBytesMax) return undefined
    return async (lent, context) => {
      const kept = lent.slice() as BorrowedBytes
      this.count += 1
      this.bytes += bytes
      await this.released
      this.count -= 1
      this.bytes -= bytes
      const handler =
        this.current(topic).handler ?? (expectsResponse(context) ? undefined : this.subscribed(topic))
      if (handler === undefined && !expectsResponse(context) && this.keep(kept, context)) return undefined
      if (handler === undefined) throw new RequestDeclined()
      if (context.signal.aborted) throw new RequestExpired(topic.name, bytes)
      return handler(kept, context)
    }
  }

  /** Waits for the topic's stream handler. The stream is not accepted until then. */
  async streamHandlerOf(topic: Topic): Promise<StreamHandler | undefined> {
    await this.released
    return this.current(topic).streamHandler
  }
}

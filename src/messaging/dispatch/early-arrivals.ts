/**
 * What comes for a topic before the program has had a turn to say what it handles: others may see a member that is up a moment before
 * `joinCluster` resolves on it. It waits for that turn, within bounds.
 */
import { GivenUp, NotTaken } from '../failures.js'
import { MESSAGING_LIMITS } from '../limits.js'
import type { BorrowedBytes, Handler, StreamHandler } from '../messaging.js'
import { isAsked } from './message-context.js'
import type { Topic } from './topics.js'

export class EarlyArrivals {
  private count = 0
  private bytes = 0
  private begin!: () => void
  private readonly begun = new Promise<void>((resolve) => {
    this.begin = resolve
  })

  /** `current`: the topic as it is handled by then; `subscribed`: what takes its messages where nothing does. */
  constructor(
    private readonly current: (topic: Topic) => Topic,
    private readonly subscribed: (topic: Topic) => Handler | undefined = () => undefined,
  ) {}

  /** What waits goes on, in the order in which it came, before anything that comes after. */
  end(): void {
    this.begin()
  }

  /** Stands in for the handler that a topic may yet get. Undefined: there is no room for another message of this length. */
  handlerOf(topic: Topic, bytes: number): Handler | undefined {
    const { earlyMessagesMax, earlyBytesMax } = MESSAGING_LIMITS
    if (this.count >= earlyMessagesMax || this.bytes + bytes > earlyBytesMax) return undefined
    return async (lent, context) => {
      const kept = lent.slice() as BorrowedBytes
      this.count += 1
      this.bytes += bytes
      await this.begun
      this.count -= 1
      this.bytes -= bytes
      const handler = this.current(topic).handler ?? (isAsked(context) ? undefined : this.subscribed(topic))
      if (handler === undefined) throw new NotTaken()
      if (context.signal.aborted) throw new GivenUp(topic.name, bytes)
      return handler(kept, context)
    }
  }

  /** The same for a stream, which is not accepted before. */
  async streamHandlerOf(topic: Topic): Promise<StreamHandler | undefined> {
    await this.begun
    return this.current(topic).streamHandler
  }
}

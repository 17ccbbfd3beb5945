/** The subscribers of one topic on this node, and who of them gets what. */
import type { BorrowedBytes, MessageContext } from '../../messaging/messaging.js'
import type { TopicAudience } from './topic-frame.js'
import { NO_GROUP } from './topic-plan.js'

/** What a subscriber is told besides the message. */
export type TopicContext = Pick<MessageContext, 'from' | 'topic' | 'headers' | 'session'>

/**
 * What it returns is ignored; a throw or a rejection is told by `handlerFailed`. Bytes are lent, as to any handler: valid until it returns, for an
 * asynchronous one until its first `await`.
 */
export type TopicHandler<Value = BorrowedBytes> = (value: Value, context: TopicContext) => unknown

export class Subscribers {
  readonly #groups = new Map<string, readonly TopicHandler[]>()
  /** Whose turn it is in each group, by the list of its subscribers. */
  readonly #turns = new WeakMap<object, number>()

  /** Returns what takes it away again. */
  add(group: string, handler: TopicHandler): () => void {
    // A function of its own, so that the same one may subscribe twice.
    const own: TopicHandler = (bytes, context) => handler(bytes, context)
    this.#groups.set(group, [...this.#of(group), own])
    return () => {
      const rest = this.#of(group).filter((other) => other !== own)
      if (rest.length > 0) this.#groups.set(group, rest)
      else this.#groups.delete(group)
    }
  }

  groups(): string[] {
    return [...this.#groups.keys()].sort()
  }

  /** In the order in which they subscribed. */
  choose(audience: TopicAudience): readonly TopicHandler[] {
    if (audience.type === 'group') {
      const handlers = this.#of(audience.group)
      const turn = (this.#turns.get(handlers) ?? 0) + 1
      this.#turns.set(handlers, turn)
      return handlers.length === 0 ? handlers : [handlers[turn % handlers.length]!]
    }
    return audience.type === 'each' ? this.#of(NO_GROUP) : [...this.#groups.values()].flat()
  }

  /** Of what was sent to this node: all outside of groups, and one of each group. */
  chooseHere(): readonly TopicHandler[] {
    return [...this.#groups.keys()].flatMap((group) =>
      this.choose(group === NO_GROUP ? { type: 'each' } : { type: 'group', group }),
    )
  }

  #of(group: string): readonly TopicHandler[] {
    return this.#groups.get(group) ?? []
  }
}

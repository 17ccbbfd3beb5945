/** Holds the local subscribers of one topic, and selects the recipients of each message. */
import { lendTo } from '../../messaging/dispatch/lending.js'
import type { BorrowedBytes, MessageContext } from '../../messaging/messaging.js'
import type { TopicAudience } from './topic-frame.js'
import { NO_GROUP } from './topic-plan.js'

/** The context that a subscriber receives with each message. */
export type TopicContext = Pick<MessageContext, 'from' | 'topic' | 'headers' | 'session'>

/** A subscriber. Its result is ignored; an error or rejection emits `handlerFailed`. */
export type TopicHandler<Value = BorrowedBytes> = (value: Value, context: TopicContext) => unknown

export class Subscribers {
  readonly #groups = new Map<string, readonly TopicHandler[]>()
  /** The round-robin position of each group, keyed by its array of subscribers. */
  readonly #turns = new WeakMap<object, number>()

  /** Returns a function that unsubscribes. */
  add(group: string, handler: TopicHandler): () => void {
    const borrower = lendTo(handler)
    // Wrap the handler, so that the same function can subscribe twice.
    const own: TopicHandler = (bytes, context) => borrower(bytes, context)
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

  /** Returns the recipients of a publication, in the order of subscription. */
  choose(audience: TopicAudience): readonly TopicHandler[] {
    if (audience.type === 'group') {
      const handlers = this.#of(audience.group)
      const turn = (this.#turns.get(handlers) ?? 0) + 1
      this.#turns.set(handlers, turn)
      return handlers.length === 0 ? handlers : [handlers[turn % handlers.length]!]
    }
    return audience.type === 'each' ? this.#of(NO_GROUP) : [...this.#groups.values()].flat()
  }

  /** Returns the recipients of a direct message: all ungrouped subscribers, and one of each group. */
  chooseHere(): readonly TopicHandler[] {
    return [...this.#groups.keys()].flatMap((group) =>
      this.choose(group === NO_GROUP ? { type: 'each' } : { type: 'group', group }),
    )
  }

  #of(group: string): readonly TopicHandler[] {
    return this.#groups.get(group) ?? []
  }
}

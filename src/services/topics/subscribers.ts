/** Holds the local subscribers of one topic, and selects the recipients of each message. */
import { certificateOf } from '../../messaging/caller-certificate.js'
import type { QueueLoad } from '../../messaging/flow/queue-load.js'
import type { Retry } from '../../messaging/flow/session-retry.js'
import type { BorrowedBytes, MessageContext } from '../../messaging/messaging.js'
import type { TopicAudience } from './topic-frame.js'
import { NO_GROUP } from './topic-plan.js'

/** The context that a subscriber receives with each message. */
export type TopicContext = Pick<MessageContext, 'from' | 'topic' | 'headers' | 'session' | 'certificate'>

export class PublishedContext implements TopicContext {
  constructor(
    readonly from: TopicContext['from'],
    readonly topic: string,
    readonly headers: TopicContext['headers'],
  ) {}

  get certificate(): MessageContext['certificate'] {
    return certificateOf(this.from)
  }
}

/** A subscriber. Its result is ignored; an error or rejection emits `handlerFailed`. */
export type TopicHandler<Value = BorrowedBytes> = (value: Value, context: TopicContext) => unknown

export interface Subscriber {
  readonly handler: TopicHandler
  readonly group: string
  readonly retry: Retry | undefined
  /** Set if it has its own back-pressure. */
  load: QueueLoad | undefined
}

/** Zero while the subscriber can start another message. */
function waitOf({ load }: Subscriber): number {
  return load?.wait ?? 0
}

export class Subscribers {
  readonly #groups = new Map<string, readonly Subscriber[]>()
  /** The round-robin position of each group, keyed by its array of subscribers. */
  readonly #turns = new WeakMap<object, number>()

  /** Returns a function that unsubscribes. */
  add(subscriber: Subscriber): () => void {
    const { group } = subscriber
    this.#groups.set(group, [...this.#of(group), subscriber])
    return () => {
      const rest = this.#of(group).filter((other) => other !== subscriber)
      if (rest.length > 0) this.#groups.set(group, rest)
      else this.#groups.delete(group)
    }
  }

  groups(): string[] {
    return [...this.#groups.keys()].sort()
  }

  /** The groups in which a subscriber has its own back-pressure. */
  pacedGroups(): string[] {
    return this.groups().filter((group) => this.#of(group).some(({ load }) => load !== undefined))
  }

  /** Returns the recipients of a publication, in the order of subscription. */
  choose(audience: TopicAudience): readonly Subscriber[] {
    if (audience.type !== 'group')
      return audience.type === 'each' ? this.#of(NO_GROUP) : [...this.#groups.values()].flat()
    const all = this.#of(audience.group)
    if (all.length <= 1) return all
    const turn = (this.#turns.get(all) ?? 0) + 1
    this.#turns.set(all, turn)
    let best = all[turn % all.length]!
    if (waitOf(best) > 0) for (const other of all) if (waitOf(other) < waitOf(best)) best = other
    return [best]
  }

  /** Returns the recipients of a direct message: all ungrouped subscribers, and one of each group. */
  chooseHere(): readonly Subscriber[] {
    return [...this.#groups.keys()].flatMap((group) =>
      this.choose(group === NO_GROUP ? { type: 'each' } : { type: 'group', group }),
    )
  }

  #of(group: string): readonly Subscriber[] {
    return this.#groups.get(group) ?? []
  }
}

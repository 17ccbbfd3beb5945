/** What this node subscribes to, and what comes for it: handed out here, each subscriber by itself. */
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import type { BorrowedBytes, DeadLetter, DeadLetterReason, Sender } from '../../messaging/messaging.js'
import { PUBLISHED_TOPIC } from '../../messaging/topics.js'
import { InvalidOptionError } from '../../options/invalid-option.js'
import { TOOLS_LIMITS } from './limits.js'
import type { MemberEntries } from './member-entries.js'
import { Subscribers, type TopicHandler } from './subscribers.js'
import { readTopicFrame } from './topic-frame.js'
import { NO_GROUP } from './topic-plan.js'

export class TopicInbox {
  readonly #runtime: ServiceRuntime
  readonly #entries: MemberEntries<readonly string[]>
  readonly #subscribers = new Map<string, Subscribers>()
  #isListening = false

  constructor(runtime: ServiceRuntime, entries: MemberEntries<readonly string[]>) {
    this.#runtime = runtime
    this.#entries = entries
  }

  subscribe(topic: string, handler: TopicHandler, group = NO_GROUP): () => void {
    const subscribers = this.#subscribers.get(topic) ?? new Subscribers()
    const { groupsMax } = TOOLS_LIMITS
    const groups = subscribers.groups()
    if (groups.length >= groupsMax && !groups.includes(group))
      throw new InvalidOptionError('group', group, `one of the ${groupsMax} that this node has in this topic`)
    const remove = subscribers.add(group, handler)
    try {
      this.#entries.set(topic, subscribers.groups())
    } catch (error) {
      remove()
      throw error
    }
    this.#subscribers.set(topic, subscribers)
    this.#listen()
    let isOver = false
    return () => {
      if (isOver) return
      isOver = true
      remove()
      const left = subscribers.groups()
      if (left.length > 0 && !this.#entries.isOver) return this.#entries.set(topic, left)
      this.#entries.delete(topic)
      this.#subscribers.delete(topic)
    }
  }

  /** From the first subscription on, and then for good: what was sent before others knew of the end of the last one is told, too. */
  #listen(): void {
    if (this.#isListening) return
    this.#isListening = true
    this.#runtime.cluster.handle(PUBLISHED_TOPIC, (bytes, { from }) => this.#receive(bytes, from))
  }

  #receive(bytes: BorrowedBytes, from: Sender): void {
    const message = readTopicFrame(bytes)
    if (message === undefined) return this.#runtime.publish(lostMessage('refused', from, '', bytes.length))
    const { topic, audience, payload } = message
    const handlers = this.#subscribers.get(topic)?.choose(audience) ?? []
    if (handlers.length === 0)
      return this.#runtime.publish(lostMessage('noHandler', from, topic, bytes.length))
    for (const handler of handlers) this.#call(handler, payload, from, topic)
  }

  /** One that throws disturbs none of the others. */
  #call(handler: TopicHandler, payload: BorrowedBytes, from: Sender, topic: string): void {
    const failed = (error: unknown) => this.#runtime.publish({ type: 'handlerFailed', topic, from, error })
    try {
      const result = handler(payload, { from, topic })
      if (result instanceof Promise) result.catch(failed)
    } catch (error) {
      failed(error)
    }
  }
}

/** Messaging's own dead letters have the bare `PUBLISHED_TOPIC`: it does not know which topic was meant. */
export function lostMessage(
  reason: DeadLetterReason,
  { uid, nodeId, address }: Sender,
  topic: string,
  bytes: number,
): DeadLetter {
  return {
    type: 'deadLetter',
    reason,
    peer: { uid, nodeId, address },
    topic: topic === '' ? PUBLISHED_TOPIC : `${PUBLISHED_TOPIC}/${topic}`,
    bytes,
    count: 1,
    maybeDelivered: false,
  }
}

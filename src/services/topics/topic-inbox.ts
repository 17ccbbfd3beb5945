/** Registers this node's subscriptions, and delivers incoming messages to them. */
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import { isThenable } from '../../messaging/bytes.js'
import { refusedIssues } from '../../messaging/codecs/invalid-message.js'
import { readsAtOnce } from '../../messaging/dispatch/lending.js'
import { PUBLISHED_TOPIC } from '../../messaging/dispatch/topics.js'
import { RequestDeclined } from '../../messaging/failures.js'
import type {
  BorrowedBytes,
  DeadLetter,
  DeadLetterReason,
  MessageContext,
  Sender,
} from '../../messaging/messaging.js'
import { InvalidOptionError } from '../../options/invalid-option.js'
import { share } from '../../platform/shared-buffers.js'
import { SERVICE_LIMITS } from './limits.js'
import type { MemberEntries } from './member-entries.js'
import { Subscribers, type TopicContext, type TopicHandler } from './subscribers.js'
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
    const { groupsMax } = SERVICE_LIMITS
    const groups = subscribers.groups()
    if (groups.length >= groupsMax && !groups.includes(group))
      throw new InvalidOptionError(
        'group',
        group,
        `one of the ${groupsMax} groups that this node already has in this topic, which is the limit`,
      )
    const remove = subscribers.add(group, handler)
    try {
      this.#entries.set(topic, subscribers.groups())
    } catch (error) {
      remove()
      throw error
    }
    this.#subscribers.set(topic, subscribers)
    this.#runtime.setSubscribers(topic, readsAtOnce(this.#receiveDirect))
    this.#listen()
    let isUnsubscribed = false
    return () => {
      if (isUnsubscribed) return
      isUnsubscribed = true
      remove()
      const remainingGroups = subscribers.groups()
      if (remainingGroups.length > 0 && !this.#entries.isOver)
        return this.#entries.set(topic, remainingGroups)
      this.#entries.delete(topic)
      this.#subscribers.delete(topic)
      this.#runtime.setSubscribers(topic, undefined)
    }
  }

  /** The handler is never removed, so that messages in flight at an unsubscribe become dead letters. */
  #listen(): void {
    if (this.#isListening) return
    this.#isListening = true
    // `Subscribers` decides for each subscriber whether it needs a copy.
    this.#runtime.cluster.handle(PUBLISHED_TOPIC, readsAtOnce(this.#receivePublished.bind(this)))
  }

  #receivePublished(bytes: BorrowedBytes, { from, headers }: MessageContext): Promise<void> | undefined {
    const message = readTopicFrame(bytes)
    if (message === undefined)
      return void this.#runtime.publish(lostMessage('refused', from, '', bytes.length))
    const { topic, audience, payload } = message
    const handlers = this.#subscribers.get(topic)?.choose(audience) ?? []
    if (handlers.length === 0)
      return void this.#runtime.publish(lostMessage('noHandler', from, topic, bytes.length))
    const result = callEach(handlers, payload, { from, topic, headers }, this.#reportFailure)
    if (result !== undefined) void result.then(this.#runtime.shutdown.work.start(topic).finish)
    return result
  }

  /** Handles a message that was sent directly to this node, not published. */
  readonly #receiveDirect = (bytes: BorrowedBytes, context: MessageContext): Promise<void> | undefined => {
    const handlers = this.#subscribers.get(context.topic)?.chooseHere() ?? []
    // The subscribers have unsubscribed while an asynchronous interceptor was running.
    if (handlers.length === 0) return Promise.reject(new RequestDeclined())
    if (context.session === undefined) return callEach(handlers, bytes, context, this.#reportFailure)
    const errors: unknown[] = []
    const conclude = () => {
      // If no subscriber accepted the message, throw, so that the session reports it to the sender.
      const refusal =
        errors.length === handlers.length && errors.every(isUnhandled) ? errors.pop() : undefined
      for (const error of errors) if (!(error instanceof RequestDeclined)) this.#reportFailure(error, context)
      if (refusal !== undefined) throw refusal
    }
    return (
      callEach(handlers, bytes, context, (error) => errors.push(error))?.then(conclude) ?? void conclude()
    )
  }

  readonly #reportFailure = (error: unknown, { topic, from }: TopicContext): void =>
    this.#runtime.publish({ type: 'handlerFailed', topic, from, error })
}

/**
 * Calls every handler, even if one throws. If some are asynchronous, returns a promise for their completion,
 * which sessions and tracing spans wait for.
 */
function callEach(
  handlers: readonly TopicHandler[],
  bytes: BorrowedBytes,
  context: TopicContext,
  failed: (error: unknown, context: TopicContext) => void,
): Promise<void> | undefined {
  let all: Promise<unknown> | undefined
  if (handlers.length > 1) share(bytes.buffer)
  for (const handler of handlers) {
    try {
      const result = handler(bytes, context)
      if (result === undefined || !isThenable(result)) continue
      const ended = Promise.resolve(result).catch((error) => failed(error, context))
      all = all?.then(() => ended) ?? ended
    } catch (error) {
      failed(error, context)
    }
  }
  return all as Promise<void> | undefined
}

function isUnhandled(error: unknown): boolean {
  return error instanceof RequestDeclined || refusedIssues(error) !== undefined
}

/** Builds a dead letter that names the topic. */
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

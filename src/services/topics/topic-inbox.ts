/** Registers this node's subscriptions, and delivers incoming messages to them. */

import { InvalidOptionError } from '../../base/options/invalid-option.js'
import { share } from '../../base/platform/shared-buffers.js'
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import { isThenable } from '../../messaging/bytes.js'
import { readsAtOnce, withValidBytes } from '../../messaging/dispatch/lending.js'
import { SUBSCRIBERS } from '../../messaging/dispatch/topic-names.js'
import { PUBLISHED_TOPIC } from '../../messaging/dispatch/topics.js'
import { RequestDeclined } from '../../messaging/failures.js'
import type { HandlerSettings } from '../../messaging/flow/handle-options.js'
import { HandlerQueue } from '../../messaging/flow/handler-queue.js'
import { askForRetry, WorkUnfinished } from '../../messaging/flow/session-retry.js'
import { refusedIssues } from '../../messaging/invalid-message.js'
import type {
  BorrowedBytes,
  DeadLetter,
  DeadLetterReason,
  MessageContext,
  Sender,
  SessionPlace,
} from '../../messaging/messaging.js'
import type { CallMeter } from '../../messaging/metering/call-meter.js'
import { SERVICE_LIMITS } from './limits.js'
import type { MemberEntries } from './member-entries.js'
import {
  PublishedContext,
  type Subscriber,
  Subscribers,
  type TopicContext,
  type TopicHandler,
} from './subscribers.js'
import { readTopicFrame } from './topic-frame.js'
import { NO_GROUP } from './topic-plan.js'

interface Failure {
  readonly error: unknown
  readonly subscriber: Subscriber
}

export class TopicInbox {
  readonly #runtime: ServiceRuntime
  readonly #entries: MemberEntries<readonly string[]>
  readonly #subscribers = new Map<string, Subscribers>()
  /** For a session message that is being retried: who is done with it, and whether one of those has failed. */
  readonly #retried = new WeakMap<
    SessionPlace,
    { readonly done: Set<Subscriber | string>; readonly hasFailed: boolean }
  >()
  #isListening = false

  constructor(runtime: ServiceRuntime, entries: MemberEntries<readonly string[]>) {
    this.#runtime = runtime
    this.#entries = entries
  }

  subscribe(
    topic: string,
    given: TopicHandler,
    { group, concurrency, retry }: HandlerSettings & { readonly group: string },
  ): () => void {
    const handler = withValidBytes(given, this.#runtime.lendsBytes === true)
    if (concurrency === undefined) return this.add(topic, { handler, group, retry, load: undefined })
    const subscription = { group, reportedTopic: `${PUBLISHED_TOPIC}/${topic}`, meter: this.#runtime.meter }
    const queue = new HandlerQueue(this.#runtime.flow, { topic, concurrency, subscription }, handler)
    try {
      const remove = this.add(topic, { handler: queue.push as TopicHandler, group, retry, load: queue.load })
      return () => {
        remove()
        queue.close()
      }
    } catch (error) {
      queue.close()
      throw error
    }
  }

  /** Publishes a topic's groups. The marks of back-pressure (see `planOf`) are left out if they do not fit. */
  announce(topic: string, subscribers = this.#subscribers.get(topic)!): void {
    const groups = subscribers.groups()
    try {
      this.#entries.set(topic, [...groups, ...subscribers.pacedGroups()].slice(0, SERVICE_LIMITS.groupsMax))
    } catch {
      this.#entries.set(topic, groups)
    }
  }

  add(topic: string, subscriber: Subscriber): () => void {
    const { group } = subscriber
    const subscribers = this.#subscribers.get(topic) ?? new Subscribers()
    const { groupsMax } = SERVICE_LIMITS
    const groups = subscribers.groups()
    if (groups.length >= groupsMax && !groups.includes(group))
      throw new InvalidOptionError(
        'group',
        group,
        `one of the ${groupsMax} groups that this node already has in this topic, which is the limit`,
      )
    const remove = subscribers.add(subscriber)
    try {
      this.announce(topic, subscribers)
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
      if (subscribers.groups().length > 0 && !this.#entries.isOver) return this.announce(topic)
      this.#entries.delete(topic)
      this.#subscribers.delete(topic)
      this.#runtime.setSubscribers(topic, undefined)
    }
  }

  /** The handler is never removed, so that messages in flight at an unsubscribe become dead letters. */
  #listen(): void {
    if (this.#isListening) return
    this.#isListening = true
    // `withValidBytes` decides for each subscriber whether it needs a copy.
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
    const context = new PublishedContext(from, topic, headers)
    const result = callEach(handlers, payload, context, this.#reportFailure, this.#runtime.meter)
    if (result !== undefined) void result.then(this.#runtime.shutdown.work.start(topic).finish)
    return result
  }

  /** Handles a message that was sent directly to this node, not published. */
  readonly #receiveDirect = (bytes: BorrowedBytes, context: MessageContext): Promise<void> | undefined => {
    const handlers = this.#subscribers.get(context.topic)?.chooseHere() ?? []
    // The subscribers have unsubscribed while an asynchronous interceptor was running.
    if (handlers.length === 0) return Promise.reject(new RequestDeclined())
    if (context.session === undefined)
      return callEach(handlers, bytes, context, this.#reportFailure, this.#runtime.meter)
    const done = this.#retried.get(context.session)?.done
    const due = done === undefined ? handlers : handlers.filter((one) => !done.has(recipientOf(one)))
    const failures: Failure[] = []
    const conclude = () => this.#conclude(context, due, failures)
    const result = callEach(due, bytes, context, (error, _, subscriber) =>
      failures.push({ error, subscriber }),
    )
    return result?.then(conclude) ?? void conclude()
  }

  /** Throws the one error that decides the fate of a session message, and reports the others. */
  #conclude(context: MessageContext, called: readonly Subscriber[], failures: readonly Failure[]): void {
    const place = context.session!
    const earlier = this.#retried.get(place)
    if (called.length === 0) throw new RequestDeclined()
    if (failures.length === 0 && earlier === undefined) return
    // Unless `retry` is off, a message that was still queued when its subscriber ended goes to the next subscriber.
    const thrown = failures.filter(({ error, subscriber }) =>
      error instanceof RequestDeclined ? subscriber.retry !== false : refusedIssues(error) === undefined,
    )
    const retried = thrown.filter(({ subscriber }) => subscriber.retry !== false)
    const isRefused = failures.length === called.length
    const decisive = retried[0] ?? thrown[0] ?? (isRefused ? failures.at(-1) : undefined)
    for (const { error } of failures.filter((failure) => failure !== decisive))
      if (!(error instanceof RequestDeclined || error instanceof WorkUnfinished))
        this.#reportFailure(error, context)
    if (retried.length > 0) {
      const done = earlier?.done ?? new Set()
      for (const one of called)
        if (!retried.some(({ subscriber }) => subscriber === one)) done.add(recipientOf(one))
      this.#retried.set(place, {
        done,
        hasFailed: earlier?.hasFailed === true || thrown.length > retried.length,
      })
    }
    const isFailure = decisive !== undefined || earlier?.hasFailed === true
    if (isFailure) askForRetry(place, retried.length > 0 && retried[0]!.subscriber.retry)
    if (decisive !== undefined) throw decisive.error
    if (earlier?.hasFailed === true) throw new WorkUnfinished('a subscriber without retry has failed')
  }

  readonly #reportFailure = (error: unknown, { topic, from }: TopicContext): void => {
    this.#runtime.meter?.noteFailure('in', topic, error, SUBSCRIBERS)
    this.#runtime.publish({ type: 'handlerFailed', topic, from, error })
  }
}

/**
 * Calls every handler, even if one throws. If some are asynchronous, returns a promise for their completion,
 * which sessions and tracing spans wait for.
 */
function callEach(
  handlers: readonly Subscriber[],
  bytes: BorrowedBytes,
  context: TopicContext,
  failed: (error: unknown, context: TopicContext, subscriber: Subscriber) => void,
  meter?: CallMeter,
): Promise<void> | undefined {
  let all: Promise<unknown> | undefined
  if (handlers.length > 1) share(bytes.buffer)
  for (const subscriber of handlers) {
    try {
      // A subscriber with a queue is measured when the queue calls it.
      const result =
        meter?.isWatching === true && subscriber.load === undefined
          ? measured(meter, subscriber, bytes, context)
          : subscriber.handler(bytes, context)
      if (result === undefined || !isThenable(result)) continue
      const ended = Promise.resolve(result).catch((error) => failed(error, context, subscriber))
      all = all?.then(() => ended) ?? ended
    } catch (error) {
      failed(error, context, subscriber)
    }
  }
  return all as Promise<void> | undefined
}

function measured(meter: CallMeter, { handler }: Subscriber, bytes: BorrowedBytes, context: TopicContext) {
  return meter.deliver(context, () => handler(bytes, context))
}

/** A group counts as one recipient. */
function recipientOf(subscriber: Subscriber): Subscriber | string {
  return subscriber.group === NO_GROUP ? subscriber : subscriber.group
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

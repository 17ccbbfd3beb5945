/** The public types of topics. */

import type { Hint } from '../../base/options/hint.js'
import type { Member } from '../../membership/model/model.js'
import type { Payload } from '../../messaging/bytes.js'
import type { MessageType } from '../../messaging/codecs/message-type.js'
import type { Shape } from '../../messaging/codecs/shape.js'
import type { HandleOptions } from '../../messaging/flow/handle-options.js'
import type { MessageHeaders } from '../../messaging/headers.js'
import type { Registration } from '../../messaging/registration.js'
import type { TopicHandler } from './subscribers.js'

/** The options of `publish`. */
export interface PublishOptions {
  /** If true, only one subscriber of each group receives the message. If false, all do. Default: true. */
  readonly onePerGroup?: boolean | undefined
  /** Strings for `context.headers` and interceptors, at most 8 KiB. */
  readonly headers?: MessageHeaders | undefined
}

/** The options of `subscribe`. */
export interface SubscribeOptions extends HandleOptions {
  /** Joins a cluster-wide queue group. Each message goes to one subscriber of the group. */
  readonly group?: string | undefined
}

/** The options of `messages`. */
export interface TopicMessagesOptions extends Omit<SubscribeOptions, 'concurrency'> {
  /** The maximum number of unread messages; in a `for await` loop, from each publisher. Default: 10,000. */
  readonly bufferMax?: number | undefined
  /** The maximum size of the unread messages. A single message may exceed it. Default: 16 MiB. */
  readonly bufferBytesMax?: number | undefined
}

/** A subscription that is read with `for await`. Leaving the loop ends it, and so does the end of a `using` block. */
export interface TopicMessages<Value> extends AsyncIterableIterator<Value, undefined>, Disposable {}

/** A topic of values. `Given` is what is published: the same, unless a schema fills in defaults or converts. */
export interface TypedTopic<Value, Given = Value> {
  /** Identifies the topic across the cluster. */
  readonly name: string
  /**
   * Sends to all subscribers, including local ones. Returns the number of messages sent: one per node with
   * ungrouped subscribers, and one per group (with `onePerGroup: false`, one per subscribing node).
   * The publications of one node arrive in order. A lost one emits
   * `deadLetter`. Throws `ERR_SKEIN_INVALID_OPTION`, `ERR_SKEIN_FRAME_TOO_LARGE` or `ERR_SKEIN_CLOSED`
   * without sending.
   */
  publish(value: Given, options?: PublishOptions): number
  /** True if a subscriber is behind. If you keep publishing, its outbox fills and it loses messages. */
  readonly writableNeedDrain: boolean
  /** Resolves when the subscribers that are behind have room again, or are gone. Never rejects. */
  drain(): Promise<void>
  /**
   * Subscribes, and returns a function that unsubscribes. Other nodes see either change after a short delay.
   * An invalid value emits `handlerFailed` instead of reaching `handler`. Throws `ERR_SKEIN_CLOSED`, or
   * `ERR_SKEIN_INVALID_OPTION` above this node's limits: 1,024 topics, 15 KiB of names, 64 groups per topic.
   */
  subscribe(handler: TopicHandler<Value>, options?: SubscribeOptions): Registration
  /**
   * Subscribes at once, and returns an iterator for `for await`. You may keep the yielded values. Iteration
   * ends when the node closes or `signal` aborts. If the buffer overflows, the iterator yields the buffered
   * messages and then throws `ERR_SKEIN_EVENTS_OVERFLOW`. The call itself throws like `subscribe`.
   */
  messages(options?: TopicMessagesOptions): TopicMessages<Value>
  /** Equivalent to `messages()`. */
  [Symbol.asyncIterator](): TopicMessages<Value>
  /** The members with subscribers, as known here; ordered by address. */
  members(): readonly Member[]
}

/** A topic of bytes. Strings are published as UTF-8. */
export interface Topic extends TypedTopic<Uint8Array, Payload> {
  /** Like `TypedTopic.publish`. To publish other values, pass a `message()` type to `topic`. */
  publish(
    value: string | (Hint<'for other values, use topic(message<Value>(name))'> & Uint8Array),
    options?: PublishOptions,
  ): number
  /** Like `TypedTopic.subscribe`. */
  subscribe(handler: TopicHandler, options?: SubscribeOptions): Registration
}

/** Provides cluster-wide publish/subscribe topics. */
export interface TopicSource {
  /** Returns the topic of a `message()` type, whose input it carries. Throws `ERR_SKEIN_INVALID_OPTION`. */
  topic<Value, Given>(type: MessageType<Value, unknown, Given, never>): TypedTopic<Value, Given>
  /**
   * Returns a topic whose values the receivers validate with a codec, a Standard Schema or the input of a
   * `message()` type. Throws `ERR_SKEIN_INVALID_OPTION`.
   */
  topic<Value, Given = Value>(
    name: string,
    messageTypeOrSchema: Shape<Value, Given> | MessageType<Value, unknown, Given, never>,
  ): TypedTopic<Value, Given>
  /** Not callable: this overload only gives advice for `topic<Value>(name)`. */
  topic<Value>(name: 'a topic of values needs a type: use topic(message<Value>(name))'): TypedTopic<Value>
  /** Returns a topic of bytes and strings. Throws `ERR_SKEIN_INVALID_OPTION`. */
  topic(name: string): Topic
}

/** A topic as its users hold it. */
import type { Member } from '../../core/model/model.js'
import type { Payload } from '../../messaging/bytes.js'
import type { MessageType } from '../../messaging/codecs/message-type.js'
import type { Shape } from '../../messaging/codecs/shape.js'
import type { MessageHeaders } from '../../messaging/headers.js'
import type { ListenOptions, Registration } from '../../messaging/registration.js'
import type { TopicHandler } from './subscribers.js'

/** How `publish` sends. */
export interface PublishOptions {
  /** Of the subscribers of one group only one gets it. False: all of them do. Default true. */
  readonly onePerGroup?: boolean | undefined
  /** Texts that go along, for `context.headers` and for interceptors; at most 8 KiB. */
  readonly headers?: MessageHeaders | undefined
}

/** What a subscriber gets, and until when. */
export interface SubscribeOptions extends ListenOptions {
  /** The subscribers of one group, wherever they are, share its messages: each goes to one of them. */
  readonly group?: string | undefined
}

/** The same of a loop, and how far it may fall behind. */
export interface TopicMessagesOptions extends SubscribeOptions {
  /** Messages that may be unread. Default 10_000. */
  readonly bufferMax?: number | undefined
  /** Their bytes; a single message may be longer. Default 16 MiB. */
  readonly bufferBytesMax?: number | undefined
}

/** A subscription that is read with `for await`. Leaving the loop ends it, and so does the end of a `using` block. */
export interface TopicMessages<Value> extends AsyncIterableIterator<Value, undefined>, Disposable {}

/** A topic of values. `Given` is what is published: the same, unless a schema fills in defaults or converts. */
export interface TypedTopic<Value, Given = Value> {
  /** The same on every node. */
  readonly name: string
  /**
   * To all subscribers, those on this node included. Returns how many messages were sent: one for each node with subscribers outside of groups, and
   * one for each group. What one node publishes arrives in order, as with `send`; of what does not arrive a `deadLetter` event tells. Throws
   * `ERR_SKEIN_INVALID_OPTION`, `ERR_SKEIN_FRAME_TOO_LARGE`, `ERR_SKEIN_CLOSED`; then nothing was sent.
   */
  publish(value: Given, options?: PublishOptions): number
  /**
   * Returns what ends it. Publishers on other nodes learn of either a moment later. What is invalid does not reach `handler`, and is told by
   * `handlerFailed`. Throws `ERR_SKEIN_INVALID_OPTION` where this node has subscribed to too much (1024 topics, 15 KiB of their names, 64 groups in
   * one), `ERR_SKEIN_CLOSED`.
   */
  subscribe(handler: TopicHandler<Value>, options?: SubscribeOptions): Registration
  /**
   * Subscribes now, for a `for await` loop; what it yields is the reader's to keep. It ends when the node closes or `signal` fires. A reader that falls
   * behind gets what was kept, then `ERR_SKEIN_EVENTS_OVERFLOW`. Throws as `subscribe`.
   */
  messages(options?: TopicMessagesOptions): TopicMessages<Value>
  /** `for await (const value of topic)`: as `messages()`. */
  [Symbol.asyncIterator](): TopicMessages<Value>
  /** The members with subscribers, as known here; ordered by address. */
  members(): readonly Member[]
}

/** A topic of bytes; a text is published as UTF-8. */
export interface Topic extends TypedTopic<Uint8Array, Payload> {
  /**
   * The bytes are lent until `handler` returns or first awaits. Returns what ends it. Publishers on other nodes learn of either a moment later. Throws
   * `ERR_SKEIN_INVALID_OPTION` where this node has subscribed to too much (1024 topics, 15 KiB of their names, 64 groups in one), `ERR_SKEIN_CLOSED`.
   */
  subscribe(handler: TopicHandler, options?: SubscribeOptions): Registration
}

/** Whoever hands topics out. */
export interface TopicSource {
  /** A topic of the input of a `message()` type: what is published reaches its subscribers on all nodes. Throws `ERR_SKEIN_INVALID_OPTION`. */
  topic<Value, Given>(type: MessageType<Value, unknown, Given, never>): TypedTopic<Value, Given>
  /** A topic of values, by a codec or a Standard Schema; they are checked where they arrive. Throws `ERR_SKEIN_INVALID_OPTION`. */
  topic<Value, Given = Value>(name: string, shape: Shape<Value, Given>): TypedTopic<Value, Given>
  /** A topic of bytes and texts: what is published reaches its subscribers on all nodes. Throws `ERR_SKEIN_INVALID_OPTION`. */
  topic(name: string): Topic
}

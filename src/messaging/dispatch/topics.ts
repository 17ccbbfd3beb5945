/** Topics by name: what handles them here. Peers' numbers lead straight to these objects. */

import { SkeinError } from '../../errors.js'
import { InvalidOptionError } from '../../options/invalid-option.js'
import { DATA_LIMITS } from '../../transport/limits.js'
import type { BorrowedBytes, Handler, StreamHandler } from '../messaging.js'
import { EarlyArrivals } from './early-arrivals.js'
import { Interceptors } from './interceptors.js'

/** Topics of what stands on a member begin with this. What becomes of their messages is told by it, or they are sent again. */
export const RESERVED_TOPICS = 'skein:'
/** What is published travels on this one. Nobody sends it again, so its losses are told like those of any message. */
export const PUBLISHED_TOPIC = 'skein:topic'
/** Members look for ways around a cut link on this one, and carry lanes. */
export const RELAY_TOPIC = 'skein:relay'
/** Members ask many by way of each other on this one: users' code answers. */
export const ASK_TOPIC = 'skein:ask'
/** What units are asked on: users' code answers. */
export const UNIT_TOPIC = 'skein:unit'

/** It carries what users send, or is theirs. */
export function isOfUsers(topic: string): boolean {
  return !topic.startsWith(RESERVED_TOPICS) || topic === PUBLISHED_TOPIC || topic === UNIT_TOPIC
}

/** Its handlers are as they are to be called: within interceptors, where there are any. */
export interface Topic {
  readonly name: string
  handler: Handler | undefined
  streamHandler: StreamHandler | undefined
}

export class TopicTable {
  readonly interceptors = new Interceptors(() => this.wrapAll())
  private readonly handled = new Map<string, Topic>()
  /** As they were given. */
  private readonly handlers = new Map<string, Handler>()
  private readonly streamHandlers = new Map<string, StreamHandler>()
  /** What hands messages to the subscribers of a topic. */
  private readonly subscribed = new Map<string, Handler>()
  /** Of a program that has not had its turn yet. */
  private early: EarlyArrivals | undefined

  /** `awaitsProgram`: more handlers may come until `settle`, and what is for them waits. */
  constructor(
    handlers: Readonly<Record<string, Handler>> = {},
    awaitsProgram = false,
    private readonly lendsBytes = true,
  ) {
    if (awaitsProgram)
      this.early = new EarlyArrivals(
        (topic) => this.current(topic),
        ({ name }) => this.subscribersOf(name),
      )
    for (const [topic, handler] of Object.entries(handlers)) this.handle(topic, handler)
  }

  /** What a peer's name stands for. Names that nothing handles are not kept here: a peer may send many. */
  named(name: string): Topic {
    return this.handled.get(name) ?? { name, handler: undefined, streamHandler: undefined }
  }

  /** The topic as it is handled now; the peer may have named it before there was a handler. */
  current(topic: Topic): Topic {
    if (topic.handler !== undefined || topic.streamHandler !== undefined) return topic
    return this.handled.get(topic.name) ?? topic
  }

  /** What a message of so many bytes goes to; undefined where nothing handles it. */
  handlerOf(topic: Topic, bytes: number): Handler | undefined {
    return this.current(topic).handler ?? this.early?.handlerOf(topic, bytes)
  }

  /** The same for a message that nobody waits for: subscribers take it where nothing else does. */
  messageHandlerOf(topic: Topic, bytes: number): Handler | undefined {
    return (
      this.current(topic).handler ?? this.subscribersOf(topic.name) ?? this.early?.handlerOf(topic, bytes)
    )
  }

  /** For whoever keeps it for many messages: its `handler` is that of the moment. */
  ofMessages(name: string): Pick<Topic, 'handler'> {
    const topic = this.named(name)
    if (topic.handler !== undefined || !this.subscribed.has(name)) return topic
    const handlerNow = () => this.current(topic).handler ?? this.subscribersOf(name)
    return {
      get handler() {
        return handlerNow()
      },
    }
  }

  /** The same for streams; a promise while a handler may yet come. */
  streamHandlerOf(topic: Topic): StreamHandler | Promise<StreamHandler | undefined> | undefined {
    return this.current(topic).streamHandler ?? this.early?.streamHandlerOf(topic)
  }

  /** The program has had its turn: what nothing handles now is refused. */
  settle(): void {
    this.early?.end()
    this.early = undefined
  }

  handle(name: string, handler: Handler): () => void {
    const topic = this.claim(name, 'handler', handler)
    this.handlers.set(name, handler)
    this.wrap(topic)
    return () => this.release(topic, this.handlers, handler)
  }

  handleStream(name: string, handler: StreamHandler): () => void {
    const topic = this.claim(name, 'streamHandler', handler)
    this.streamHandlers.set(name, handler)
    this.wrap(topic)
    return () => this.release(topic, this.streamHandlers, handler)
  }

  /** Undefined: the topic has no subscribers any more. */
  setSubscribers(name: string, handler: Handler | undefined): void {
    if (handler === undefined) this.subscribed.delete(name)
    else if (!name.startsWith(RESERVED_TOPICS)) this.subscribed.set(name, handler)
  }

  private subscribersOf(name: string): Handler | undefined {
    const handler = this.subscribed.get(name)
    return handler && this.wrapped(name, handler)
  }

  private wrapAll(): void {
    for (const topic of this.handled.values()) this.wrap(topic)
  }

  private wrap(topic: Topic): void {
    const { name } = topic
    const handler = this.handlers.get(name)
    const streamHandler = this.streamHandlers.get(name)
    const isIntercepted = this.interceptors.isOn && isOfUsers(name)
    topic.handler = handler && this.wrapped(name, handler)
    topic.streamHandler =
      isIntercepted && streamHandler ? this.interceptors.aroundStream(streamHandler) : streamHandler
  }

  private wrapped(name: string, handler: Handler): Handler {
    if (!isOfUsers(name)) return handler
    // Units get a copy in any case.
    const own = this.lendsBytes || name === UNIT_TOPIC ? handler : withOwnBytes(handler)
    return this.interceptors.isOn ? this.interceptors.around(own) : own
  }

  private claim(name: string, field: 'handler' | 'streamHandler', handler: unknown): Topic {
    checkTopic(name)
    if (typeof handler !== 'function') throw new InvalidOptionError('handler', handler, 'a function')
    const topic = this.named(name)
    if (topic[field] !== undefined) {
      const what = field === 'handler' ? 'a handler' : 'a stream handler'
      throw new SkeinError(
        'ERR_SKEIN_INVALID_OPTION',
        `topic ${JSON.stringify(name)} has ${what} already; it stays. Take it away first, with what handle() returned`,
      )
    }
    this.handled.set(name, topic)
    return topic
  }

  private release(topic: Topic, given: Map<string, unknown>, handler: unknown): void {
    if (given.get(topic.name) !== handler || this.handled.get(topic.name) !== topic) return
    given.delete(topic.name)
    this.wrap(topic)
    if (topic.handler === undefined && topic.streamHandler === undefined) this.handled.delete(topic.name)
  }
}

/** What came by the large lane was put together in memory of its own. */
function withOwnBytes(handler: Handler): Handler {
  return (bytes, context) =>
    handler(context.lane === 'large' ? bytes : (new Uint8Array(bytes) as BorrowedBytes), context)
}

/** Throws `ERR_SKEIN_INVALID_OPTION` for what is not a topic's name. */
export function checkTopic(name: string): void {
  if (typeof name === 'string' && name !== '' && Buffer.byteLength(name) <= DATA_LIMITS.topicBytesMax) return
  throw new SkeinError(
    'ERR_SKEIN_INVALID_OPTION',
    `topic is ${JSON.stringify(name)}, expected 1 to ${DATA_LIMITS.topicBytesMax} bytes of UTF-8; nothing was sent`,
  )
}

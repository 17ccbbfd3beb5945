/** Creates the topic iterators of a node, and ends them when the node closes. */

import { SkeinError } from '../../base/errors.js'
import { forgetAbort, whenAborted } from '../../base/options/signals.js'
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import type { Coding } from '../../messaging/codecs/shape.js'
import { LoopPace } from '../../messaging/dispatch/loop-pace.js'
import { RequestDeclined } from '../../messaging/failures.js'
import { turnsOf } from '../../messaging/flow/backlog.js'
import { FLOW_LIMITS } from '../../messaging/flow/limits.js'
import { type Retry, WorkUnfinished } from '../../messaging/flow/session-retry.js'
import { copyBytes } from '../../messaging/messaging.js'
import { OrderedDecoder } from './ordered-decoder.js'
import type { Subscriber, TopicContext, TopicHandler } from './subscribers.js'
import { lostMessage, type TopicInbox } from './topic-inbox.js'
import { NO_GROUP } from './topic-plan.js'
import { type Outcome, TopicReader, type Unread } from './topic-reader.js'

export interface ReaderSettings {
  readonly group: string
  readonly retry?: Retry | undefined
  readonly signal: AbortSignal | undefined
  readonly bufferMax: number
  readonly bufferBytesMax: number
}

/** Marks a reader as an async subscriber, so that dispatch measures the time that its loop takes. */
const CONTINUES_LATER = Promise.resolve()

export class TopicReaders {
  readonly #runtime: ServiceRuntime
  readonly #inbox: TopicInbox
  readonly #open = new Set<TopicReader<unknown>>()
  #isClosed = false

  constructor(runtime: ServiceRuntime, inbox: TopicInbox) {
    this.#runtime = runtime
    this.#inbox = inbox
    const endAll = () => {
      this.#isClosed = true
      for (const reader of this.#open) reader.end()
    }
    // Use the event: the promise `closed` waits for units, which may be iterating over a topic.
    runtime.cluster.on('closed', endAll)
    // The event may have been emitted before this object was created.
    void runtime.cluster.closed.then(endAll)
  }

  /** Without `coding`, the reader yields bytes. Throws like `subscribe`. */
  open(topic: string, coding: Coding<unknown> | undefined, settings: ReaderSettings): TopicReader<unknown> {
    if (this.#isClosed)
      throw new SkeinError(
        'ERR_SKEIN_CLOSED',
        `topic ${JSON.stringify(topic)} cannot be read: this node is closed`,
      )
    const { group, retry, signal, bufferMax, bufferBytesMax } = settings
    let unsubscribe: (() => void) | undefined
    let stopPacing: (() => void) | undefined
    const dispose = () => reader[Symbol.dispose]()
    const turns = turnsOf(this.#runtime.clock)
    const reader: TopicReader<unknown> = new TopicReader({
      topic,
      bufferMax,
      bufferBytesMax,
      pace: turns && new LoopPace(turns),
      paced: () => {
        const { messages, bytes } = FLOW_LIMITS.windowMax
        const { load, release } = this.#runtime.flow.track(topic, group, 1, {
          messages: Math.min(messages, Math.ceil(bufferMax / 2)),
          bytes: Math.min(bytes, Math.ceil(bufferBytesMax / 2)),
        })
        load.loopBuffer = { messages: bufferMax, bytes: bufferBytesMax }
        stopPacing = release
        subscriber.load = load
        this.#inbox.announce(topic)
        return load
      },
      started: () => this.#runtime.shutdown.work.start(topic).finish,
      ended: () => {
        this.#open.delete(reader)
        unsubscribe?.()
        stopPacing?.()
      },
      finished: () => forgetAbort(signal, dispose),
      lost: (messages) => this.#reportUnread(topic, messages, group !== NO_GROUP),
    })
    const handler = feeder(reader, coding && new OrderedDecoder(topic, coding))
    const subscriber: Subscriber = { handler, group, retry, load: undefined }
    if (signal?.aborted === true) dispose()
    else {
      unsubscribe = this.#inbox.add(topic, subscriber)
      whenAborted(signal, dispose)
      this.#open.add(reader)
    }
    return reader
  }

  /** Reports unread messages of a group or session, which needed processing. Others are just discarded. */
  #reportUnread(topic: string, messages: readonly Unread<unknown>[], isOfGroup: boolean): void {
    const bySender = new Map<string, Unread<unknown>[]>()
    for (const message of messages) {
      if (message.release !== undefined) message.release('unread')
      else if (isOfGroup && bySender.get(message.from.uid)?.push(message) === undefined)
        bySender.set(message.from.uid, [message])
    }
    for (const lost of bySender.values()) {
      const bytes = lost.reduce((sum, message) => sum + message.bytes, 0)
      this.#runtime.publish({ ...lostMessage('noHandler', lost[0]!.from, topic, bytes), count: lost.length })
    }
  }
}

function feeder(reader: TopicReader<unknown>, decoder: OrderedDecoder | undefined): TopicHandler {
  const enqueue = (value: unknown, bytes: number, context: TopicContext) => {
    const { from, session } = context
    const isDirect = 'lane' in context
    if (session === undefined) {
      reader.push({ value, bytes, from, isDirect, release: undefined, finish: undefined, sender: undefined })
      return CONTINUES_LATER
    }
    return new Promise<void>((resolve, reject) => {
      const release = (outcome: Outcome) => {
        if (outcome === 'finished') resolve()
        else reject(outcome === 'unread' ? new RequestDeclined() : new WorkUnfinished('the loop has ended'))
      }
      reader.push({ value, bytes, from, isDirect, release, finish: undefined, sender: undefined })
    })
  }
  return (borrowed, context) => {
    // Copy before decoding, because some codecs return views of their input.
    const bytes = copyBytes(borrowed)
    if (decoder === undefined) return enqueue(bytes, bytes.length, context)
    return decoder.read(bytes, (value) => enqueue(value, bytes.length, context))
  }
}

/** Creates the topic iterators of a node, and ends them when the node closes. */
import { SkeinError } from '../../base/errors.js'
import { forgetAbort, whenAborted } from '../../base/options/signals.js'
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import type { Coding } from '../../messaging/codecs/shape.js'
import { LoopPace } from '../../messaging/dispatch/loop-pace.js'
import { RequestDeclined } from '../../messaging/failures.js'
import { turnsOf } from '../../messaging/flow/backlog.js'
import { FLOW_LIMITS } from '../../messaging/flow/limits.js'
import type { QueueLoad, SenderLoad } from '../../messaging/flow/queue-load.js'
import { type Retry, WorkUnfinished } from '../../messaging/flow/session-retry.js'
import { MESSAGING_LIMITS } from '../../messaging/limits.js'
import { copyBytes, type Sender } from '../../messaging/messaging.js'
import { OrderedDecoder } from './ordered-decoder.js'
import type { Subscriber, TopicContext, TopicHandler } from './subscribers.js'
import type { TopicMessages } from './topic.js'
import { lostMessage, type TopicInbox } from './topic-inbox.js'
import { NO_GROUP } from './topic-plan.js'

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

/** `interrupted`: the loop ended during the message. An iterator cannot tell a `break` from an exception. */
type Outcome = 'finished' | 'interrupted' | 'unread'

interface Unread<Value> {
  readonly value: Value
  readonly bytes: number
  readonly from: Sender
  /** It was sent to this node, not published. */
  readonly isDirect: boolean
  /** Acknowledges or rejects a session message. The session waits for this call. */
  readonly release: ((outcome: Outcome) => void) | undefined
  /** Stops counting this message as running work. Set only if a `for await` loop reads it. */
  finish: (() => void) | undefined
  sender: SenderLoad | undefined
}

interface ReaderOwner<Value> {
  readonly topic: string
  readonly bufferMax: number
  readonly bufferBytesMax: number
  /** Makes a busy reading loop yield to the event loop. Undefined in virtual time. */
  readonly pace: LoopPace | undefined
  /** Starts back-pressure. Called once, when a loop begins. */
  paced(): QueueLoad
  /** Counts a message as running work, until the returned function is called. */
  started(): () => void
  /** Called once, when the reader accepts no more messages. */
  ended(): void
  /** Called once, when iteration has finished. */
  finished(): void
  /** Reports messages that will never be yielded. */
  lost(messages: readonly Unread<Value>[]): void
}

type Result<Value> = IteratorResult<Value, undefined>

const DONE = Object.freeze({ done: true, value: undefined })

/**
 * An async iterator over a subscription. On overflow it yields the buffered messages, and then throws. Under
 * `for await`, each message counts as running work until the loop is done with it, so that back-pressure,
 * sessions and a graceful shutdown wait for it.
 */
class TopicReader<Value> implements TopicMessages<Value> {
  readonly #owner: ReaderOwner<Value>
  /** A queue of two stacks, because `shift` is slow on long arrays. */
  #incoming: Unread<Value>[] = []
  #outgoing: Unread<Value>[] = []
  #bytes = 0
  /** Calls of `next` that wait for a message. */
  readonly #waiters: ((result: Result<Value>) => void)[] = []
  #isEnded = false
  #isFinished = false
  /** Thrown after the buffered messages have been read. */
  #failure: SkeinError | undefined
  /** Set by `for await`, which calls `next` or `return` after each message. Other callers may not. */
  #isLoop = false
  #load: QueueLoad | undefined
  /** The message that the loop has now. */
  #current: Unread<Value> | undefined

  constructor(owner: ReaderOwner<Value>) {
    this.#owner = owner
  }

  push(message: Unread<Value>): void {
    if (this.#isEnded) return this.#owner.lost([message])
    const waiter = this.#waiters.shift()
    if (waiter !== undefined) return waiter(this.#yield(this.#countAsWork(message)))
    const { topic, bufferMax, bufferBytesMax } = this.#owner
    const count = this.#incoming.length + this.#outgoing.length
    if (
      count === 0 ||
      (count < bufferMax && this.#bytes + message.bytes <= bufferBytesMax) ||
      this.#isWithinShare(message, count)
    ) {
      this.#incoming.push(this.#countAsWork(message))
      this.#bytes += message.bytes
      return
    }
    this.#failure = new SkeinError(
      'ERR_SKEIN_EVENTS_OVERFLOW',
      `a reader of topic ${JSON.stringify(topic)} had ${count} unread messages of ${this.#bytes} bytes (bufferMax ${bufferMax}, bufferBytesMax ` +
        `${bufferBytesMax}) and was unsubscribed, so it has missed all later ones. Read faster or raise these limits, and call messages() again`,
      { retryable: true },
    )
    this.end()
    this.#owner.lost([message])
  }

  /**
   * A loop must not overflow because of senders that respect back-pressure. Its limits therefore apply to each
   * publisher, and not to direct messages, whose sender learns of the loop only when they pile up.
   */
  #isWithinShare({ from, isDirect }: Unread<Value>, count: number): boolean {
    if (this.#load === undefined) return false
    const { bufferMax, bufferBytesMax } = this.#owner
    // If back-pressure has let senders fill the buffer, the limits apply to what comes on top.
    const [granted, grantedBytes] = this.#load.isExtended ? [bufferMax, bufferBytesMax] : [0, 0]
    const memory = this.#bytes - grantedBytes + (count - granted) * MESSAGING_LIMITS.waitingFrameBytes
    if (memory > FLOW_LIMITS.queueBytesCeiling) return false
    const { messages = 0, bytes = 0 } = this.#load.of(from.uid) ?? {}
    const fits = messages - granted < bufferMax && bytes - grantedBytes < bufferBytesMax
    return isDirect || messages < FLOW_LIMITS.windowMin || fits
  }

  /** Stops accepting messages. Buffered ones can still be read. */
  end(): void {
    if (this.#isEnded) return
    this.#isEnded = true
    this.#owner.ended()
    // If calls are waiting, the buffer is empty, so iteration can finish.
    if (this.#waiters.length > 0) this[Symbol.dispose]()
  }

  /** Calls may overlap, and settle in order. An overflow rejects only one of them. */
  next(): Promise<Result<Value>> {
    this.#finishCurrentWork()
    const pause = this.#incoming.length + this.#outgoing.length === 0 ? undefined : this.#owner.pace?.pause()
    return pause === undefined ? this.#read() : pause.then(() => this.#read())
  }

  #read(): Promise<Result<Value>> {
    if (this.#outgoing.length === 0)
      [this.#outgoing, this.#incoming] = [this.#incoming.reverse(), this.#outgoing]
    const message = this.#outgoing.pop()
    if (message !== undefined) {
      this.#bytes -= message.bytes
      return Promise.resolve(this.#yield(message))
    }
    if (!this.#isEnded) return new Promise((resolve) => this.#waiters.push(resolve))
    const failure = this.#failure
    this[Symbol.dispose]()
    return failure === undefined ? Promise.resolve(DONE) : Promise.reject(failure)
  }

  /** `for await` calls it on `break`, and if its body throws. */
  return(): Promise<Result<Value>> {
    this.#finishCurrentWork('interrupted')
    this[Symbol.dispose]()
    return Promise.resolve(DONE)
  }

  [Symbol.dispose](): void {
    if (this.#isFinished) return
    this.#isFinished = true
    this.#failure = undefined
    this.end()
    for (const waiter of this.#waiters.splice(0)) waiter(DONE)
    this.#owner.finished()
    const unread = [...this.#outgoing.splice(0).reverse(), ...this.#incoming.splice(0)]
    for (const message of unread) this.#stopCounting(message)
    this.#owner.lost(unread)
  }

  [Symbol.asyncIterator](): this {
    if (this.#isLoop) return this
    this.#isLoop = true
    if (!this.#isEnded) this.#load = this.#owner.paced()
    for (const message of [...this.#outgoing, ...this.#incoming]) this.#countAsWork(message)
    return this
  }

  #countAsWork(message: Unread<Value>): Unread<Value> {
    if (!this.#isLoop) return message
    message.finish = this.#owner.started()
    if (message.release === undefined)
      message.sender = this.#load?.add(message.from.uid, message.bytes, message.isDirect)
    return message
  }

  #stopCounting({ finish, sender, bytes }: Unread<Value>): void {
    finish?.()
    if (sender !== undefined) this.#load!.remove(sender, bytes)
  }

  #yield(message: Unread<Value>): Result<Value> {
    this.#finishCurrentWork()
    this.#current = message
    // A caller that has already asked for the next message will not signal the end of this one.
    if (!this.#isLoop || this.#waiters.length > 0) this.#finishCurrentWork()
    return { done: false, value: message.value }
  }

  #finishCurrentWork(outcome: Outcome = 'finished'): void {
    const message = this.#current
    if (message === undefined) return
    this.#current = undefined
    this.#stopCounting(message)
    message.release?.(outcome)
  }
}

/**
 * Counts each event and delivers it to the log, the diagnostics channel, iterators and listeners, in that
 * order.
 *
 * A listener that throws does not interrupt the delivery. Its error is logged and rethrown from a separate
 * task, as an uncaught exception, which by default ends the process.
 */
import diagnostics from 'node:diagnostics_channel'
import type { Uid } from '../../base/address.js'
import { SkeinError } from '../../base/errors.js'
import { DefaultLogger } from '../../base/options/default-logger.js'
import { forgetAbort, whenAborted } from '../../base/options/signals.js'
import type { Logger } from '../../base/options/types.js'
import { inCleanContext } from '../../base/platform/async-context.js'
import { type ShellClock, systemClock } from '../../base/time/clock.js'
import { throwLater } from '../../base/time/unfaked.js'
import type { ClusterState } from '../../membership/model/model.js'
import { Listeners } from '../../messaging/events/listeners.js'
import { type EventText, eventText } from '../text/events.js'
import type { DiagnosticsMessage, EventOf, ShellEvent, ShellEventType, StreamItem } from './events.js'
import { mayHaveCaller } from './handler-failure.js'
import { RepeatSummary } from './repeats.js'
import { EVENT_TYPES } from './types.js'

/** Name of the diagnostics channel; it carries a `DiagnosticsMessage` for each event. */
export const EVENT_CHANNEL = 'skein:event'

const channel = diagnostics.channel(EVENT_CHANNEL)

export type Listener<T extends ShellEventType> = (event: EventOf<T>) => void

const INTERNAL = new WeakSet<object>()

/** Marks a listener as skein's own. It does not show that the application has seen the event. */
export function internal<T extends ShellEventType>(listener: Listener<T>): Listener<T> {
  INTERNAL.add(listener)
  return listener
}

export interface HubOwner {
  readonly cluster: string
  readonly nodeId: string
  /** The uid of the current incarnation. */
  readonly uid: Uid
  readonly logger: Logger
}

export class EventHub {
  #owner: HubOwner
  readonly listeners: Listeners<ShellEvent>
  readonly #streams = new Set<EventStream>()
  /**
   * Iterators opened during a batch. They start after it, so that no event repeats what their snapshot shows.
   */
  #waiting: EventStream[] = []
  readonly #onChange = new Set<() => void>()
  #isInBatch = false
  #hasEnded = false
  readonly #counts = new EventCounts()
  #listenerErrors = 0
  #streamOverflows = 0
  readonly #repeats: RepeatSummary

  constructor(owner: HubOwner, clock: ShellClock = systemClock) {
    this.listeners = new Listeners(EVENT_TYPES, clock, (error, event) => this.#onListenerError(error, event))
    this.#repeats = new RepeatSummary(clock, (line, repeats) => this.log(line, { repeats }))
    this.#owner = owner
  }

  /** Publishes a batch of events. `state` returns the state after the whole batch. */
  batch(publishAll: () => void, state: () => ClusterState): void {
    this.#isInBatch = true
    try {
      publishAll()
    } finally {
      this.#isInBatch = false
      const waiting = this.#waiting
      this.#waiting = []
      for (const stream of waiting) this.#activate(stream, state())
      this.changed()
    }
  }

  /** Delivers an event to all consumers. Errors of listeners and the logger are rethrown in a later task. */
  publish(event: ShellEvent): void {
    // Events concern the whole node, so consumers do not inherit the async context of the call that caused one.
    inCleanContext(() => this.#deliver(event))
  }

  #deliver(event: ShellEvent): void {
    this.#counts.note(event)
    this.#logEvent(event)
    if (channel.hasSubscribers) {
      const { cluster, nodeId, uid } = this.#owner
      channel.publish({ cluster, nodeId, uid, event } satisfies DiagnosticsMessage)
    }
    if (this.#streams.size > 0)
      for (const stream of [...this.#streams]) if (stream.push(event)) this.#streamOverflows += 1
    this.listeners.emit(event)
    this.changed()
  }

  /**
   * Calls `callback`, which must not throw, after each event or batch. Returns a function that unsubscribes.
   */
  onChange(callback: () => void): () => void {
    this.#onChange.add(callback)
    return () => void this.#onChange.delete(callback)
  }

  changed(): void {
    if (this.#onChange.size > 0 && !this.#isInBatch)
      for (const callback of [...this.#onChange]) inCleanContext(callback)
  }

  /** Switches to a new incarnation, and sends its initial state to all open iterators. */
  switchIncarnation(uid: Uid, state: ClusterState): void {
    this.#owner = { ...this.#owner, uid }
    for (const stream of [...this.#streams])
      if (stream.push({ type: 'snapshot', state })) this.#streamOverflows += 1
  }

  /** Opens an iterator. `state` is called once, for the initial snapshot. */
  open(bufferMax: number, state: () => ClusterState, signal?: AbortSignal): EventStream {
    const onAbort = () => void stream.return()
    const stream = new EventStream(bufferMax, (ended) => {
      this.#streams.delete(ended)
      forgetAbort(signal, onAbort)
    })
    if (signal?.aborted === true) onAbort()
    else whenAborted(signal, onAbort)
    if (this.#isInBatch) this.#waiting.push(stream)
    else this.#activate(stream, state())
    return stream
  }

  /** Ends all iterators. An iterator that is opened later yields only its snapshot. */
  end(): void {
    this.#hasEnded = true
    for (const stream of [...this.#streams]) stream.end()
  }

  on<T extends ShellEventType>(type: T, listener: Listener<T>): void {
    this.listeners.on(type, listener)
  }

  once<T extends ShellEventType>(type: T, listener: Listener<T>): void {
    this.listeners.once(type, listener)
  }

  off<T extends ShellEventType>(type: T, listener: Listener<T>): void {
    this.listeners.off(type, listener)
  }

  /** Whether the application listens for this event. */
  isHeard(type: ShellEventType): boolean {
    return this.listeners.has(type, (listener) => !INTERNAL.has(listener))
  }

  /** Returns the event counts, and the numbers of listener errors and iterator overflows. */
  counters(): Record<string, number> {
    return {
      eventListenerErrors: this.#listenerErrors,
      eventStreamOverflows: this.#streamOverflows,
      ...this.#counts.counters(),
    }
  }

  #activate(stream: EventStream, state: ClusterState): void {
    if (stream.ended) return
    this.#streams.add(stream)
    stream.push({ type: 'snapshot', state })
    if (this.#hasEnded) stream.end()
  }

  #logEvent(event: ShellEvent): void {
    if (this.#owner.logger instanceof DefaultLogger) return
    const { level, text } = eventText(event)
    // The log is the only record of an error that no caller gets.
    const isRepeat = (event.type !== 'handlerFailed' || mayHaveCaller(event)) && this.#repeats.absorbs(event)
    this.log({ level: isRepeat ? 'debug' : level, text }, { event })
  }

  /** Writes a log line with the node's identity. Errors of the logger are rethrown in a later task. */
  log({ level, text }: EventText, facts: object = {}): void {
    const { logger, cluster, nodeId, uid } = this.#owner
    try {
      logger[level]({ cluster, nodeId, uid, ...facts }, text)
    } catch (error) {
      this.#rethrowLater(error)
    }
  }

  #onListenerError(error: unknown, { type }: ShellEvent): void {
    this.#rethrowLater(error)
    this.log({ level: 'error', text: `a listener of ${type} threw; the node is unaffected` }, { err: error })
  }

  /** Rethrows from a new task, so that the error does not unwind the state machine's call stack. */
  #rethrowLater(error: unknown): void {
    this.#listenerErrors += 1
    throwLater(error)
  }
}

/** Counts events by type. Dead letters, quarantines and downing decisions are also counted by reason. */
class EventCounts {
  readonly #types = new Map<ShellEventType, number>()
  readonly #reasons = new Map<string, number>()

  note(event: ShellEvent): void {
    // Hot path: forming a cluster of 1,000 members emits a million events, so no key is built here.
    this.#types.set(event.type, (this.#types.get(event.type) ?? 0) + 1)
    if (event.type === 'deadLetter') this.#add(`deadLetters.${event.reason}`, event.count)
    else if (event.type === 'quarantined') this.#add(`quarantined.${event.node.reason}`, 1)
    else if (event.type === 'downingDecision') this.#add(`downingDecisions.${event.decision}`, 1)
  }

  /** Returns the monotonic counters by name, omitting those that are zero. */
  counters(): Record<string, number> {
    const types = [...this.#types].map(([type, count]) => [`events.${type}`, count] as const)
    return Object.fromEntries([...types, ...this.#reasons])
  }

  #add(name: string, count: number): void {
    this.#reasons.set(name, (this.#reasons.get(name) ?? 0) + count)
  }
}

interface Waiter {
  resolve(result: IteratorResult<StreamItem, undefined>): void
  reject(error: SkeinError): void
}

/**
 * An event iterator with a bounded buffer. On overflow it delivers the buffered events and then throws, so a
 * slow reader never misses events silently.
 */
export class EventStream implements AsyncIterableIterator<StreamItem, undefined> {
  readonly #bufferMax: number
  readonly #onEnd: (stream: EventStream) => void
  /** Unread items, at most `bufferMax`. Empty while a call to `next` is pending. */
  #items: StreamItem[] = []
  /** Pending calls to `next`. */
  #waiters: Waiter[] = []
  #ended = false
  /** Thrown to the reader once the buffer is empty. */
  #failure: SkeinError | undefined

  /** `onEnd` is called once, when the stream stops accepting items. */
  constructor(bufferMax: number, onEnd: (stream: EventStream) => void) {
    this.#bufferMax = bufferMax
    this.#onEnd = onEnd
  }

  /** True once the stream accepts no more items. Some may still be unread. */
  get ended(): boolean {
    return this.#ended
  }

  /** Adds an item. Returns true if the buffer overflowed, which ends the stream. */
  push(item: StreamItem): boolean {
    if (this.#ended) return false
    const waiter = this.#waiters.shift()
    if (waiter !== undefined) {
      waiter.resolve({ done: false, value: item })
      return false
    }
    if (this.#items.length < this.#bufferMax) {
      this.#items.push(item)
      return false
    }
    this.#failure = new SkeinError(
      'ERR_SKEIN_EVENTS_OVERFLOW',
      `an event iterator held ${this.#bufferMax} unread events and was ended at the next (${item.type}). The cluster ` +
        'is unaffected: read faster, or call events() again, which starts from a fresh snapshot',
      { retryable: true },
    )
    this.end()
    return true
  }

  /** Stops accepting items. Buffered items can still be read. */
  end(): void {
    if (this.#ended) return
    this.#ended = true
    // Waiters exist only while the buffer is empty, so none of them misses an item.
    for (const waiter of this.#waiters) this.#settle(waiter)
    this.#waiters = []
    this.#onEnd(this)
  }

  /** Concurrent calls are answered in order. */
  next(): Promise<IteratorResult<StreamItem, undefined>> {
    return new Promise((resolve, reject) => {
      const item = this.#items.shift()
      if (item !== undefined) resolve({ done: false, value: item })
      else if (this.#ended) this.#settle({ resolve, reject })
      else this.#waiters.push({ resolve, reject })
    })
  }

  /** Unsubscribes and discards the buffer. `for await` calls this on `break`. */
  return(): Promise<IteratorResult<StreamItem, undefined>> {
    this.#items = []
    this.#failure = undefined
    this.end()
    return Promise.resolve({ done: true, value: undefined })
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  [Symbol.dispose](): void {
    void this.return()
  }

  /** Rejects the first waiter after a failure. All other waiters see a normal end. */
  #settle(waiter: Waiter): void {
    const failure = this.#failure
    this.#failure = undefined
    if (failure === undefined) waiter.resolve({ done: true, value: undefined })
    else waiter.reject(failure)
  }
}

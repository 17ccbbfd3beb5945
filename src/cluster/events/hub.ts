/**
 * Where events go: the log, the diagnostics channel, iterators, listeners, in this order, and counted by type.
 *
 * A listener that throws does not disturb the node or the other listeners: the error is logged and thrown again
 * from a task of its own, where it meets the process's usual handling of uncaught exceptions.
 */
import diagnostics from 'node:diagnostics_channel'
import { EventEmitter } from 'node:events'
import type { Uid } from '../../core/model/address.js'
import type { ClusterState } from '../../core/model/model.js'
import { silent } from '../../options/network.js'
import { forgetAbort, whenAborted } from '../../options/signals.js'
import type { Logger } from '../../options/types.js'
import { eventText } from '../text/events.js'
import { EventTally } from './counts.js'
import type { DiagnosticsMessage, EventOf, ShellEvent, ShellEventType } from './events.js'
import { EventStream } from './stream.js'

/** Name of the diagnostics channel; it carries a `DiagnosticsMessage` for each event. */
export const EVENT_CHANNEL = 'skein:event'

const channel = diagnostics.channel(EVENT_CHANNEL)

export type Listener<T extends ShellEventType> = (event: EventOf<T>) => void

export interface HubOwner {
  readonly cluster: string
  readonly nodeId: string
  /** Of the present incarnation. */
  readonly uid: Uid
  readonly logger: Logger
}

export class EventHub {
  #owner: HubOwner
  /** Only keeps the lists, however many stand on a node: listeners are called one by one, so that one that throws does not starve the rest. */
  readonly #emitter = new EventEmitter().setMaxListeners(0)
  readonly #streams = new Set<EventStream>()
  /** Opened while a batch is being published: their snapshot is taken when it is complete, so no event repeats it. */
  #waiting: EventStream[] = []
  readonly #onChange = new Set<() => void>()
  #publishing = false
  #over = false
  readonly #tally = new EventTally()
  #listenerErrors = 0
  #streamOverflows = 0

  constructor(owner: HubOwner) {
    this.#owner = owner
  }

  /** Brackets the events of one batch. `state` is the state after all of them. */
  batch(publishAll: () => void, state: () => ClusterState): void {
    this.#publishing = true
    try {
      publishAll()
    } finally {
      this.#publishing = false
      const waiting = this.#waiting
      this.#waiting = []
      for (const stream of waiting) this.#activate(stream, state())
      this.changed()
    }
  }

  /** Tells everybody, in a fixed order. Never throws because of a listener or a logger. */
  publish(event: ShellEvent): void {
    this.#tally.note(event)
    this.#log(event)
    if (channel.hasSubscribers) {
      const { cluster, nodeId, uid } = this.#owner
      channel.publish({ cluster, nodeId, uid, event } satisfies DiagnosticsMessage)
    }
    if (this.#streams.size > 0)
      for (const stream of [...this.#streams]) if (stream.push(event)) this.#streamOverflows += 1
    if (this.#emitter.listenerCount(event.type) > 0)
      for (const listener of this.#emitter.rawListeners(event.type)) this.#call(listener, event)
    this.changed()
  }

  /** `look` is called whenever something may be different, and never within a batch. It must not throw. Returns what ends that. */
  onChange(look: () => void): () => void {
    this.#onChange.add(look)
    return () => void this.#onChange.delete(look)
  }

  changed(): void {
    if (this.#onChange.size > 0 && !this.#publishing) for (const look of [...this.#onChange]) look()
  }

  /** What follows is told by another incarnation, which starts from this state: whoever reads a stream goes on from there, too. */
  goOnAs(uid: Uid, state: ClusterState): void {
    this.#owner = { ...this.#owner, uid }
    for (const stream of [...this.#streams])
      if (stream.push({ type: 'snapshot', state })) this.#streamOverflows += 1
  }

  /** A new iterator. `state` is asked once, when its snapshot is due. */
  open(bufferMax: number, state: () => ClusterState, signal?: AbortSignal): EventStream {
    const onAbort = () => void stream.return()
    const stream = new EventStream(bufferMax, (ended) => {
      this.#streams.delete(ended)
      forgetAbort(signal, onAbort)
    })
    if (signal?.aborted === true) onAbort()
    else whenAborted(signal, onAbort)
    if (this.#publishing) this.#waiting.push(stream)
    else this.#activate(stream, state())
    return stream
  }

  /** Ends every iterator; later ones get their snapshot and end. */
  end(): void {
    this.#over = true
    for (const stream of [...this.#streams]) stream.end()
  }

  on<T extends ShellEventType>(type: T, listener: Listener<T>): void {
    this.#emitter.on(type, listener as (event: ShellEvent) => void)
  }

  once<T extends ShellEventType>(type: T, listener: Listener<T>): void {
    this.#emitter.once(type, listener as (event: ShellEvent) => void)
  }

  off<T extends ShellEventType>(type: T, listener: Listener<T>): void {
    this.#emitter.off(type, listener as (event: ShellEvent) => void)
  }

  /** Those of `EventTally`, and what went wrong with those who listen; monotonic. */
  counters(): Record<string, number> {
    return {
      eventListenerErrors: this.#listenerErrors,
      eventStreamOverflows: this.#streamOverflows,
      ...this.#tally.counters(),
    }
  }

  #activate(stream: EventStream, state: ClusterState): void {
    if (stream.ended) return
    this.#streams.add(stream)
    stream.push({ type: 'snapshot', state })
    if (this.#over) stream.end()
  }

  #log(event: ShellEvent): void {
    const { logger, cluster, nodeId, uid } = this.#owner
    if (logger === silent) return
    const { level, text } = eventText(event)
    const facts = { cluster, nodeId, uid, event }
    try {
      logger[level](event.type === 'handlerFailed' ? { ...facts, err: event.error } : facts, text)
    } catch (error) {
      this.#fail(error)
    }
  }

  #call(listener: unknown, event: ShellEvent): void {
    try {
      ;(listener as (event: ShellEvent) => void).call(this.#emitter, event)
    } catch (error) {
      const { logger, cluster, nodeId, uid } = this.#owner
      this.#fail(error)
      try {
        logger.error(
          { cluster, nodeId, uid, err: error },
          `a listener of ${event.type} threw; the node is unaffected`,
        )
      } catch (loggerError) {
        this.#fail(loggerError)
      }
    }
  }

  /** Out of this call stack, which is the machine's. */
  #fail(error: unknown): void {
    this.#listenerErrors += 1
    setImmediate(() => {
      throw error
    })
  }
}

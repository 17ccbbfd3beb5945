/** All the ways to hear of a node's events: listeners, iterators, promises, and those of Node's `events` module. */
import type { ClusterState } from '../../core/model/model.js'
import { Messenger } from '../../messaging/messenger.js'
import { type ListenOptions, type Registration, registered, signalOf } from '../../messaging/registration.js'
import { abortSignal, callable, integer } from '../../options/checks.js'
import { meantBy } from '../../options/nearest.js'
import { refuseUnknownEvent, refuseUnknownListener } from '../../options/spelling.js'
import type { ShellClock } from '../../time/clock.js'
import { SHELL_LIMITS } from '../limits.js'
import type { EventsOptions } from '../membership.js'
import type { NodeReference } from '../messaging/member-lookup.js'
import { METHOD_SPELLING } from '../options/method-options.js'
import { type WaitOptions, Waits } from '../waits.js'
import type { EventOf, ShellEventType, StreamItem } from './events.js'
import type { EventHub, Listener } from './hub.js'
import { EVENT_TYPES } from './types.js'

const bufferMaxCheck = integer(1, SHELL_LIMITS.eventsBufferCeiling)

export abstract class NodeEvents extends Messenger<NodeReference> {
  readonly #hub: EventHub
  readonly #waits: Waits
  #target: EventTarget | undefined

  constructor(hub: EventHub, clock: ShellClock) {
    super()
    this.#hub = hub
    this.#waits = new Waits(hub, clock, () => this.state)
  }

  abstract get state(): ClusterState

  until(predicate: (state: ClusterState) => unknown, options: WaitOptions = {}): Promise<ClusterState> {
    return this.#waits.until(predicate, options)
  }

  events(options: EventsOptions = {}): AsyncIterableIterator<StreamItem, undefined> & Disposable {
    METHOD_SPELLING.events(options)
    const bufferMax = bufferMaxCheck(options.bufferMax ?? SHELL_LIMITS.eventsBufferMax, 'bufferMax')
    const signal = options.signal === undefined ? undefined : abortSignal(options.signal, 'signal')
    return this.#hub.open(bufferMax, () => this.state, signal)
  }

  on<T extends ShellEventType>(type: T, listener: Listener<T>, options: ListenOptions): Registration
  on<T extends ShellEventType>(type: T, listener: Listener<T>): this
  on<T extends ShellEventType>(type: T, listener: Listener<T>, options?: ListenOptions): this | Registration {
    refuseUnknownListener(type, EVENT_TYPES)
    if (options === undefined) {
      this.#hub.on(type, listener)
      return this
    }
    callable()(listener, 'listener')
    // A function of its own: its end is not that of another registration of the same listener.
    const own: Listener<T> = (event) => listener(event)
    return registered(() => {
      this.#hub.on(type, own)
      return () => this.#hub.off(type, own)
    }, signalOf(options))
  }

  once<T extends ShellEventType>(type: T, options?: WaitOptions): Promise<EventOf<T>>
  once<T extends ShellEventType>(type: T, listener: Listener<T>): this
  once<T extends ShellEventType>(
    type: T,
    second: Listener<T> | WaitOptions = {},
  ): this | Promise<EventOf<T>> {
    if (typeof second !== 'function') return this.#waits.once(type, second)
    refuseUnknownListener(type, EVENT_TYPES)
    this.#hub.once(type, second)
    return this
  }

  off<T extends ShellEventType>(type: T, listener: (event: EventOf<T>) => void): this {
    refuseUnknownListener(type, EVENT_TYPES)
    this.#hub.off(type, listener)
    return this
  }

  /** `events.once` and `events.on` of Node call it by this name. */
  removeListener<T extends ShellEventType>(type: T, listener: Listener<T>): this {
    return this.off(type, listener)
  }

  /** The types of `events.once` and `events.on` ask for an `EventTarget`. Its listeners get a `CustomEvent` whose `detail` is the event. */
  addEventListener(...given: Parameters<EventTarget['addEventListener']>): void {
    // Events of one's own may be dispatched here, so that only a slip is refused.
    if (meantBy(String(given[0]), EVENT_TYPES) !== undefined) refuseUnknownEvent(given[0], EVENT_TYPES)
    this.#target ??= eventTargetOf(this.#hub)
    this.#target.addEventListener(...given)
  }

  removeEventListener(...given: Parameters<EventTarget['removeEventListener']>): void {
    this.#target?.removeEventListener(...given)
  }

  dispatchEvent(event: Event): boolean {
    return this.#target?.dispatchEvent(event) ?? true
  }
}

/** From now on every event is passed on to it. */
function eventTargetOf(hub: EventHub): EventTarget {
  const target = new EventTarget()
  for (const type of EVENT_TYPES)
    hub.on(type, (detail) => target.dispatchEvent(new CustomEvent(type, { detail })))
  return target
}

/** A node's event subscription API: listeners, iterators, promises and support for `node:events`. */

import { refuseOptions } from '../base/options/argument.js'
import { abortSignal, integer } from '../base/options/checks.js'
import { intendedName } from '../base/options/nearest.js'
import { refuseUnknownEvent } from '../base/options/spelling.js'
import type { ShellClock } from '../base/time/clock.js'
import type { ClusterState } from '../membership/model/model.js'
import { Messenger } from '../messaging/messenger.js'
import type { ListenOptions, Registration } from '../messaging/registration.js'
import type { EventOf, ShellEventType, StreamItem } from './events/events.js'
import { type EventHub, internal, type Listener } from './events/hub.js'
import { EVENT_TYPES } from './events/types.js'
import { RUNTIME_LIMITS } from './limits.js'
import type { NodeReference } from './messaging/member-lookup.js'
import type { EventsOptions } from './options/method-options.js'
import { METHOD_CHECKS } from './options/method-options.js'
import { type WaitOptions, Waits } from './waits.js'

const bufferMaxCheck = integer(1, RUNTIME_LIMITS.eventsBufferCeiling)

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
    options = METHOD_CHECKS.events(options)
    const bufferMax = bufferMaxCheck(options.bufferMax ?? RUNTIME_LIMITS.eventsBufferMax, 'bufferMax')
    const signal = abortSignal(options.signal, 'signal')
    return this.#hub.open(bufferMax, () => this.state, signal)
  }

  on<T extends ShellEventType>(type: T, listener: Listener<T>, options: ListenOptions): Registration
  on<T extends ShellEventType>(type: T, listener: Listener<T>): this
  on<T extends ShellEventType>(type: T, listener: Listener<T>, options?: ListenOptions): this | Registration {
    const registration = this.#hub.listeners.on(type, listener, options)
    return options === undefined ? this : registration
  }

  once<T extends ShellEventType>(type: T, options?: WaitOptions): Promise<EventOf<T>>
  once<T extends ShellEventType>(type: T, listener: Listener<T>): this
  once<T extends ShellEventType>(
    type: T,
    second: Listener<T> | WaitOptions = {},
    extra?: unknown,
  ): this | Promise<EventOf<T>> {
    if (typeof second !== 'function') return this.#waits.once(type, second)
    refuseOptions(extra)
    this.#hub.once(type, second)
    return this
  }

  off<T extends ShellEventType>(type: T, listener: (event: EventOf<T>) => void): this {
    this.#hub.off(type, listener)
    return this
  }

  /** Alias of `off`, which `once` and `on` of `node:events` require. */
  removeListener<T extends ShellEventType>(type: T, listener: Listener<T>): this {
    return this.off(type, listener)
  }

  /**
   * Implements `EventTarget`, which the types of `events.once` and `events.on` require. Listeners receive a
   * `CustomEvent` with the event in `detail`.
   */
  addEventListener(...given: Parameters<EventTarget['addEventListener']>): void {
    // Users may dispatch custom events, so reject only misspellings of skein's event names.
    if (intendedName(String(given[0]), EVENT_TYPES) !== undefined) refuseUnknownEvent(given[0], EVENT_TYPES)
    this.#target ??= eventTargetOf(this.#hub)
    this.#target.addEventListener(...given)
    // The hub cannot see the listeners of the target. An empty listener tells it that the application handles
    // this event, which suppresses the process warning for a failed handler or unit.
    const type = EVENT_TYPES.find((one) => one === given[0])
    if (type !== undefined && !this.#hub.isHeard(type)) this.#hub.on(type, () => {})
  }

  removeEventListener(...given: Parameters<EventTarget['removeEventListener']>): void {
    this.#target?.removeEventListener(...given)
  }

  dispatchEvent(event: Event): boolean {
    return this.#target?.dispatchEvent(event) ?? true
  }
}

/** Creates an `EventTarget` that receives all later events of the hub. */
function eventTargetOf(hub: EventHub): EventTarget {
  const target = new EventTarget()
  for (const type of EVENT_TYPES)
    hub.on(
      type,
      internal((detail) => target.dispatchEvent(new CustomEvent(type, { detail }))),
    )
  return target
}

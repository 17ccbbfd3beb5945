/** What a member adds to `on`, `once` and `off`: `until`, event iterators and support for `node:events`. */

import { abortSignal, integer } from '../base/options/checks.js'
import { intendedName } from '../base/options/nearest.js'
import { refuseUnknownEvent } from '../base/options/spelling.js'
import { queueMicrotask } from '../base/time/unfaked.js'
import type { ClusterState } from '../membership/model/model.js'
import { BaseNode } from '../messaging/base-node.js'
import type { ShellEvent, ShellEventType, StreamItem } from './events/events.js'
import { type EventHub, internal, type Listener } from './events/hub.js'
import { EVENT_TYPES } from './events/types.js'
import { RUNTIME_LIMITS } from './limits.js'
import type { NodeReference } from './messaging/member-lookup.js'
import type { EventsOptions } from './options/method-options.js'
import { METHOD_CHECKS } from './options/method-options.js'
import { until, type WaitOptions } from './waits.js'

const bufferMaxCheck = integer(1, RUNTIME_LIMITS.eventsBufferCeiling)

export abstract class NodeEvents extends BaseNode<NodeReference, ShellEvent> {
  readonly #hub: EventHub
  #target: EventTarget | undefined

  constructor(hub: EventHub) {
    super('Cluster', hub.listeners)
    this.#hub = hub
    const { waits } = hub.listeners
    waits.describe = () => membersText(this.state)
    hub.on('closed', (closed) => {
      hub.listeners.last = closed
      // Defer the rejections, so that waits for this event or the final state resolve first.
      queueMicrotask(() => waits.end(closed.reason))
    })
  }

  abstract get state(): ClusterState

  until(predicate: (state: ClusterState) => unknown, options: WaitOptions = {}): Promise<ClusterState> {
    const onChange = (check: () => void) => this.#hub.onChange(check)
    return until(this.#hub.listeners.waits, () => this.state, onChange, predicate, options)
  }

  events(options: EventsOptions = {}): AsyncIterableIterator<StreamItem, undefined> & Disposable {
    options = METHOD_CHECKS.events(options)
    const bufferMax = bufferMaxCheck(options.bufferMax ?? RUNTIME_LIMITS.eventsBufferMax, 'bufferMax')
    const signal = abortSignal(options.signal, 'signal')
    return this.#hub.open(bufferMax, () => this.state, signal)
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

function membersText({ members, unreachable }: ClusterState): string {
  const up = members.filter(({ status }) => status === 'up').length
  return `; of ${members.length} member(s) ${up} are up and ${unreachable.length} unreachable`
}

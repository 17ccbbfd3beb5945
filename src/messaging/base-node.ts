/** What a member, a client and a transport have in common beside their calls: event listeners, and how they print. */

import { type InspectOptions, inspect } from 'node:util'
import { refuseOptions } from '../base/options/argument.js'
import type { AnyListener, Listeners } from './events/listeners.js'
import type { WaitOptions } from './events/pending-waits.js'
import { Messenger } from './messenger.js'
import type { ListenOptions, Registration } from './registration.js'

export abstract class BaseNode<To, Event extends { readonly type: string }> extends Messenger<To> {
  readonly #label: string
  readonly #listeners: Listeners<Event>

  /** `label` is the name of the public interface. The subclass emits the events. */
  constructor(label: string, listeners: Listeners<Event>) {
    super()
    this.#label = label
    this.#listeners = listeners
  }

  on(type: Event['type'], listener: AnyListener, options: ListenOptions): Registration
  on(type: Event['type'], listener: AnyListener): this
  on(type: string, listener: AnyListener, options?: ListenOptions): this | Registration {
    const registration = this.#listeners.on(type, listener, options)
    return options === undefined ? this : registration
  }

  once(type: Event['type'], options?: WaitOptions): Promise<never>
  once(type: Event['type'], listener: AnyListener): this
  once(type: string, second: AnyListener | WaitOptions = {}, extra?: unknown): this | Promise<never> {
    if (typeof second !== 'function') return this.#listeners.next(type, second)
    refuseOptions(extra)
    this.#listeners.once(type, second)
    return this
  }

  off(type: Event['type'], listener: AnyListener): this {
    this.#listeners.off(type, listener)
    return this
  }

  /** Identifies the node in logs, without internal state or secrets. */
  abstract toJSON(): object

  [inspect.custom](_depth: number, options: InspectOptions): string {
    return `${this.#label} ${inspect(this.toJSON(), options)}`
  }
}

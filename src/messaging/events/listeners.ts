/** The event listeners of a member, a client or a transport. A listener that throws does not stop the others. */

import { callable } from '../../base/options/checks.js'
import { refuseUnknownEvent } from '../../base/options/spelling.js'
import { inCleanContext } from '../../base/platform/async-context.js'
import type { ShellClock } from '../../base/time/clock.js'
import { throwLater } from '../../base/time/unfaked.js'
import { type ListenOptions, type Registration, registered, signalOf } from '../registration.js'
import { PendingWaits, type WaitOptions } from './pending-waits.js'

export type AnyListener = (event: never) => void

interface Entry {
  readonly listener: AnyListener
  readonly isOnce: boolean
}

export class Listeners<Event extends { readonly type: string }> {
  /** One function may have several entries. */
  readonly #entries = new Map<string, Set<Entry>>()
  /** The node's last event, once it has occurred. A later wait for its type resolves at once. */
  last: Event | undefined
  /** The promises of `next`. The node ends them when it closes. */
  readonly waits: PendingWaits

  /** By default, the error of a listener becomes an uncaught exception. */
  constructor(
    private readonly types: readonly string[],
    clock: ShellClock,
    private readonly onError: (error: unknown, event: Event) => void = (error) => throwLater(error),
  ) {
    this.waits = new PendingWaits(clock)
  }

  on(type: string, listener: AnyListener, options?: ListenOptions): Registration {
    return this.#add(type, { listener, isOnce: false }, options)
  }

  once(type: string, listener: AnyListener): Registration {
    return this.#add(type, { listener, isOnce: true })
  }

  /** Resolves with the next event of this type. */
  async next(type: string, options: WaitOptions): Promise<never> {
    refuseUnknownEvent(type, this.types)
    return this.waits.wait(`the event ${type}`, options, (resolve) => {
      if (this.last?.type === type) resolve(this.last as never)
      return this.once(type, resolve)
    })
  }

  /** Removes the latest entry of the listener, as `node:events` does. */
  off(type: string, listener: AnyListener): void {
    this.#check(type, listener)
    const entries = this.#entries.get(type)
    const entry = [...(entries ?? [])].findLast((one) => one.listener === listener)
    if (entry !== undefined) entries!.delete(entry)
  }

  /** Whether the type has a listener for which `counts` holds. */
  has(type: string, counts: (listener: AnyListener) => boolean = () => true): boolean {
    for (const { listener } of this.#entries.get(type) ?? []) if (counts(listener)) return true
    return false
  }

  /** Calls the listeners that exist now. They do not inherit the async context of the call that caused the event. */
  emit(event: Event): void {
    const entries = this.#entries.get(event.type)
    if (entries === undefined) return
    for (const entry of [...entries]) {
      if (entry.isOnce && !entries.delete(entry)) continue
      const { listener } = entry
      try {
        inCleanContext(() => listener(event as never))
      } catch (error) {
        this.onError(error, event)
      }
    }
  }

  #add(type: string, entry: Entry, options?: ListenOptions): Registration {
    this.#check(type, entry.listener)
    return registered(() => {
      const entries = this.#entries.get(type) ?? new Set()
      this.#entries.set(type, entries.add(entry))
      return () => entries.delete(entry)
    }, signalOf(options))
  }

  #check(type: string, listener: AnyListener): void {
    // `once` and `on` of `node:events` subscribe to `error`.
    if (type !== 'error') refuseUnknownEvent(type, this.types)
    callable()(listener, 'listener')
  }
}

/** Implements `until` and the promise form of `once`, with timeouts, abort signals and rejection on close. */

import { synchronous } from '../base/options/predicate.js'
import { refuseUnknownEvent } from '../base/options/spelling.js'
import type { ShellClock } from '../base/time/clock.js'
import { queueMicrotask } from '../base/time/unfaked.js'
import type { ClusterState } from '../membership/model/model.js'
import { PendingWaits, type WaitOptions } from '../messaging/events/pending-waits.js'
import type { EventOf, ShellEventType } from './events/events.js'
import type { EventHub } from './events/hub.js'
import { EVENT_TYPES } from './events/types.js'

export type { WaitOptions }

export class Waits {
  readonly #hub: EventHub
  readonly #pending: PendingWaits
  readonly #state: () => ClusterState
  #closed: EventOf<'closed'> | undefined

  constructor(hub: EventHub, clock: ShellClock, state: () => ClusterState) {
    this.#hub = hub
    this.#pending = new PendingWaits(clock, () => membersText(state()))
    this.#state = state
    hub.on('closed', (closed) => {
      this.#closed = closed
      // Defer the rejections, so that waits for this event or the final state resolve first.
      queueMicrotask(() => this.#pending.end(closed.reason))
    })
  }

  async until(predicate: (state: ClusterState) => unknown, options: WaitOptions): Promise<ClusterState> {
    const holds = synchronous(predicate, 'predicate')
    return this.#pending.wait('the state that until() asks for', options, (resolve, reject) => {
      const check = (): void => {
        try {
          const state = this.#state()
          if (holds(state)) resolve(state)
        } catch (error) {
          reject(error)
        }
      }
      check()
      return this.#hub.onChange(check)
    })
  }

  async once<T extends ShellEventType>(type: T, options: WaitOptions): Promise<EventOf<T>> {
    refuseUnknownEvent(type, EVENT_TYPES)
    return this.#pending.wait<EventOf<T>>(`the event ${type}`, options, (resolve) => {
      if (type === 'closed' && this.#closed !== undefined) resolve(this.#closed as EventOf<T>)
      return this.#hub.listeners.once(type, resolve)
    })
  }
}

function membersText({ members, unreachable }: ClusterState): string {
  const up = members.filter(({ status }) => status === 'up').length
  return `; of ${members.length} member(s) ${up} are up and ${unreachable.length} unreachable`
}

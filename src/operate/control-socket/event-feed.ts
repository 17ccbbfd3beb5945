/** Buffers a node's events for one watching client. */
import diagnostics from 'node:diagnostics_channel'
import type { Uid } from '../../base/address.js'
import type { DiagnosticsMessage } from '../../cluster/events/events.js'
import { EVENT_CHANNEL } from '../../cluster/events/hub.js'
import { eventJson } from '../../cluster/events/json.js'
import type { EventJson, WatchedEvents } from './protocol.js'

export class SocketEventFeed {
  readonly #eventsMax: number
  readonly #listener: (message: unknown) => void
  #events: EventJson[] = []
  #missed = 0

  /** `onClosed` runs before the application gets the `closed` event, on which it may exit. */
  constructor(uid: Uid, eventsMax: number, onClosed: () => void) {
    this.#eventsMax = eventsMax
    let currentUid = uid
    // All nodes of this process share the channel.
    this.#listener = (message) => {
      const { uid: from, event } = message as DiagnosticsMessage
      if (from !== currentUid) return
      if (event.type === 'rejoining') currentUid = event.uid
      this.#buffer(JSON.parse(eventJson(event)) as EventJson)
      if (event.type === 'closed') onClosed()
    }
    diagnostics.subscribe(EVENT_CHANNEL, this.#listener)
  }

  /** Drains the buffer. Returns undefined if it is empty. */
  take(): WatchedEvents | undefined {
    if (this.#events.length === 0) return undefined
    const happened = { events: this.#events, missed: this.#missed }
    this.#events = []
    this.#missed = 0
    return happened
  }

  stop(): void {
    diagnostics.unsubscribe(EVENT_CHANNEL, this.#listener)
  }

  /** On overflow, drops and counts the oldest event. */
  #buffer(event: EventJson): void {
    this.#events.push(event)
    if (this.#events.length <= this.#eventsMax) return
    this.#events.shift()
    this.#missed++
  }
}

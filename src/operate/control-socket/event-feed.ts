/** What has happened at a node since a client that watches was last told. */
import diagnostics from 'node:diagnostics_channel'
import type { DiagnosticsMessage } from '../../cluster/events/events.js'
import { EVENT_CHANNEL } from '../../cluster/events/hub.js'
import { eventJson } from '../../cluster/events/json.js'
import type { Uid } from '../../core/model/address.js'
import type { Happened, ToldEvent } from './protocol.js'

export class SocketEventFeed {
  readonly #eventsMax: number
  readonly #listener: (message: unknown) => void
  #events: ToldEvent[] = []
  #missed = 0

  constructor(uid: Uid, eventsMax: number) {
    this.#eventsMax = eventsMax
    let present = uid
    // Other nodes of this process publish there as well.
    this.#listener = (message) => {
      const { uid: from, event } = message as DiagnosticsMessage
      if (from !== present) return
      if (event.type === 'rejoining') present = event.uid
      this.#note(JSON.parse(eventJson(event)) as ToldEvent)
    }
    diagnostics.subscribe(EVENT_CHANNEL, this.#listener)
  }

  /** Undefined when nothing has happened. */
  take(): Happened | undefined {
    if (this.#events.length === 0) return undefined
    const happened = { events: this.#events, missed: this.#missed }
    this.#events = []
    this.#missed = 0
    return happened
  }

  stop(): void {
    diagnostics.unsubscribe(EVENT_CHANNEL, this.#listener)
  }

  /** The newest are kept: whoever comes back to a screen wants to know how things are. */
  #note(event: ToldEvent): void {
    this.#events.push(event)
    if (this.#events.length <= this.#eventsMax) return
    this.#events.shift()
    this.#missed++
  }
}

/**
 * Event subscribers on uWebSockets.js: one class for WebSockets and one for server-sent events. `UwsHost`
 * creates them, and `SharedEventFeed` sends each batch of events through their `Medium`.
 */

import type { ErrorBoundary } from '../error-boundary.js'
import type { Medium, Subscriber } from '../event-feed.js'
import { asLines, asStream, endOfStream, KEEP_ALIVE } from '../event-stream-text.js'
import type { Subscription } from '../exchange.js'
import type { ManagementLimits } from '../limits.js'
import { CORK_BYTES, type UwsApp, type UwsResponse, type UwsWebSocket } from './uws-api.js'

/** What all subscribers of one host have in common. */
export interface UwsSetting {
  readonly limits: ManagementLimits
  readonly boundary: ErrorBoundary
}

/** The prefix keeps the topic non-empty when there is no filter. */
const topicOf = ({ topic }: Subscription): string => `events ${topic}`

/**
 * Publishes one message per event. uWebSockets.js flushes every 32 messages and accepts no prebuilt frames,
 * so a large batch costs several system calls per subscriber. `webSocketLines` costs one.
 */
export function webSocketsOf(app: UwsApp): Medium {
  return {
    broadcast({ subscription }, texts) {
      const topic = topicOf(subscription)
      for (const text of texts) app.publish(topic, text)
    },
  }
}

/** Sends directly, because large messages avoid a copy only on a WebSocket without topic subscriptions. */
export const webSocketLines: Medium = {
  broadcast({ subscribers }, texts) {
    const bytes = Buffer.from(asLines(texts))
    for (const subscriber of subscribers as ReadonlySet<UwsWebSocketSubscriber>) subscriber.send(bytes)
  },
}

/** The result of `send` under backpressure. */
const BACKPRESSURE = 0
const FRAME_HEADER_BYTES_MAX = 10

export class UwsWebSocketSubscriber implements Subscriber {
  readonly subscription: Subscription
  readonly medium: Medium
  readonly #client: UwsWebSocket
  readonly #setting: UwsSetting
  #isOpen = true
  #pendingClose:
    | { readonly code: number; readonly reason: string; readonly timer: NodeJS.Timeout }
    | undefined

  constructor(subscription: Subscription, medium: Medium, client: UwsWebSocket, setting: UwsSetting) {
    this.subscription = subscription
    this.medium = medium
    this.#client = client
    this.#setting = setting
  }

  begin(snapshot: string): void {
    if (this.medium !== webSocketLines) this.#client.subscribe(topicOf(this.subscription))
    this.#client.send(snapshot)
  }

  send(message: Uint8Array): void {
    if (this.#client.send(message) !== BACKPRESSURE || message.length < CORK_BYTES) return
    // Before September 2023, uWebSockets.js buffered only the header of a large message if the socket was
    // full, which corrupts the stream.
    if (this.backlogBytes() > FRAME_HEADER_BYTES_MAX) return
    this.#setting.boundary.note(new Error('uWebSockets.js may have lost a message to a slow client'))
    this.#client.close()
  }

  backlogBytes(): number {
    return this.#isOpen ? this.#client.getBufferedAmount() : 0
  }

  /** uWebSockets.js sends pings automatically. */
  beat(): void {}

  /** Drains the backlog first, with a timeout, because a connection cannot be force-closed after `end`. */
  end(code: number, reason: string): void {
    if (!this.#isOpen || this.#pendingClose !== undefined) return
    const { limits, boundary } = this.#setting
    const timer = setTimeout(() => boundary.contain(() => this.#client.close()), limits.farewellMs).unref()
    this.#pendingClose = { code, reason, timer }
    this.#client.ping()
    if (this.medium !== webSocketLines) this.#client.unsubscribe(topicOf(this.subscription))
    this.drained()
  }

  drained(): void {
    if (!this.#isOpen || this.#pendingClose === undefined || this.backlogBytes() > 0) return
    const { code, reason } = this.#pendingClose
    this.#client.end(code, reason)
  }

  closed(): void {
    this.#isOpen = false
    clearTimeout(this.#pendingClose?.timer)
  }
}

const eventStreams: Medium = {
  broadcast({ subscribers }, texts) {
    const bytes = Buffer.from(texts.map(asStream).join(''))
    for (const subscriber of subscribers as ReadonlySet<UwsStreamSubscriber>) subscriber.write(bytes)
  },
}

const COMMENT = Buffer.from(KEEP_ALIVE)

/**
 * Buffers the backlog itself, because uWebSockets.js does not report it for a response.
 *
 * uWebSockets.js terminates a chunk only when the next one starts, and some clients (Python's `requests`)
 * wait for the terminator. A comment therefore follows the last events of a burst.
 */
export class UwsStreamSubscriber implements Subscriber {
  readonly subscription: Subscription
  readonly medium = eventStreams
  /** Called once, whichever side ends the stream. */
  onClosed = (): void => {}
  readonly #response: UwsResponse
  readonly #setting: UwsSetting
  #isOpen = true
  #isBlocked = false
  #waiting: Uint8Array[] = []
  #waitingBytes = 0
  #finalEvent: string | undefined
  #commentTimer: NodeJS.Timeout | undefined

  constructor(subscription: Subscription, response: UwsResponse, setting: UwsSetting) {
    this.#setting = setting
    this.subscription = subscription
    this.#response = response
    response.onWritable(() => {
      this.#contain(() => this.#resume())
      return true
    })
  }

  begin(snapshot: string): void {
    this.write(Buffer.from(asStream(snapshot)))
  }

  write(bytes: Uint8Array): void {
    if (!this.#isOpen) return
    if (this.#isBlocked) {
      this.#waiting.push(bytes)
      this.#waitingBytes += bytes.length
      return
    }
    this.#writeCorked(bytes)
    const waitMs = 2 * this.#setting.limits.tellIntervalMs
    this.#commentTimer ??= setTimeout(() => this.#contain(() => this.beat()), waitMs).unref()
    this.#commentTimer.refresh()
  }

  backlogBytes(): number {
    return this.#waitingBytes
  }

  beat(): void {
    if (this.#isOpen && !this.#isBlocked) this.#writeCorked(COMMENT)
  }

  end(code: number, reason: string): void {
    const finalEvent = endOfStream(code, reason)
    if (!this.#isBlocked) return this.#finish(finalEvent)
    this.#finalEvent = finalEvent
    const { limits, boundary } = this.#setting
    setTimeout(() => boundary.contain(() => this.#close()), limits.farewellMs).unref()
  }

  closed(): void {
    if (this.#isOpen) this.onClosed()
    this.#isOpen = false
    clearTimeout(this.#commentTimer)
  }

  /** With a writable callback, uWebSockets.js flushes its buffer only during a write. */
  #resume(): void {
    if (!this.#isOpen) return
    this.#writeCorked(COMMENT)
    // Keep the backlog here, where it is counted, until earlier data has been sent.
    if (this.#isBlocked) return
    const waiting = Buffer.concat(this.#waiting)
    this.#waiting = []
    this.#waitingBytes = 0
    if (waiting.length > 0) this.write(waiting)
    if (this.#finalEvent !== undefined) this.#finish(this.#finalEvent)
  }

  #writeCorked(bytes: Uint8Array): void {
    this.#response.cork(() => {
      this.#isBlocked = !this.#response.write(bytes)
    })
  }

  #finish(finalEvent: string): void {
    if (!this.#isOpen) return
    this.closed()
    // With `closeConnection`, uWebSockets.js would write the Connection header into the body.
    this.#response.cork(() => this.#response.end(finalEvent))
  }

  #contain(run: () => void): void {
    this.#setting.boundary.contain(run, () => this.#close())
  }

  #close(): void {
    if (!this.#isOpen) return
    this.closed()
    this.#response.close()
  }
}

/**
 * The management server on uWebSockets.js. It does only the I/O: `RequestRouter` decides whether a request
 * gets a reply, has its body read, or subscribes to events. Callbacks must not throw, because that would
 * crash the process.
 */
import type { Address } from '../../../base/address.js'
import type { ErrorBoundary } from '../error-boundary.js'
import { ENDED, type Medium, type Subscriber } from '../event-feed.js'
import { asLines, asStream, endOfStream, KEEP_ALIVE } from '../event-stream-text.js'
import {
  type BodyWanted,
  bodyTooLong,
  NO_HANDSHAKE,
  READ_HEADERS,
  type Reply,
  type Request,
  STREAM_HEADERS,
  type Subscription,
  statusLine,
} from '../exchange.js'
import type { ManagementLimits } from '../limits.js'
import type { RequestRouter } from '../router.js'
import type { Host } from './host.js'
import {
  CORK_BYTES,
  EXCLUSIVE_PORT,
  type Uws,
  type UwsApp,
  type UwsRequest,
  type UwsResponse,
  type UwsWebSocket,
  type UwsWebSocketBehavior,
} from './uws-api.js'

/** The user data of a WebSocket. */
interface WebSocketData {
  readonly subscription: Subscription
  subscriber?: UwsWebSocketSubscriber
}

export class UwsHost implements Host {
  readonly name = 'uws'
  #address: Address
  readonly #uws: Uws
  readonly #app: UwsApp
  readonly #router: RequestRouter
  readonly #limits: ManagementLimits
  readonly #setting: UwsSetting
  readonly #webSockets: Medium
  #listenSocket: unknown
  /** When a WebSocket last closed. Its client may still be reading. */
  #lastClosedAtMs = Number.NEGATIVE_INFINITY
  /** The number of open WebSockets. */
  #openWebSockets = 0
  /** The number of open event streams. */
  #streams = 0
  #closing: Promise<void> | undefined

  /** Throws when the address cannot be bound; uWebSockets.js does not say why. */
  constructor(uws: Uws, address: Address, router: RequestRouter, limits: ManagementLimits, app = uws.App()) {
    this.#uws = uws
    this.#router = router
    this.#limits = limits
    this.#app = app
    this.#address = address
    this.#setting = { limits, boundary: router.boundary }
    this.#webSockets = webSocketsOf(this.#app)
    this.#app
      .ws('/events', this.#behavior())
      .any('/*', (response, request) => this.#withAnswer(response, (answer) => this.#serve(answer, request)))
    this.listen()
  }

  get port(): number {
    return this.#address.port
  }

  /** True while it has event subscribers. */
  get isFollowed(): boolean {
    return this.#openWebSockets + this.#streams > 0
  }

  /** Reuses the previous port, if any. Throws if it cannot be bound. */
  listen(): void {
    const { host, port } = this.#address
    this.#app.listen(host, port, EXCLUSIVE_PORT, (token) => {
      this.#listenSocket = token
    })
    if (this.#listenSocket === false)
      throw new Error('the address is in use, or does not belong to this machine')
    this.#address = { host, port: this.#uws.us_socket_local_port(this.#listenSocket) }
  }

  /** Existing connections stay open. */
  stopListening(): void {
    if (this.#listenSocket !== false) this.#uws.us_listen_socket_close(this.#listenSocket)
    this.#listenSocket = false
  }

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  async #close(): Promise<void> {
    this.stopListening()
    const closedAtMs = this.#openWebSockets > 0 ? performance.now() : this.#lastClosedAtMs
    const waitMs = closedAtMs + this.#limits.lingerMs - performance.now()
    if (waitMs > 0) await new Promise((over) => setTimeout(over, waitMs))
    this.#app.close()
  }

  #behavior(): UwsWebSocketBehavior {
    const { headerBytesMax, heartbeatMs, unansweredPingsMax } = this.#limits
    const { boundary } = this.#router
    const contained = (run: (client: UwsWebSocket) => void) => (client: UwsWebSocket) =>
      boundary.contain(
        () => run(client),
        () => client.close(),
      )
    return {
      maxPayloadLength: headerBytesMax,
      // Seconds; outside of these bounds uWebSockets.js ends the process.
      idleTimeout: Math.min(960, Math.max(8, Math.round((unansweredPingsMax * heartbeatMs) / 1000))),
      sendPingsAutomatically: true,
      maxBackpressure: 0,
      upgrade: (response, request, context) =>
        this.#withAnswer(response, (answer) => this.#upgrade(answer, request, context)),
      open: contained((client) => this.#opened(client)),
      message: contained((client) => client.end(ENDED.policy, 'this WebSocket does not accept messages')),
      drain: contained((client) => (client.getUserData() as WebSocketData).subscriber?.drained()),
      close: (client) => boundary.contain(() => this.#closed(client)),
    }
  }

  #withAnswer(response: UwsResponse, run: (answer: Answer) => void): void {
    const answer = new Answer(response)
    this.#contain(answer, () => run(answer))
  }

  #contain(answer: Answer, run: () => void): void {
    this.#router.boundary.contain(run, () => answer.abort())
  }

  #serve(answer: Answer, given: UwsRequest): void {
    const request = requestOf(answer.response, given)
    answer.withBody = request.method !== 'HEAD'
    const outcome = this.#router.take(request)
    if ('body' in outcome) this.#readBody(answer, outcome.body)
    else if ('reply' in outcome) this.#sendWhenReady(answer, outcome.reply)
    else if (outcome.subscribe.medium === 'eventStream') this.#stream(answer, outcome.subscribe)
    else answer.send(this.#router.countRefusal(NO_HANDSHAKE))
  }

  /** uWebSockets.js treats every request with a Sec-WebSocket-Key header as a handshake. */
  #upgrade(answer: Answer, given: UwsRequest, context: unknown): void {
    const outcome = this.#router.take(requestOf(answer.response, given))
    if ('reply' in outcome) return this.#sendWhenReady(answer, outcome.reply)
    if (!('subscribe' in outcome)) return answer.send(NO_HANDSHAKE)
    if (outcome.subscribe.medium === 'eventStream') return this.#stream(answer, outcome.subscribe)
    const [key, protocol, extensions] = ['key', 'protocol', 'extensions'].map((name) =>
      given.getHeader(`sec-websocket-${name}`),
    ) as [string, string, string]
    const data: WebSocketData = { subscription: outcome.subscribe }
    answer.response.upgrade(data, key, protocol, extensions, context)
  }

  #opened(client: UwsWebSocket): void {
    this.#openWebSockets += 1
    const data = client.getUserData() as WebSocketData
    const { subscription } = data
    const medium = subscription.medium === 'webSocketLines' ? webSocketLines : this.#webSockets
    data.subscriber = new UwsWebSocketSubscriber(subscription, medium, client, this.#setting)
    this.#router.admit(data.subscriber)
  }

  #closed(client: UwsWebSocket): void {
    const { subscriber } = client.getUserData() as WebSocketData
    this.#lastClosedAtMs = performance.now()
    this.#openWebSockets -= 1
    if (subscriber === undefined) return
    subscriber.closed()
    this.#router.dismiss(subscriber)
  }

  #sendWhenReady(answer: Answer, coming: Reply | Promise<Reply>): void {
    if (!(coming instanceof Promise)) return answer.send(coming)
    void coming
      .catch((error: unknown) => this.#router.fault(error))
      .then((reply) => this.#contain(answer, () => answer.send(reply)))
  }

  #readBody(answer: Answer, wanted: BodyWanted): void {
    const chunks: Buffer[] = []
    let bytes = 0
    const take = (chunk: ArrayBuffer, isLast: boolean) => {
      bytes += chunk.byteLength
      if (!answer.isPending) return
      if (bytes > wanted.bodyBytesMax)
        return answer.send(this.#router.countRefusal(bodyTooLong(wanted)), true)
      // Copy the chunk, which is detached after this callback.
      chunks.push(Buffer.from(new Uint8Array(chunk)))
      if (isLast) this.#sendWhenReady(answer, wanted.take(Buffer.concat(chunks)))
    }
    answer.response.onData((chunk, isLast) => this.#contain(answer, () => take(chunk, isLast)))
  }

  #stream(answer: Answer, subscription: Subscription): void {
    const { response } = answer
    response.writeStatus(statusLine(200))
    for (const [name, value] of Object.entries(STREAM_HEADERS)) response.writeHeader(name, value)
    const subscriber = new UwsStreamSubscriber(subscription, response, this.#setting)
    subscriber.onClosed = () => {
      this.#streams -= 1
    }
    this.#streams += 1
    answer.onAborted = () => {
      subscriber.closed()
      this.#router.dismiss(subscriber)
    }
    this.#router.admit(subscriber)
  }
}

/**
 * Wraps one response. Create it first: uWebSockets.js aborts the process if a handler returns without either
 * responding or registering `onAborted`.
 */
class Answer {
  withBody = true
  /** False once the response is sent or the client has disconnected. */
  isPending = true
  onAborted = (): void => {}

  constructor(readonly response: UwsResponse) {
    response.onAborted(() => {
      this.isPending = false
      this.onAborted()
    })
  }

  send({ status, headers, body }: Reply, closes = false): void {
    if (!this.isPending) return
    const { response } = this
    response.cork(() => {
      response.writeStatus(statusLine(status))
      for (const [name, value] of Object.entries(headers)) response.writeHeader(name, value)
      // A 304 response must not report a length of 0.
      if (status === 304) response.endWithoutBody()
      else if (this.withBody) response.end(body, closes)
      // Close after HEAD. Older versions of uWebSockets.js would drop the connection at its next request.
      else response.endWithoutBody(Buffer.byteLength(body), true)
    })
    this.isPending = false
  }

  /** Closes the connection after an error, because the response may be partly written. */
  abort(): void {
    if (!this.isPending) return
    this.isPending = false
    this.response.close()
  }
}

function requestOf(response: UwsResponse, request: UwsRequest): Request {
  const headers = READ_HEADERS.flatMap((name) => {
    const value = request.getHeader(name)
    return value === '' ? [] : [[name, value] as const]
  })
  return {
    method: request.getMethod().toUpperCase(),
    path: request.getUrl(),
    query: request.getQuery() ?? '',
    remote: Buffer.from(response.getRemoteAddressAsText()).toString(),
    headers: Object.fromEntries(headers),
  }
}

// Event subscribers on uWebSockets.js: one class for WebSockets and one for server-sent events. `UwsHost`
// creates them, and `SharedEventFeed` sends each batch of events through their `Medium`.

/** What all subscribers of one host have in common. */
interface UwsSetting {
  readonly limits: ManagementLimits
  readonly boundary: ErrorBoundary
}

/** The prefix keeps the topic non-empty when there is no filter. */
const topicOf = ({ topic }: Subscription): string => `events ${topic}`

/**
 * Publishes one message per event. uWebSockets.js flushes every 32 messages and accepts no prebuilt frames,
 * so a large batch costs several system calls per subscriber. `webSocketLines` costs one.
 */
function webSocketsOf(app: UwsApp): Medium {
  return {
    broadcast({ subscription }, texts) {
      const topic = topicOf(subscription)
      for (const text of texts) app.publish(topic, text)
    },
  }
}

/** Sends directly, because large messages avoid a copy only on a WebSocket without topic subscriptions. */
const webSocketLines: Medium = {
  broadcast({ subscribers }, texts) {
    const bytes = Buffer.from(asLines(texts))
    for (const subscriber of subscribers as ReadonlySet<UwsWebSocketSubscriber>) subscriber.send(bytes)
  },
}

/** The result of `send` under backpressure. */
const BACKPRESSURE = 0
const FRAME_HEADER_BYTES_MAX = 10

class UwsWebSocketSubscriber implements Subscriber {
  private isOpen = true
  private pendingClose:
    | { readonly code: number; readonly reason: string; readonly timer: NodeJS.Timeout }
    | undefined

  constructor(
    readonly subscription: Subscription,
    readonly medium: Medium,
    private readonly client: UwsWebSocket,
    private readonly setting: UwsSetting,
  ) {}

  begin(snapshot: string): void {
    if (this.medium !== webSocketLines) this.client.subscribe(topicOf(this.subscription))
    this.client.send(snapshot)
  }

  send(message: Uint8Array): void {
    if (this.client.send(message) !== BACKPRESSURE || message.length < CORK_BYTES) return
    // Before September 2023, uWebSockets.js buffered only the header of a large message if the socket was
    // full, which corrupts the stream.
    if (this.backlogBytes() > FRAME_HEADER_BYTES_MAX) return
    this.setting.boundary.note(new Error('uWebSockets.js may have lost a message to a slow client'))
    this.client.close()
  }

  backlogBytes(): number {
    return this.isOpen ? this.client.getBufferedAmount() : 0
  }

  /** uWebSockets.js sends pings automatically. */
  beat(): void {}

  /** Drains the backlog first, with a timeout, because a connection cannot be force-closed after `end`. */
  end(code: number, reason: string): void {
    if (!this.isOpen || this.pendingClose !== undefined) return
    const { limits, boundary } = this.setting
    const timer = setTimeout(() => boundary.contain(() => this.client.close()), limits.farewellMs).unref()
    this.pendingClose = { code, reason, timer }
    this.client.ping()
    if (this.medium !== webSocketLines) this.client.unsubscribe(topicOf(this.subscription))
    this.drained()
  }

  drained(): void {
    if (!this.isOpen || this.pendingClose === undefined || this.backlogBytes() > 0) return
    const { code, reason } = this.pendingClose
    this.client.end(code, reason)
  }

  closed(): void {
    this.isOpen = false
    clearTimeout(this.pendingClose?.timer)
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
  readonly medium = eventStreams
  /** Called once, whichever side ends the stream. */
  onClosed = (): void => {}
  #isOpen = true
  #isBlocked = false
  #waiting: Uint8Array[] = []
  #waitingBytes = 0
  #finalEvent: string | undefined
  #commentTimer: NodeJS.Timeout | undefined

  constructor(
    readonly subscription: Subscription,
    private readonly response: UwsResponse,
    private readonly setting: UwsSetting,
  ) {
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
    const waitMs = 2 * this.setting.limits.tellIntervalMs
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
    const { limits, boundary } = this.setting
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
    this.response.cork(() => {
      this.#isBlocked = !this.response.write(bytes)
    })
  }

  #finish(finalEvent: string): void {
    if (!this.#isOpen) return
    this.closed()
    // With `closeConnection`, uWebSockets.js would write the Connection header into the body.
    this.response.cork(() => this.response.end(finalEvent))
  }

  #contain(run: () => void): void {
    this.setting.boundary.contain(run, () => this.#close())
  }

  #close(): void {
    if (!this.#isOpen) return
    this.closed()
    this.response.close()
  }
}

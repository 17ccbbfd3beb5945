/**
 * The management server on `node:http` and `ws`. It is the default, and serves control sockets too. It does
 * only the I/O: `RequestRouter` decides whether a request gets a reply, has its body read, or subscribes to
 * events.
 */

import { once } from 'node:events'
import {
  createServer,
  IncomingMessage,
  type Server,
  type ServerOptions,
  ServerResponse,
  STATUS_CODES,
} from 'node:http'
import { createServer as createSecureServer, Server as SecureServer } from 'node:https'
import type { AddressInfo, Socket } from 'node:net'
import type { Writable } from 'node:stream'
import type * as ws from 'ws'
import type { Address } from '../../../base/address.js'
import type { TlsOptions } from '../../../transport/transport.js'
import { type Audience, ENDED, type Medium, type Subscriber } from '../event-feed.js'
import { asLines, asStream, endOfStream, KEEP_ALIVE } from '../event-stream-text.js'
import {
  type BodyWanted,
  bodyTooLong,
  NO_HANDSHAKE,
  READ_HEADERS,
  type Reply,
  type Request,
  refusal,
  STREAM_HEADERS,
  type Subscription,
} from '../exchange.js'
import type { ManagementLimits } from '../limits.js'
import type { RequestRouter } from '../router.js'
import { EVENTS } from '../routes.js'
import type { Host } from './host.js'

/**
 * Treats only a WebSocket request for events as an upgrade. Node.js stops parsing any request with an Upgrade
 * header, and Java's client offers `h2c` on every request. Node.js 20 lacks `shouldUpgradeCallback`.
 */
class ManagementMessage extends IncomingMessage {
  /** Set while the constructor of the base class runs, before a field of this class would exist. */
  declare isOffered: boolean | null

  get upgrade(): boolean {
    if (this.isOffered !== true) return false
    const isWebSocket = this.headers.upgrade?.toLowerCase() === 'websocket'
    return (
      this.method === 'CONNECT' ||
      (isWebSocket && this.method === 'GET' && this.url?.split('?')[0] === EVENTS)
    )
  }

  set upgrade(isOffered: boolean | null) {
    this.isOffered = isOffered
  }
}

export class HttpHost implements Host {
  readonly name = 'http'
  readonly #router: RequestRouter
  readonly #limits: ManagementLimits
  readonly #server: Server
  /** Sockets that the HTTP server does not track: upgraded ones, and those in a TLS handshake. */
  readonly #untrackedSockets = new Set<Socket>()
  #ws: typeof ws | undefined

  constructor(router: RequestRouter, limits: ManagementLimits, tls?: TlsOptions) {
    this.#router = router
    this.#limits = limits
    const options = {
      IncomingMessage: ManagementMessage,
      maxHeaderSize: limits.headerBytesMax,
      headersTimeout: limits.headersTimeoutMs,
      requestTimeout: limits.requestTimeoutMs,
      keepAliveTimeout: limits.keepAliveMs,
      connectionsCheckingInterval: limits.sweepIntervalMs,
    }
    this.#server = tls === undefined ? createServer(options) : this.#secureServer(options, tls)
    this.#server.on('request', (message, response) =>
      this.#contain(message.socket, () => this.#serve(message, response)),
    )
    this.#server.maxConnections = limits.connectionsMax
    // Also closes connections whose response is not read.
    this.#server.timeout = limits.requestTimeoutMs
    this.#server.on('drop', () => router.countRefusal(tooManyConnections(limits)))
    this.#server.on(
      'upgrade',
      (message, socket, head) => void this.#onUpgrade(message, socket as Socket, head),
    )
    this.#server.on('clientError', (error: NodeJS.ErrnoException, socket) =>
      this.#refuse(error.code, socket as Socket),
    )
  }

  #secureServer(options: ServerOptions, tls: TlsOptions): Server {
    const handshakeTimeout = this.#limits.headersTimeoutMs
    const server = createSecureServer({ ...options, ...secureOptions(tls), handshakeTimeout })
    server.on('connection', (socket: Socket) => {
      this.#untrackedSockets.add(socket)
      socket.on('close', () => this.#untrackedSockets.delete(socket))
    })
    // Run before Node's listener, which would write an HTTP response to a failed TLS connection.
    server.prependListener('tlsClientError', ({ code }: NodeJS.ErrnoException, socket) => {
      if (code !== 'ECONNRESET') this.#router.countRefusal(clientErrorReply(code, this.#limits))
      socket.destroy()
    })
    return server
  }

  setTls(tls: TlsOptions): void {
    if (this.#server instanceof SecureServer) this.#server.setSecureContext(secureOptions(tls))
  }

  /** Rejects when the address cannot be bound. */
  static async open(
    { host, port }: Address,
    router: RequestRouter,
    limits: ManagementLimits,
    tls?: TlsOptions,
  ): Promise<HttpHost> {
    const opened = new HttpHost(router, limits, tls)
    opened.#ws = await import('ws')
    // Without `exclusive`, workers of `node:cluster` or pm2 would share the port, and requests would reach
    // any node.
    await opened.listen((server) => once(server.listen({ host, port, exclusive: true }), 'listening'))
    return opened
  }

  /** Resolves with the result of `bind`, which must make the server listen. */
  async listen<T>(bind: (server: Server) => Promise<T>): Promise<T> {
    const bound = await bind(this.#server)
    // A failed accept, for example without free file descriptors, must not crash the process.
    this.#server.on('error', () => this.#router.countRefusal(tooManyConnections(this.#limits)))
    // The server alone must not keep the process alive.
    this.#server.unref()
    return bound
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port
  }

  async close(): Promise<void> {
    const closed = once(this.#server, 'close')
    this.#server.close()
    this.#server.closeIdleConnections()
    const timer = setTimeout(() => {
      this.#server.closeAllConnections()
      for (const socket of this.#untrackedSockets) socket.destroy()
    }, this.#limits.lingerMs)
    await closed
    clearTimeout(timer)
  }

  #contain(socket: Socket, run: () => void): void {
    this.#router.boundary.contain(run, () => socket.destroy())
  }

  #serve(message: IncomingMessage, response: ServerResponse): void {
    const outcome = this.#router.take(requestOf(message))
    if ('body' in outcome) this.#readBody(message, response, outcome.body)
    else if ('reply' in outcome) void this.#answer(message, response, outcome.reply)
    else if (outcome.subscribe.medium === 'eventStream') this.#stream(response, outcome.subscribe)
    else void this.#answer(message, response, this.#router.countRefusal(NO_HANDSHAKE))
  }

  async #answer(
    message: IncomingMessage,
    response: ServerResponse,
    reply: Reply | Promise<Reply>,
  ): Promise<void> {
    const { status, headers, body } =
      reply instanceof Promise ? await reply.catch((error) => this.#router.fault(error)) : reply
    this.#contain(message.socket, () => {
      // Close the connection instead of reading an unwanted body.
      if (!message.complete && hasBody(message)) response.shouldKeepAlive = false
      // A 304 response must not report a length of 0.
      if (status !== 304) response.setHeader('content-length', Buffer.byteLength(body))
      response.writeHead(status, headers)
      response.end(body)
    })
  }

  #readBody(message: IncomingMessage, response: ServerResponse, wanted: BodyWanted): void {
    const { bodyBytesMax } = wanted
    const chunks: Buffer[] = []
    let bytes = 0
    message.on('data', (chunk: Buffer) => {
      bytes += chunk.length
      if (bytes <= bodyBytesMax) chunks.push(chunk)
      else if (!response.headersSent) {
        void this.#answer(message, response, this.#router.countRefusal(bodyTooLong(wanted)))
      }
    })
    message.on('end', () => {
      if (response.headersSent) return
      const { socket } = message
      // The client is not idle while it waits for a command, which has its own timeout.
      socket.setTimeout(0)
      const reply = wanted.take(Buffer.concat(chunks))
      const restoreTimeout = () => socket.setTimeout(this.#limits.requestTimeoutMs)
      if (reply instanceof Promise) reply.then(restoreTimeout, restoreTimeout)
      else restoreTimeout()
      void this.#answer(message, response, reply)
    })
    // An aborted request changes nothing.
    message.on('error', () => {})
  }

  #stream(response: ServerResponse, subscription: Subscription): void {
    // Keep chunked encoding. Without it, Python's `requests` returns nothing until its buffer is full.
    response.shouldKeepAlive = false
    response.writeHead(200, STREAM_HEADERS)
    response.socket?.setTimeout(0)
    const subscriber = new StreamSubscriber(subscription, response, this.#limits.farewellMs)
    response.on('close', () => this.#router.dismiss(subscriber))
    this.#router.admit(subscriber)
  }

  /** Loads `ws` on demand: the command line uses no WebSocket on a control socket. */
  async #onUpgrade(message: IncomingMessage, socket: Socket, head: Buffer): Promise<void> {
    this.#untrackedSockets.add(socket)
    socket.on('close', () => this.#untrackedSockets.delete(socket))
    socket.on('error', () => socket.destroy())
    try {
      this.#ws ??= await import('ws')
      this.#upgrade(message, socket, head)
    } catch (error) {
      this.#router.boundary.note(error)
      socket.destroy()
    }
  }

  #upgrade(message: IncomingMessage, socket: Socket, head: Buffer): void {
    const outcome = this.#router.take(requestOf(message))
    if ('subscribe' in outcome) return this.#acceptWebSocket(message, socket, head, outcome.subscribe)
    // Refuse the upgrade with an ordinary HTTP response.
    const response = new ServerResponse(message)
    response.shouldKeepAlive = false
    response.assignSocket(socket)
    response.on('finish', () => socket.destroySoon())
    void this.#answer(message, response, 'reply' in outcome ? outcome.reply : NO_HANDSHAKE)
  }

  #acceptWebSocket(message: IncomingMessage, socket: Socket, head: Buffer, subscription: Subscription): void {
    const server = new this.#ws!.WebSocketServer({
      noServer: true,
      clientTracking: false,
      perMessageDeflate: false,
      maxPayload: this.#limits.headerBytesMax,
    })
    server.handleUpgrade(message, socket, head, (client) => {
      const subscriber = new WebSocketSubscriber(subscription, client, socket, this.#limits)
      client.on('close', () => this.#router.dismiss(subscriber))
      // After an invalid frame, `ws` closes the connection itself.
      client.on('error', () => {})
      client.on('message', () => client.close(ENDED.policy, 'this WebSocket does not accept messages'))
      this.#router.admit(subscriber)
    })
  }

  /** Responds to a parser error, and closes the connection. */
  #refuse(code: string | undefined, socket: Socket): void {
    if (!socket.writable || code === 'ECONNRESET') {
      socket.destroy()
      return
    }
    const { status, headers, body } = this.#router.countRefusal(clientErrorReply(code, this.#limits))
    const lines = Object.entries({
      ...headers,
      'content-length': Buffer.byteLength(body),
      connection: 'close',
    })
    const head = lines.map(([name, value]) => `${name}: ${value}\r\n`).join('')
    socket.write(`HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\n${head}\r\n${body}`)
    socket.destroySoon()
  }
}

/** Uses the same minimum TLS version as uWebSockets.js. */
function secureOptions({ cert, key }: TlsOptions) {
  return { cert, key, minVersion: 'TLSv1.2' } as const
}

function clientErrorReply(code: string | undefined, limits: ManagementLimits): Reply {
  if (code === 'ERR_HTTP_REQUEST_TIMEOUT' || code === 'ERR_TLS_HANDSHAKE_TIMEOUT')
    return refusal(408, 'tooSlow', 'the request timed out')
  if (code === 'HPE_HEADER_OVERFLOW')
    return refusal(
      431,
      'tooLong',
      `the request line and headers may have at most ${limits.headerBytesMax} bytes`,
    )
  return refusal(400, 'badRequest', 'not a valid HTTP/1.1 request')
}

/** This response is only counted, because the connection is already closed. */
function tooManyConnections({ connectionsMax }: ManagementLimits): Reply {
  return refusal(503, 'tooManyConnections', `${connectionsMax} connections are open`)
}

function hasBody({ headers }: IncomingMessage): boolean {
  return headers['transfer-encoding'] !== undefined || Number(headers['content-length'] ?? 0) > 0
}

function requestOf({ method = '', url = '', headers, socket }: IncomingMessage): Request {
  const end = url.indexOf('?')
  const picked = READ_HEADERS.flatMap((name) => {
    const value = headers[name]
    return typeof value === 'string' ? [[name, value] as const] : []
  })
  return {
    method,
    path: end === -1 ? url : url.slice(0, end),
    query: end === -1 ? '' : url.slice(end + 1),
    remote: socket.remoteAddress ?? '',
    headers: Object.fromEntries(picked),
  }
}

// Event subscribers on `node:http`. A batch is framed once, and the same bytes go to every socket.

/** The header and the payload of a final, unmasked text frame (RFC 6455, section 5.2). */
function textFrame(text: string): Buffer[] {
  const payload = Buffer.from(text)
  const { length } = payload
  if (length < 126) return [Buffer.of(0x81, length), payload]
  if (length < 2 ** 16) return [Buffer.of(0x81, 126, length >> 8, length), payload]
  return [Buffer.of(0x81, 127, 0, 0, 0, 0, length >> 24, length >> 16, length >> 8, length), payload]
}

interface WritableSubscriber extends Subscriber {
  write(bytes: Buffer): void
}

function writeToAll({ subscribers }: Audience, bytes: Buffer): void {
  for (const subscriber of subscribers as ReadonlySet<WritableSubscriber>) subscriber.write(bytes)
}

const webSockets: Medium = {
  broadcast: (audience, texts) => writeToAll(audience, Buffer.concat(texts.flatMap(textFrame))),
}

const webSocketLines: Medium = {
  broadcast: (audience, texts) => webSockets.broadcast(audience, [asLines(texts)]),
}

const eventStreams: Medium = {
  broadcast: (audience, texts) => writeToAll(audience, Buffer.from(texts.map(asStream).join(''))),
}

/** Destroys the connection after a delay, because a client that does not read would keep it open forever. */
function endSoon(connection: Writable, farewellMs: number): void {
  const timer = setTimeout(() => connection.destroy(), farewellMs).unref()
  connection.once('close', () => clearTimeout(timer))
}

export class WebSocketSubscriber implements WritableSubscriber {
  readonly medium: Medium
  private unansweredPings = 0

  constructor(
    readonly subscription: Subscription,
    private readonly client: ws.WebSocket,
    /** Event frames bypass the `ws` client, which would frame them again for each subscriber. */
    private readonly socket: Socket,
    private readonly limits: ManagementLimits,
  ) {
    this.medium = subscription.medium === 'webSocketLines' ? webSocketLines : webSockets
    client.on('pong', () => {
      this.unansweredPings = 0
    })
  }

  begin(snapshot: string): void {
    this.client.send(snapshot)
  }

  write(frames: Buffer): void {
    // Nothing may follow a close frame.
    if (this.client.readyState === this.client.OPEN) this.socket.write(frames)
  }

  backlogBytes(): number {
    return this.socket.writableLength
  }

  beat(): void {
    if (this.unansweredPings >= this.limits.unansweredPingsMax) this.client.terminate()
    else this.client.ping()
    this.unansweredPings += 1
  }

  end(code: number, reason: string): void {
    this.client.close(code, reason)
    endSoon(this.socket, this.limits.farewellMs)
  }
}

export class StreamSubscriber implements WritableSubscriber {
  readonly medium = eventStreams

  constructor(
    readonly subscription: Subscription,
    private readonly response: ServerResponse,
    private readonly farewellMs: number,
  ) {}

  begin(snapshot: string): void {
    this.response.write(asStream(snapshot))
  }

  write(bytes: Buffer | string, onSent?: () => void): void {
    // Node.js would send in the next tick, but the application may exit as soon as it gets `closed`.
    this.response.cork()
    this.response.write(bytes, onSent)
    this.response.uncork()
  }

  backlogBytes(): number {
    return this.response.writableLength
  }

  beat(): void {
    this.response.write(KEEP_ALIVE)
  }

  end(code: number, reason: string): void {
    // A server that closes destroys the connection of an ended response at once, with its backlog.
    this.write(endOfStream(code, reason), () => this.response.end())
    endSoon(this.response, this.farewellMs)
  }
}

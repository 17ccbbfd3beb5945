/** Event subscribers on `node:http`. A batch is framed once, and the same bytes go to every socket. */
import type { ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import type { Writable } from 'node:stream'
import type * as ws from 'ws'
import type { Audience, Medium, Subscriber } from '../event-feed.js'
import { asLines, asStream, endOfStream, KEEP_ALIVE } from '../event-stream-text.js'
import type { Subscription } from '../exchange.js'
import type { ManagementLimits } from '../limits.js'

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
  readonly subscription: Subscription
  readonly medium: Medium
  readonly #client: ws.WebSocket
  /** Event frames bypass the `ws` client, which would frame them again for each subscriber. */
  readonly #socket: Socket
  readonly #limits: ManagementLimits
  #unansweredPings = 0

  constructor(subscription: Subscription, client: ws.WebSocket, socket: Socket, limits: ManagementLimits) {
    this.#limits = limits
    this.medium = subscription.medium === 'webSocketLines' ? webSocketLines : webSockets
    this.subscription = subscription
    this.#client = client
    this.#socket = socket
    client.on('pong', () => {
      this.#unansweredPings = 0
    })
  }

  begin(snapshot: string): void {
    this.#client.send(snapshot)
  }

  write(frames: Buffer): void {
    // Nothing may follow a close frame.
    if (this.#client.readyState === this.#client.OPEN) this.#socket.write(frames)
  }

  backlogBytes(): number {
    return this.#socket.writableLength
  }

  beat(): void {
    if (this.#unansweredPings >= this.#limits.unansweredPingsMax) this.#client.terminate()
    else this.#client.ping()
    this.#unansweredPings += 1
  }

  end(code: number, reason: string): void {
    this.#client.close(code, reason)
    endSoon(this.#socket, this.#limits.farewellMs)
  }
}

export class StreamSubscriber implements WritableSubscriber {
  readonly subscription: Subscription
  readonly medium = eventStreams
  readonly #response: ServerResponse
  readonly #farewellMs: number

  constructor(subscription: Subscription, response: ServerResponse, farewellMs: number) {
    this.#farewellMs = farewellMs
    this.subscription = subscription
    this.#response = response
  }

  begin(snapshot: string): void {
    this.#response.write(asStream(snapshot))
  }

  write(bytes: Buffer): void {
    // Node.js would send in the next tick, but the application may exit as soon as it gets `closed`.
    this.#response.cork()
    this.#response.write(bytes)
    this.#response.uncork()
  }

  backlogBytes(): number {
    return this.#response.writableLength
  }

  beat(): void {
    this.#response.write(KEEP_ALIVE)
  }

  end(code: number, reason: string): void {
    this.#response.end(endOfStream(code, reason))
    endSoon(this.#response, this.#farewellMs)
  }
}

/**
 * Serves one control socket client, with backpressure: no request is read while a reply is pending, and a
 * watcher gets only the latest state. Invalid input closes only this connection.
 */
import type { Socket } from 'node:net'
import { inexactNumberIn, jsonSizeFault } from '../../base/options/json-text.js'
import type { Closed } from '../../cluster/events/events.js'
import type { ClusterState } from '../../membership/model/model.js'
import { answer, answerEntities, answerUnits, type Controlled } from './commands.js'
import { SocketEventFeed } from './event-feed.js'
import type { ServerLimits } from './limits.js'
import { LineReader } from './line-reader.js'
import {
  CONTROL_VERSION,
  type ControlErrorCode,
  type ControlReply,
  type ControlRequest,
  type RecordedBeats,
} from './protocol.js'
import { Recording } from './recording.js'

interface Watch {
  readonly id: number
  readonly timer: NodeJS.Timeout
  readonly feed: SocketEventFeed | undefined
  sent: ClusterState | undefined
}

export class ControlConnection {
  readonly #socket: Socket
  readonly #controlled: Controlled
  readonly #limits: ServerLimits
  readonly #lines: LineReader
  #watch: Watch | undefined
  #recording: { readonly id: number; readonly beats: Recording } | undefined
  /** The client has closed its side. */
  #hasClientEnded = false
  /** A reply is pending. Later requests wait for it, so that replies stay in order. */
  #isAnswering = false

  constructor(socket: Socket, controlled: Controlled, limits: ServerLimits) {
    this.#socket = socket
    this.#controlled = controlled
    this.#limits = limits
    this.#lines = new LineReader(limits.requestBytesMax)
    socket.on('data', (chunk: Buffer) => {
      // Discard input after the final reply. Unread input could reset the connection before the client reads
      // it.
      if (socket.writableEnded) return
      this.#lines.push(chunk)
      this.#processRequests()
    })
    socket.on('drain', () => this.#processRequests())
    socket.on('end', () => {
      this.#hasClientEnded = true
      this.#processRequests()
    })
    // A client may disconnect at any time.
    socket.on('error', () => socket.destroy())
    socket.on('close', () => this.#unsubscribe())
    socket.setTimeout(this.#limits.idleMs, () => this.#onIdle())
  }

  /** Sends an error after any queued replies, and closes the connection. */
  refuse(code: ControlErrorCode, message: string): void {
    this.#send({ id: 0, ok: false, code, message })
    this.end()
  }

  /** Sends the node's close reason to a subscriber, and closes the connection. */
  closeWith(closed: Closed): void {
    const listener = this.#watch ?? this.#recording
    this.#sendEvents()
    if (listener !== undefined) this.#send({ id: listener.id, ok: true, closed })
    this.end()
  }

  /** Closes the connection. A slow client cannot delay the node's exit. */
  end(): void {
    this.#unsubscribe()
    this.#socket.end()
    this.#socket.unref()
    setTimeout(() => this.#socket.destroy(), this.#limits.lingerMs).unref()
  }

  /** Processes buffered requests until a reply has to wait. */
  #processRequests(): void {
    while (!this.#socket.writableEnded) {
      if (this.#socket.writableNeedDrain || this.#isAnswering) {
        this.#socket.pause()
        return
      }
      const line = this.#lines.next()
      if (line === undefined) break
      this.#handleLine(line)
    }
    if (this.#socket.writableEnded) return
    if (this.#lines.isTooLong) {
      const bound = `a request may have at most ${this.#limits.requestBytesMax} bytes`
      return this.refuse('ERR_REQUEST_TOO_LONG', bound)
    }
    if (!this.#hasClientEnded) this.#socket.resume()
    else if (this.#lines.isWithinLine) this.refuse('ERR_MALFORMED_REQUEST', 'the last request was incomplete')
    // This includes watchers: in an idle cluster, a half-closed one cannot be told from a dead one.
    else this.#socket.end()
  }

  #handleLine(line: string): void {
    const sizeFault = jsonSizeFault(Buffer.byteLength(line), 'the node')
    if (sizeFault !== undefined) return this.refuse('ERR_REQUEST_TOO_LONG', sizeFault)
    const request = parse(line)
    if (request === undefined) {
      return this.refuse('ERR_MALFORMED_REQUEST', 'expected a line such as {"v":1,"id":1,"cmd":"state"}')
    }
    if (request.v !== CONTROL_VERSION) {
      const advice = `this agent uses control protocol version ${CONTROL_VERSION}; use the skein command of the same release`
      return this.refuse('ERR_UNSUPPORTED_VERSION', advice)
    }
    const inexact = request.cmd === 'entities' ? inexactNumberIn(line) : undefined
    if (inexact !== undefined) return this.refuse('ERR_MALFORMED_REQUEST', inexact)
    if (request.cmd === 'watch') this.#startWatch(request.id, request.events === true)
    else if (request.cmd === 'record') this.#startRecording(request.id)
    else if (request.cmd === 'units') void this.#sendLater(answerUnits(this.#controlled, request))
    else if (request.cmd === 'entities') void this.#sendLater(answerEntities(this.#controlled, request))
    else this.#send(answer(this.#controlled, request as ControlRequest))
  }

  async #sendLater(pending: Promise<ControlReply>): Promise<void> {
    this.#isAnswering = true
    const reply = await pending
    this.#isAnswering = false
    if (!this.#socket.writable) return
    this.#send(reply)
    this.#processRequests()
  }

  /** Sends the state now and on each change, optionally with events. Replaces an earlier watch. */
  #startWatch(id: number, withEvents: boolean): void {
    const first = answer(this.#controlled, { id, cmd: 'state' })
    this.#send(first)
    if (!first.ok) return
    this.#stopWatch()
    const timer = setInterval(() => this.#sendWatchUpdate(), this.#limits.watchIntervalMs).unref()
    const feed = withEvents
      ? new SocketEventFeed(first.state!.self.uid, this.#limits.watchedEventsMax, () => this.#sendEvents())
      : undefined
    this.#watch = { id, timer, feed, sent: first.state }
  }

  /** Sends an empty batch now, and then batches of heartbeats. Replaces an earlier recording. */
  #startRecording(id: number): void {
    const first = answer(this.#controlled, { id, cmd: 'state' })
    const cluster = this.#controlled.cluster()
    if (!first.ok || cluster === undefined) return this.#send(first)
    this.#recording?.beats.stop()
    const canSend = () => !this.#socket.writableNeedDrain
    const send = (beats: RecordedBeats) => this.#send({ id, ok: true, beats })
    const beats = new Recording(cluster, this.#limits, canSend, send)
    this.#recording = { id, beats }
    send(beats.take())
  }

  #unsubscribe(): void {
    this.#stopWatch()
    this.#recording?.beats.stop()
  }

  #stopWatch(): void {
    clearInterval(this.#watch?.timer)
    this.#watch?.feed?.stop()
  }

  #sendEvents(): void {
    const happened = this.#watch?.feed?.take()
    if (happened !== undefined) this.#send({ id: this.#watch!.id, ok: true, happened })
  }

  #sendWatchUpdate(): void {
    const watch = this.#watch
    const state = this.#controlled.cluster()?.state
    if (watch === undefined || this.#socket.writableNeedDrain) return
    const happened = watch.feed?.take()
    const isNew = state !== undefined && state !== watch.sent
    if (!isNew && happened === undefined) return
    watch.sent = state
    this.#send({ id: watch.id, ok: true, ...(isNew && { state }), ...(happened && { happened }) })
  }

  /** Only a subscriber without a backlog, or a client that awaits a reply, may stay idle. */
  #onIdle(): void {
    if (this.#socket.writableLength > 0 || this.#socket.writableEnded) this.#socket.destroy()
    else if (!this.#isAnswering && this.#watch === undefined && this.#recording === undefined)
      this.refuse('ERR_IDLE', `no request within ${this.#limits.idleMs} ms`)
  }

  #send(reply: ControlReply): void {
    this.#socket.write(`${JSON.stringify({ v: CONTROL_VERSION, ...reply })}\n`)
  }
}

/** Returns undefined unless the line is a request of some protocol version. */
function parse(line: string): { v: unknown; id: number; cmd: string; events?: unknown } | undefined {
  let value: unknown
  try {
    value = JSON.parse(line)
  } catch {
    return undefined
  }
  if (typeof value !== 'object' || value === null) return undefined
  const { v, id, cmd } = value as Record<string, unknown>
  if (!Number.isSafeInteger(id) || typeof cmd !== 'string' || v === undefined) return undefined
  return { ...value, v, id: id as number, cmd }
}

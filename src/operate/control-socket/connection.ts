/**
 * One client at the control socket. It is read only as fast as it reads: while a reply waits in this process, no further
 * request is looked at, and of a watched view only the newest state is sent. Whatever it sends can end this connection and nothing else.
 */
import type { Socket } from 'node:net'
import type { Closed } from '../../cluster/events/events.js'
import type { ClusterState } from '../../core/model/model.js'
import { answer, answerUnits, type Controlled } from './commands.js'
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
  /** The client has said its last. */
  #heardOut = false
  /** A reply is pending. Later requests wait for it, so that replies stay in order. */
  #isAnswering = false

  constructor(socket: Socket, controlled: Controlled, limits: ServerLimits) {
    this.#socket = socket
    this.#controlled = controlled
    this.#limits = limits
    this.#lines = new LineReader(limits.requestBytesMax)
    socket.on('data', (chunk: Buffer) => {
      // After the last word whatever still comes is thrown away, so that the client can read that word.
      if (socket.writableEnded) return
      this.#lines.push(chunk)
      this.#proceed()
    })
    socket.on('drain', () => this.#proceed())
    socket.on('end', () => {
      this.#heardOut = true
      this.#proceed()
    })
    // A client that goes away in the middle is its own affair.
    socket.on('error', () => socket.destroy())
    socket.on('close', () => this.#stopTelling())
    socket.setTimeout(this.#limits.idleMs, () => this.#idle())
  }

  /** Ends the connection with a reason, after what was said before. */
  refuse(code: ControlErrorCode, message: string): void {
    this.#send({ id: 0, ok: false, code, message })
    this.end()
  }

  /** The node has ended: who watches learns how. */
  farewell(closed: Closed): void {
    const listener = this.#watch ?? this.#recording
    const happened = this.#watch?.feed?.take()
    if (happened !== undefined) this.#send({ id: this.#watch!.id, ok: true, happened })
    if (listener !== undefined) this.#send({ id: listener.id, ok: true, closed })
    this.end()
  }

  /** Says nothing more. Neither a client that does not read nor one that does not close holds the node up. */
  end(): void {
    this.#stopTelling()
    this.#socket.end()
    this.#socket.unref()
    setTimeout(() => this.#socket.destroy(), this.#limits.lingerMs).unref()
  }

  /** Answers what has been read, until a reply does not go out at once. */
  #proceed(): void {
    while (!this.#socket.writableEnded) {
      if (this.#socket.writableNeedDrain || this.#isAnswering) {
        this.#socket.pause()
        return
      }
      const line = this.#lines.next()
      if (line === undefined) break
      this.#take(line)
    }
    if (this.#socket.writableEnded) return
    if (this.#lines.isTooLong) {
      const bound = `a request has at most ${this.#limits.requestBytesMax} bytes`
      return this.refuse('ERR_REQUEST_TOO_LONG', bound)
    }
    if (!this.#heardOut) this.#socket.resume()
    else if (this.#lines.isWithinLine) this.refuse('ERR_MALFORMED_REQUEST', 'the last request was not whole')
    // Also for who watches: one that has gone looks the same, and would stay for ever in a quiet cluster.
    else this.#socket.end()
  }

  #take(line: string): void {
    const request = parse(line)
    if (request === undefined) {
      return this.refuse('ERR_MALFORMED_REQUEST', 'expected a line such as {"v":1,"id":1,"cmd":"state"}')
    }
    if (request.v !== CONTROL_VERSION) {
      const way = `this agent speaks version ${CONTROL_VERSION}; use the skein command of its own release`
      return this.refuse('ERR_UNSUPPORTED_VERSION', way)
    }
    if (request.cmd === 'watch') this.#startWatch(request.id, request.events === true)
    else if (request.cmd === 'record') this.#startRecording(request.id)
    else if (request.cmd === 'units') void this.#sendLater(answerUnits(this.#controlled, request))
    else this.#send(answer(this.#controlled, request as ControlRequest))
  }

  async #sendLater(pending: Promise<ControlReply>): Promise<void> {
    this.#isAnswering = true
    const reply = await pending
    this.#isAnswering = false
    if (!this.#socket.writable) return
    this.#send(reply)
    this.#proceed()
  }

  /** Sends the state now and whenever it has changed, and what happens if that is wanted. A later watch takes the place of an earlier one. */
  #startWatch(id: number, withEvents: boolean): void {
    const first = answer(this.#controlled, { id, cmd: 'state' })
    this.#send(first)
    if (!first.ok) return
    this.#stopWatch()
    const timer = setInterval(() => this.#push(), this.#limits.watchIntervalMs).unref()
    const feed = withEvents
      ? new SocketEventFeed(first.state!.self.uid, this.#limits.watchedEventsMax)
      : undefined
    this.#watch = { id, timer, feed, sent: first.state }
  }

  /** Sends an empty batch now, and what has arrived a few times a second. A later recording takes the place of an earlier one. */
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

  #stopTelling(): void {
    this.#stopWatch()
    this.#recording?.beats.stop()
  }

  #stopWatch(): void {
    clearInterval(this.#watch?.timer)
    this.#watch?.feed?.stop()
  }

  #push(): void {
    const watch = this.#watch
    const state = this.#controlled.cluster()?.state
    if (watch === undefined || this.#socket.writableNeedDrain) return
    const happened = watch.feed?.take()
    const isNew = state !== undefined && state !== watch.sent
    if (!isNew && happened === undefined) return
    watch.sent = state
    this.#send({ id: watch.id, ok: true, ...(isNew && { state }), ...(happened && { happened }) })
  }

  /** Silence is the right thing only of who watches and has read all there was. */
  #idle(): void {
    if (this.#socket.writableLength > 0 || this.#socket.writableEnded) this.#socket.destroy()
    else if (this.#watch === undefined && this.#recording === undefined)
      this.refuse('ERR_IDLE', `no request within ${this.#limits.idleMs} ms`)
  }

  #send(reply: ControlReply): void {
    this.#socket.write(`${JSON.stringify({ v: CONTROL_VERSION, ...reply })}\n`)
  }
}

/** Undefined for what is no request of any version. */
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

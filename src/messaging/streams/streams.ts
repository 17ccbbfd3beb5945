/**
 * Multiplexes the bidirectional streams with one peer over one connection, the *large lane*, as HTTP/2 does. This table
 * opens, accepts and refuses streams, passes each incoming frame to its stream, and fails streams whose frames are lost.
 * `writer` sends all frames. They wait in the lane's `outbox` until the peer acknowledges them, so they survive a reconnect.
 *
 * A stream is in the table from its `streamOpen` frame until both sides have sent `streamEnd`, or until it is aborted,
 * usually with a `streamReset`. Its opener assigns the id and does not reuse it, so a late frame finds no stream, and is
 * ignored. Each side may send as many bytes as it has *credit*: `streamOpen` and `streamAccept` carry the initial
 * window, and `streamCredit` returns what the reader has consumed.
 *
 * `link` stands for the peer, `link.sender` names it, and `link.association` has its connections. `link.endpoint` has
 * what all peers share, such as options, handlers and the clock.
 */

import { SkeinError } from '../../base/errors.js'
import type { Frame } from '../../transport/data/lane.js'
import { CREDIT_BYTES, DataFlag, DataKind, FailureCode } from '../../wire/data-frame.js'
import type { Payload } from '../bytes.js'
import { RESERVED_TOPICS, type Topic } from '../dispatch/topics.js'
import { about, endError, forDialFault, peerText, readFailure } from '../failures.js'
import { encodeHeaders, type MessageHeaders } from '../headers.js'
import type { Link } from '../ports.js'
import type { MessageStream } from '../types.js'
import {
  AcceptedStream,
  abortedError,
  isAsyncIterable,
  OpenedStream,
  type OpenOptions,
  type Stream,
  type StreamHost,
} from './stream.js'
import { StreamHandle } from './stream-handle.js'
import { StreamWriter } from './stream-writer.js'

/** Builds the error of a stream from the words that name it, such as `stream "upload"`. */
type ErrorFactory = (stream: string) => SkeinError

export class StreamTable implements StreamHost {
  /** The streams that this node has opened, and those that the peer has. Each side has its own ids. */
  private readonly opened = new Map<number, OpenedStream>()
  private readonly accepted = new Map<number, AcceptedStream>()
  readonly writer: StreamWriter

  constructor(readonly link: Link) {
    this.writer = new StreamWriter(link)
  }

  get size(): number {
    return this.opened.size + this.accepted.size
  }

  get openedHere(): number {
    return this.opened.size
  }

  openedByApplication(): OpenedStream[] {
    return [...this.opened.values()].filter(isOfApplication)
  }

  /** Yields the topic of each application stream that the peer has open. A shutdown waits for these. */
  *acceptedTopics(): Generator<string> {
    for (const stream of this.accepted.values()) if (isOfApplication(stream)) yield stream.topic
  }

  /** The topic of the open stream that a frame belongs to. */
  topicOf(frame: Frame<Topic>): string | undefined {
    return this.streamOf(frame)?.topic
  }

  /** A frame's `correlation` is the stream id, and its flag says whether the peer is the opener. */
  private streamOf({ flags, correlation }: Frame<Topic>): Stream | undefined {
    return (flags & DataFlag.fromOpener) === 0 ? this.opened.get(correlation) : this.accepted.get(correlation)
  }

  /** A stream calls this when it is over. */
  remove(stream: Stream): void {
    if (stream.isOpener) this.opened.delete(stream.id)
    else this.accepted.delete(stream.id)
    this.writer.releaseWindows(stream)
    this.writer.lane.held = this.size
  }

  private onAdded(): void {
    this.link.endpoint.counters.streamsOpened += 1
    if (this.size === 1) this.writer.windows.onFirstStream()
    // This keeps the lane open while it has streams, even idle ones.
    this.writer.lane.held = this.size
  }

  /** A missing timeout, or one of 0, means no deadline. The cached time would be stale after a long task. */
  private deadlineAfter(timeoutMs: number | undefined): number {
    return timeoutMs ? this.link.endpoint.plane.writes.readClock() + timeoutMs : Number.POSITIVE_INFINITY
  }

  // ---- streams that this node opens

  /** Opens a stream that sends the chunks of `source`. If it throws, nothing was queued. */
  open(
    topic: string,
    source: AsyncIterable<Payload> | undefined,
    options: OpenOptions | undefined,
  ): MessageStream {
    const { link, writer } = this
    if (source !== undefined && !isAsyncIterable(source)) throw noSource(topic)
    if (options?.signal?.aborted === true) throw abortedError(topic, 'by its signal before it was opened')
    if (this.size >= link.endpoint.options.streamsMax) throw this.tooMany()
    if (writer.isFull) throw link.outboxFull(writer.lane)
    const headers = encodeHeaders(options?.headers)
    const topicNumber = link.numberOf(writer.lane, topic)
    const deadlineMs = this.deadlineAfter(options?.timeoutMs)
    const stream = new OpenedStream(this, link.endpoint.takeStreamId(), topic, deadlineMs, headers)
    stream.wasOpenedOffline = !link.association.hasSocket
    this.sendOpen(stream, topicNumber)
    stream.start(source, options)
    return new StreamHandle(stream)
  }

  /** Frames name a topic by a number that the lane assigns. */
  private sendOpen(stream: OpenedStream, topicNumber: number): void {
    this.opened.set(stream.id, stream)
    this.onAdded()
    this.writer.writeOpen(stream, topicNumber, stream.deadlineMs, stream.headers)
  }

  /**
   * A dial can find a new process at the peer's address, which gets a link of its own. This removes the streams that
   * may move there: they were opened without a connection, and their `streamOpen` is still `unwritten`.
   */
  takeUnsent(unwritten: ReadonlySet<number>): OpenedStream[] {
    const unsent = [...this.opened.values()].filter(
      (stream) => stream.wasOpenedOffline && unwritten.has(stream.id),
    )
    for (const { id } of unsent) this.opened.delete(id)
    return unsent
  }

  /** Opens the unsent streams of another link on this one. Those that do not fit fail. */
  takeOver(streams: readonly OpenedStream[]): void {
    const { association, endpoint, sender } = this.link
    for (const stream of streams) {
      const { ended } = association
      if (ended !== undefined || this.size >= endpoint.options.streamsMax)
        this.abortUnsent(stream, ended === undefined ? this.tooMany() : endError(sender, ended, 'stream'))
      if (stream.isOver) continue
      stream.moveTo(this)
      // The other link has counted this stream already.
      endpoint.counters.streamsOpened -= 1
      this.sendOpen(stream, this.writer.lane.topicNumber(stream.topic))
      if (stream.outgoing.isEnded) this.writer.writeEnd(stream)
    }
  }

  // ---- incoming frames

  /** The body of a frame is `bytes[from..to)`. `headers` are those of an opening, or describe the error of a reset. */
  onFrame(frame: Frame<Topic>, headers?: MessageHeaders): void {
    const { kind, flags, correlation, bytes, from, to } = frame
    if (kind === DataKind.streamOpen)
      return (flags & DataFlag.fromOpener) === 0 ? undefined : this.onOpen(frame, headers)
    // Stream 0 never exists. Its credit frames are pings, which measure the round trip.
    if (correlation === 0 && kind === DataKind.streamCredit) return this.writer.onPing(readWord(frame, 0))
    const stream = this.streamOf(frame)
    // The frame was sent before the peer learned that the stream is over.
    if (stream === undefined) return
    switch (kind) {
      case DataKind.streamData:
        return stream.onData(bytes, from, to)
      case DataKind.streamEnd:
        return stream.onEnd()
      case DataKind.streamAccept:
      case DataKind.streamCredit:
        return this.onCredit(stream, frame)
      case DataKind.streamReset: {
        const { code, text } = readFailure(bytes, from, to)
        return stream.onReset(code, text, headers)
      }
    }
  }

  /** Starts the handler of a stream that the peer opens, or refuses the stream. */
  private onOpen(frame: Frame<Topic>, headers: MessageHeaders | undefined): void {
    const { topic, correlation: id } = frame
    const [windowBytes, timeoutMs] = [readWord(frame, 0), readWord(frame, 1)]
    const known = this.accepted.get(id)
    if (known !== undefined) return known.onProtocolError('a second opening')
    const { endpoint } = this.link
    const { topics } = endpoint
    const handler = topic && topics.streamHandlerOf(topic)
    // `otherKindText` tells the opener if the topic has a handler for requests instead.
    if (handler === undefined)
      return this.refuse(id, FailureCode.noHandler, topics.otherKindText(topic?.name))
    if (windowBytes === undefined) return this.refuse(id, FailureCode.remoteError, 'the opening is too short')
    if (endpoint.refusesWhileLeaving(this.link) && !topic!.name.startsWith(RESERVED_TOPICS))
      return this.refuse(id, FailureCode.noHandler, endpoint.refusalText)
    if (this.writer.isFull || this.size >= endpoint.options.streamsMax) {
      const why = `there are ${this.size} streams with one peer, which is its messaging.streamsMax`
      return this.refuse(id, FailureCode.busy, why)
    }
    const stream = new AcceptedStream(this, id, topic!.name, this.deadlineAfter(timeoutMs), headers)
    this.accepted.set(id, stream)
    this.onAdded()
    stream.startTimer()
    stream.outgoing.open(windowBytes)
    // While the node starts, `handler` is a promise, because the application may still register one.
    if (typeof handler === 'function') stream.start(handler)
    else void handler.then((late) => stream.startLate(late, topics.otherKindText(stream.topic)))
  }

  private refuse(id: number, code: FailureCode, text: string): void {
    this.link.endpoint.counters.streamsReset += 1
    // If the outbox is full, the peer is not reading. It gets no answer, because each would take more memory.
    if (!this.writer.isFull) this.writer.writeReset({ id, isOpener: false }, code, text)
  }

  private onCredit(stream: Stream, frame: Frame<Topic>): void {
    const credit = readWord(frame, 0)
    const change = (readWord(frame, 1) ?? 0) | 0
    const { kind, flags } = frame
    // The last credit means that the remote handler has stopped reading.
    if (stream.isOpener && (flags & DataFlag.last) !== 0) stream.outgoing.onUnwanted()
    if (credit === undefined) return stream.onProtocolError('a credit that is too short')
    if (kind === DataKind.streamCredit) {
      // The peer may resize its window with each credit, by the signed `change`.
      this.writer.onPeerGrowth(stream, change)
      return stream.onCredit(credit, change)
    }
    if (!(stream instanceof OpenedStream))
      return stream.onProtocolError('an acceptance of a stream that it opened itself')
    this.writer.ping()
    stream.onAccept(credit)
  }

  // ---- failures of the connection. `abort` fails a stream here, and sends a reset only if it gets a `code`.

  /** The peer has lost its state of the lane. It gets resets, because earlier frames may still reach it. */
  onPeerReset(unwritten?: ReadonlySet<number>): void {
    this.writer.windows.onReset()
    for (const stream of this.allExcept(unwritten))
      stream.abort({ error: endError(this.link.sender, 'peerReset', 'stream'), code: FailureCode.closed })
  }

  /** This node has discarded the outbox of the lane, or the link has ended. */
  onOutboxDiscarded(error: () => SkeinError, unwritten?: ReadonlySet<number>): void {
    this.writer.onOutboxDiscarded()
    for (const stream of this.allExcept(unwritten)) stream.abort({ error: this.withDialCause(error()) })
  }

  /** A stream whose `streamOpen` is still `unwritten` has lost nothing, so it continues. */
  private allExcept(unwritten: ReadonlySet<number> | undefined): Stream[] {
    const opened = [...this.opened.values()].filter(({ id }) => unwritten?.has(id) !== true)
    return [...opened, ...this.accepted.values()]
  }

  /** Fails the streams that the peer has opened, because it has closed. */
  onOpenerClosed(): void {
    for (const stream of [...this.accepted.values()])
      stream.abort({ error: endError(this.link.sender, 'left', 'stream') })
  }

  /** Fails the streams that the application has opened. Resets are queued, because the peer may return. */
  onUnreachable(error: ErrorFactory): void {
    for (const stream of this.openedByApplication())
      stream.abort({ error: this.withDialCause(error(nameOf(stream))), code: FailureCode.canceled })
  }

  /**
   * Fails the application's streams whose `streamOpen` has never left this node. That frame stays in the outbox, so it
   * is rewritten as a credit for an unknown stream, which the peer ignores.
   */
  failUnsent(error: ErrorFactory): void {
    const unsent: OpenedStream[] = []
    this.link.association.large?.outbox.retagUnsent(
      DataKind.streamOpen,
      DataKind.streamCredit,
      (id) => unsent.push(this.opened.get(id)!),
      (id) => this.opened.has(id) && isOfApplication(this.opened.get(id)!),
    )
    for (const stream of unsent) this.abortUnsent(stream, this.withDialCause(error(nameOf(stream))))
  }

  /** `about` adds the peer, the topic and `maybeHandled: false`, which tells the caller that a retry is safe. */
  private abortUnsent(stream: Stream, error: SkeinError): void {
    stream.abort({ error: about(error, this.link.sender, stream.topic, false) })
  }

  /** If connecting has failed, the error says why. */
  private withDialCause(error: SkeinError): SkeinError {
    return forDialFault(error, this.link.sender, 'stream', this.link.association.dialFault)
  }

  private tooMany(): SkeinError {
    return new SkeinError(
      'ERR_SKEIN_OUTBOX_FULL',
      `there are ${this.size} streams with ${peerText(this.link.sender)}, which is the limit; this one was not opened. Wait for one to end, or raise messaging.streamsMax on both nodes`,
      { retryable: true },
    )
  }
}

/** skein's own streams have a reserved prefix. They have their own retries, and outlast an unreachable peer. */
function isOfApplication({ topic }: Stream): boolean {
  return !topic.startsWith(RESERVED_TOPICS)
}

function nameOf({ topic }: Stream): string {
  return `stream ${JSON.stringify(topic)}`
}

/** Reads the first or second 32-bit word of a frame's body. Undefined if the body is too short. */
function readWord({ bytes, from, to }: Frame<Topic>, index: 0 | 1): number | undefined {
  const at = from + index * CREDIT_BYTES
  if (to - at < CREDIT_BYTES) return undefined
  return new DataView(bytes.buffer, bytes.byteOffset).getUint32(at, true)
}

function noSource(topic: string): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_INVALID_OPTION',
    `the source of stream ${JSON.stringify(topic)} is not an AsyncIterable; nothing was opened`,
  )
}

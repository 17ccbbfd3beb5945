/**
 * Multiplexes the streams of one peer over the large lane. It routes incoming frames to their `Stream`, and
 * lets the sending streams take turns. The opener assigns the stream id and does not reuse it, so late frames
 * of a finished stream are recognized and ignored.
 */

import { SkeinError } from '../../base/errors.js'
import type { Frame, Lane } from '../../transport/data/lane.js'
import { DATA_LIMITS } from '../../transport/limits.js'
import { CREDIT_BYTES, DataFlag, DataKind, FailureCode } from '../../wire/data-frame.js'
import type { Payload } from '../bytes.js'
import { LoopPace } from '../dispatch/loop-pace.js'
import { RELAY_TOPIC, RESERVED_TOPICS, type Topic } from '../dispatch/topics.js'
import { about, endError, failureBody, forDialFault, peerText, readFailure } from '../failures.js'
import { encodeHeaders, type MessageHeaders } from '../headers.js'
import { MESSAGING_LIMITS } from '../limits.js'
import type { Link } from '../ports.js'
import type { MessageContext, MessageStream, Sender } from '../types.js'
import { JOINED_BYTES } from './chunk-queue.js'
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
import { TextBatch } from './stream-writer.js'
import { isShortText, writeFramed, writeFramedTexts } from './value-writing.js'
import { Windows } from './windows.js'

const NO_BYTES = new Uint8Array(0)
const CREDIT_BODY = new Uint8Array(2 * CREDIT_BYTES)
const SHORT_CREDIT_BODY = CREDIT_BODY.subarray(0, CREDIT_BYTES)
const CREDIT_VIEW = new DataView(CREDIT_BODY.buffer)
/**
 * Stream bytes appended to the outbox per round. The rest stays in the sources, so that other traffic can
 * interleave.
 */
const ROUND_BYTES_MAX = 4 * DATA_LIMITS.frameBodyBytesMax

/** The fields that identify a stream in a frame. */
type StreamName = Pick<Stream, 'id' | 'isOpener'>

/** Stream 0 never exists. Its credit frames measure the round trip. */
const NO_STREAM: StreamName = { id: 0, isOpener: false }
const PING = 1
const PONG = 2

export class StreamTable implements StreamHost {
  private readonly opened = new Map<number, OpenedStream>()
  private readonly accepted = new Map<number, AcceptedStream>()
  /** Streams with credit, served round-robin with one frame each. */
  private ready: Stream[] = []
  /**
   * The end position and size of the current round. A new round starts once the lane has written this one.
   */
  private roundEnd = 0
  private roundBytes = 0
  private readonly windows = new Windows()
  /** The sum by which the peer has enlarged the windows of the open streams. */
  private peerGrowthBytes = 0
  /** Flushed before any other data, end or reset, which keeps their order. */
  private readonly batch = new TextBatch((stream, texts, reservedBytes) => {
    stream.outgoing.refund(reservedBytes - this.frame(stream, texts, reservedBytes))
    // Safety: a step now could overtake the write that has caused this flush. The lane's flush serves the queue.
    this.enqueue(stream)
  })

  constructor(private readonly link: Link) {}

  get peer(): Sender {
    return this.link.sender
  }

  get from(): Sender {
    return this.link.from
  }

  get timers(): StreamHost['timers'] {
    return this.link.endpoint.plane
  }

  get contextHost(): StreamHost['contextHost'] {
    return this.link.endpoint.contextHost
  }

  get meter(): StreamHost['meter'] {
    return this.link.endpoint.topics.meter
  }

  get openedHere(): number {
    return this.opened.size
  }

  /** The streams that the application has opened here. */
  own(): OpenedStream[] {
    return [...this.opened.values()].filter(isOfApplication)
  }

  /** Opens a stream. If it throws, nothing was queued. */
  open(
    topic: string,
    source: AsyncIterable<Payload> | undefined,
    options: OpenOptions | undefined,
  ): MessageStream {
    if (source !== undefined && !isAsyncIterable(source)) throw noSource(topic)
    const signal = options?.signal ?? undefined
    if (signal?.aborted === true) throw abortedError(topic, 'by its signal before it was opened')
    if (this.size >= this.link.endpoint.options.streamsMax) throw this.tooMany()
    const { lane } = this
    if (this.isFull(lane)) throw this.link.outboxFull(lane)
    const headers = encodeHeaders(options?.headers)
    const number = this.link.numberOf(lane, topic)
    const deadlineMs = this.deadlineAfter(options?.timeoutMs)
    const stream = new OpenedStream(this, this.link.endpoint.takeStreamId(), topic, deadlineMs, headers)
    stream.isOfOutage = !this.link.association.hasSocket
    this.add(stream, number)
    stream.start(source, options)
    return new StreamHandle(stream)
  }

  /** Removes the `unwritten` streams that were opened without a connection, for `takeOver` by another link. */
  takeUnsent(unwritten: ReadonlySet<number>): OpenedStream[] {
    const unsent = [...this.opened.values()].filter(({ id, isOfOutage }) => isOfOutage && unwritten.has(id))
    for (const { id } of unsent) this.opened.delete(id)
    return unsent
  }

  /** Opens the unsent streams of another link on this one. Those that do not fit fail. */
  takeOver(streams: readonly OpenedStream[]): void {
    const { association, endpoint } = this.link
    for (const stream of streams) {
      const { ended } = association
      if (ended !== undefined || this.size >= endpoint.options.streamsMax) {
        const error = ended === undefined ? this.tooMany() : endError(this.peer, ended, 'stream')
        stream.abort({ error: about(error, this.peer, stream.topic, false) })
      }
      if (stream.isOver) continue
      stream.moveTo(this)
      endpoint.counters.streamsOpened -= 1
      this.add(stream, this.lane.topicNumber(stream.topic))
      if (stream.outgoing.isEnded) this.writeEnd(stream)
    }
  }

  private add(stream: OpenedStream, topicNumber: number): void {
    this.opened.set(stream.id, stream)
    this.noteOpened()
    // Ping first, so that the answer does not wait behind the handler's data.
    const nowMs = this.link.endpoint.plane.nowMs()
    this.ping(nowMs)
    if (stream.headers !== undefined) this.link.writeHeaders(this.lane, stream.headers)
    const leftMs = Math.max(1, Math.ceil(stream.deadlineMs - nowMs))
    const timeoutMs = Number.isFinite(leftMs) ? Math.min(leftMs, MESSAGING_LIMITS.timeoutMsMax) : 0
    this.writeCredit(stream, DataKind.streamOpen, stream.window.initialBytes, topicNumber, timeoutMs)
  }

  /** A missing timeout, or one of 0, means no deadline. The time of the turn would be stale after a long task. */
  private deadlineAfter(timeoutMs: number | undefined): number {
    return timeoutMs ? this.timers.writes.readClock() + timeoutMs : Number.POSITIVE_INFINITY
  }

  onFrame(
    { kind, flags, topic, correlation, bytes, from, to }: Frame<Topic>,
    headers?: MessageHeaders,
  ): void {
    // Whether this node opened the stream. The flag describes the frame's sender.
    const isOpener = (flags & DataFlag.fromOpener) === 0
    if (kind === DataKind.streamOpen) {
      const timeoutMs = readCredit(bytes, from + CREDIT_BYTES, to)
      if (!isOpener) this.onOpen(topic, correlation, readCredit(bytes, from, to), timeoutMs, headers)
      return
    }
    if (correlation === 0 && kind === DataKind.streamCredit) return this.onPing(readCredit(bytes, from, to))
    const stream = isOpener ? this.opened.get(correlation) : this.accepted.get(correlation)
    // The frame was sent before the peer learned that the stream is over.
    if (stream === undefined) return
    switch (kind) {
      case DataKind.streamData:
        return stream.onData(bytes, from, to)
      case DataKind.streamEnd:
        return stream.onEnd()
      case DataKind.streamAccept:
      case DataKind.streamCredit:
        if (isOpener && (flags & DataFlag.last) !== 0) stream.outgoing.onUnwanted()
        return this.onCredit(stream, kind, bytes, from, to)
      case DataKind.streamReset: {
        const { code, text } = readFailure(bytes, from, to)
        return stream.onReset(code, text, headers)
      }
    }
  }

  /** The topic of the open stream that a frame belongs to. */
  topicOf({ flags, correlation }: Frame<Topic>): string | undefined {
    const streams = (flags & DataFlag.fromOpener) === 0 ? this.opened : this.accepted
    return streams.get(correlation)?.topic
  }

  /** True if the frame belongs to an open stream that tunnels a relayed lane. */
  isOfTunnel(frame: Frame<Topic>): boolean {
    return frame.kind !== DataKind.streamOpen && this.topicOf(frame) === RELAY_TOPIC
  }

  /** Serves the ready streams while the large lane has room. */
  pump(): void {
    const { lane } = this
    while (this.ready.length > 0 && this.hasRoom(lane)) {
      const stream = this.ready.shift()!
      stream.outgoing.isQueued = false
      if (stream.isOver) continue
      stream.outgoing.step()
      this.enqueue(stream)
    }
  }

  /**
   * Fails the streams after the peer restarted its outbox, except those whose opening is `unwritten`. Resets are
   * sent, since earlier frames may still reach it.
   */
  onPeerReset(unwritten?: ReadonlySet<number>): void {
    this.windows.onReset()
    const error = () => endError(this.peer, 'peerReset', 'stream')
    for (const stream of this.all(unwritten)) stream.abort({ error: error(), code: FailureCode.closed })
  }

  /** Fails the streams that this node has opened, as its requests fail. Resets are queued, since the peer may return. */
  onUnreachable(error: (what: string) => SkeinError): void {
    for (const stream of this.own())
      stream.abort({ error: this.explained(error(whatOf(stream))), code: FailureCode.canceled })
  }

  /** Fails the streams whose opening has never left this node. It becomes a credit, which the peer ignores. */
  withdrawUnsent(error: (what: string) => SkeinError): void {
    const unsent: OpenedStream[] = []
    this.link.association.large?.outbox.retagUnsent(
      DataKind.streamOpen,
      DataKind.streamCredit,
      (id) => unsent.push(this.opened.get(id)!),
      (id) => this.opened.has(id) && isOfApplication(this.opened.get(id)!),
    )
    for (const stream of unsent)
      stream.abort({ error: about(this.explained(error(whatOf(stream))), this.peer, stream.topic, false) })
  }

  end(error: () => SkeinError, unwritten?: ReadonlySet<number>): void {
    this.windows.onReset()
    this.roundEnd = 0
    this.roundBytes = 0
    for (const stream of this.all(unwritten)) stream.abort({ error: this.explained(error()) })
  }

  /** Fails the streams that the peer has opened, because it has closed. */
  onOpenerClosed(): void {
    const error = () => endError(this.peer, 'left', 'stream')
    for (const stream of [...this.accepted.values()]) stream.abort({ error: error() })
  }

  private explained(error: SkeinError): SkeinError {
    return forDialFault(error, this.peer, 'stream', this.link.association.dialFault)
  }

  /** Yields the topic of each application stream that the peer has open. */
  *owed(): Generator<string> {
    for (const stream of this.accepted.values()) if (isOfApplication(stream)) yield stream.topic
  }

  // ---- StreamHost

  /** True if the lane has room and no stream is waiting for it. */
  get isFree(): boolean {
    return this.ready.length === 0 && this.hasRoom(this.lane)
  }

  get initialWindowBytes(): number {
    const { fullWindowStreamsMax, streamWindowBytes, streamSmallWindowBytes } = MESSAGING_LIMITS
    return this.size < fullWindowStreamsMax ? streamWindowBytes : streamSmallWindowBytes
  }

  paceFor(topic: string): LoopPace | undefined {
    const { backlog } = this.link.endpoint
    return backlog.isTimed && !topic.startsWith(RESERVED_TOPICS) ? new LoopPace(backlog) : undefined
  }

  schedule(stream: Stream): void {
    this.enqueue(stream)
    this.pump()
  }

  accept(stream: Stream): void {
    this.writeCredit(stream, DataKind.streamAccept, stream.window.initialBytes)
    this.ping(this.link.endpoint.plane.nowMs())
  }

  grant(stream: Stream, bytes: number, hasWaited: boolean): void {
    if (stream.incoming.isEnded) return this.writeCredit(stream, DataKind.streamCredit, bytes)
    const nowMs = this.link.endpoint.plane.nowMs()
    const change = this.windows.resize(stream.window, bytes, hasWaited, nowMs)
    stream.incoming.resize(change)
    this.writeCredit(stream, DataKind.streamCredit, bytes, 0, change)
    this.ping(nowMs)
  }

  forget(stream: Stream): void {
    if (stream.isOpener) this.opened.delete(stream.id)
    else this.accepted.delete(stream.id)
    this.windows.release(stream.window)
    this.notePeerGrowth(stream, -stream.peerGrowthBytes)
    this.updateLaneHold()
  }

  noteReset(): void {
    this.link.endpoint.counters.streamsReset += 1
  }

  follow(topic: string, result: Promise<unknown>): Promise<unknown> {
    if (topic.startsWith(RESERVED_TOPICS)) return result
    const { finish } = this.link.endpoint.topics.running.start(topic)
    result.then(finish, finish)
    return result
  }

  handlerFailed(error: unknown, context: MessageContext): void {
    this.link.endpoint.handlerFailed(error, context)
  }

  writeData(stream: Stream, bytes: Uint8Array, from: number, to: number): void {
    this.batch.flush()
    if (this.link.association.ended !== undefined) return
    const { lane } = this
    const at = openData(lane, stream, to - from)
    lane.outbox.segmentBytes().set(to - from === bytes.length ? bytes : bytes.subarray(from, to), at)
    this.closeData(lane, to - from)
  }

  writeValue(stream: Stream, payload: Payload, bytesMax: number): number {
    const { lane, batch } = this
    if (lane.isDirty && isShortText(payload)) {
      batch.add(stream, payload, bytesMax)
      lane.beforeFlush = batch.flush
      return bytesMax
    }
    batch.flush()
    return this.frame(stream, payload, bytesMax)
  }

  private frame(stream: Stream, values: Payload | readonly string[], bytesMax: number): number {
    if (this.link.association.ended !== undefined) return bytesMax
    const { lane } = this
    const at = openData(lane, stream, bytesMax)
    const target = lane.outbox.segmentBytes()
    const bytes = Array.isArray(values)
      ? writeFramedTexts(target, at, values, bytesMax)
      : writeFramed(target, at, values as Payload, bytesMax)
    this.closeData(lane, bytes)
    return bytes
  }

  private closeData(lane: Lane<Topic>, bytes: number): void {
    lane.outbox.extend(bytes)
    this.link.queued(lane)
    this.roundBytes += bytes
    this.roundEnd = lane.outbox.endPosition
  }

  writeEnd(stream: StreamName): void {
    this.batch.flush()
    this.write(stream, DataKind.streamEnd, NO_BYTES)
  }

  writeInputClosed(stream: StreamName, bytes: number): void {
    CREDIT_VIEW.setUint32(0, bytes, true)
    this.write(stream, DataKind.streamCredit, SHORT_CREDIT_BODY, 0, DataFlag.last)
  }

  writeReset(stream: StreamName, code: FailureCode, text: string, error?: unknown): void {
    this.batch.flush()
    this.link.writeErrorDetails(this.lane, code, error)
    this.write(stream, DataKind.streamReset, failureBody(code, text))
  }

  /**
   * The body is the credit as a u32, then `extra` as an i32, unless that is 0. It is the timeout in
   * `streamOpen`, and the change of the window in `streamCredit`.
   */
  private writeCredit(stream: StreamName, kind: DataKind, bytes: number, topic = 0, extra = 0): void {
    CREDIT_VIEW.setUint32(0, bytes, true)
    CREDIT_VIEW.setInt32(CREDIT_BYTES, extra, true)
    this.write(stream, kind, extra === 0 ? SHORT_CREDIT_BODY : CREDIT_BODY, topic)
  }

  private onCredit(stream: Stream, kind: DataKind, bytes: Uint8Array, from: number, to: number): void {
    const credit = readCredit(bytes, from, to)
    if (credit === undefined) return stream.breach('a credit that is too short')
    if (kind === DataKind.streamCredit) {
      const change = (readCredit(bytes, from + CREDIT_BYTES, to) ?? 0) | 0
      this.notePeerGrowth(stream, change)
      return stream.onCredit(credit, change)
    }
    if (!(stream instanceof OpenedStream))
      return stream.breach('an acceptance of a stream that it opened itself')
    this.ping(this.link.endpoint.plane.nowMs())
    stream.onAccept(credit)
  }

  private ping(nowMs: number): void {
    if (this.windows.wantsPing(nowMs, this.lane.isOpen))
      this.writeCredit(NO_STREAM, DataKind.streamCredit, PING)
  }

  private onPing(value: number | undefined): void {
    if (value === PONG) this.windows.onPong(this.link.endpoint.plane.nowMs())
    else if (value === PING && !this.isFull(this.lane))
      this.writeCredit(NO_STREAM, DataKind.streamCredit, PONG)
  }

  /** Lets the lane's send window grow with the windows of its streams. */
  private notePeerGrowth(stream: Stream, change: number): void {
    if (change === 0) return
    stream.peerGrowthBytes += change
    this.peerGrowthBytes += change
    const wanted = Math.min(this.peerGrowthBytes, MESSAGING_LIMITS.streamGrowthBytesMax)
    this.lane.outbox.windowBytes = Math.max(wanted, DATA_LIMITS.unackedBytesMax)
  }

  private get lane(): Lane<Topic> {
    return this.link.lane('large')
  }

  private get size(): number {
    return this.opened.size + this.accepted.size
  }

  /** `except` has ids of streams that this node has opened. */
  private all(except?: ReadonlySet<number>): Stream[] {
    const opened = [...this.opened.values()].filter(({ id }) => except?.has(id) !== true)
    return [...opened, ...this.accepted.values()]
  }

  private write(
    stream: StreamName,
    kind: DataKind,
    body: Uint8Array,
    topic = 0,
    flags = stream.isOpener ? DataFlag.fromOpener : DataFlag.none,
  ): void {
    // Nothing would release this frame's memory from the budget.
    if (this.link.association.ended !== undefined) return
    const { lane } = this
    lane.outbox.append(kind, flags, topic, stream.id, body)
    this.link.queued(lane)
  }

  private onOpen(
    topic: Topic | undefined,
    id: number,
    windowBytes: number | undefined,
    timeoutMs: number | undefined,
    headers: MessageHeaders | undefined,
  ): void {
    const known = this.accepted.get(id)
    if (known !== undefined) return known.breach('a second opening')
    const { topics } = this.link.endpoint
    const handler = topic && topics.streamHandlerOf(topic)
    if (handler === undefined)
      return this.refuse(id, FailureCode.noHandler, topics.otherKindText(topic?.name))
    if (windowBytes === undefined) return this.refuse(id, FailureCode.remoteError, 'the opening is too short')
    if (this.link.endpoint.refusesWhileLeaving(this.link) && !topic!.name.startsWith(RESERVED_TOPICS))
      return this.refuse(id, FailureCode.noHandler, this.link.endpoint.refusalText)
    // With a full outbox the peer is not reading, so even an accept frame would grow memory without bound.
    if (this.isFull(this.lane)) return this.noteReset()
    if (this.size >= this.link.endpoint.options.streamsMax)
      return this.refuse(
        id,
        FailureCode.busy,
        `there are ${this.size} streams with one peer, which is its messaging.streamsMax`,
      )
    const stream = new AcceptedStream(this, id, topic!.name, this.deadlineAfter(timeoutMs), headers)
    this.accepted.set(id, stream)
    this.noteOpened()
    stream.startTimer()
    stream.outgoing.open(windowBytes)
    if (typeof handler === 'function') stream.start(handler)
    else void handler.then((late) => stream.startLate(late, topics.otherKindText(stream.topic)))
  }

  private refuse(id: number, code: FailureCode, text: string): void {
    this.noteReset()
    // Bound memory if the peer keeps opening streams without reading the resets.
    if (!this.isFull(this.lane)) this.writeReset({ id, isOpener: false }, code, text)
  }

  private enqueue(stream: Stream): void {
    const { outgoing } = stream
    if (outgoing.isQueued || !outgoing.isReady) return
    outgoing.isQueued = true
    this.ready.push(stream)
  }

  private noteOpened(): void {
    this.link.endpoint.counters.streamsOpened += 1
    if (this.size === 1) this.windows.onFirstStream()
    this.updateLaneHold()
  }

  /** Keeps the lane open while it has streams, even idle ones. */
  private updateLaneHold(): void {
    this.lane.held = this.size
  }

  private hasRoom(lane: Lane<Topic>): boolean {
    const { endPosition, unsentBytes, unackedBytes } = lane.outbox
    // Large windows must not fill the outbox, which would refuse other streams and messages.
    if (this.peerGrowthBytes > 0 && 2 * unackedBytes > this.link.endpoint.options.largeOutboxBytesMax)
      return false
    if (unackedBytes > this.link.endpoint.budget.shareBytes / 2) return false
    if (endPosition - unsentBytes >= this.roundEnd) this.roundBytes = 0
    return this.roundBytes < ROUND_BYTES_MAX
  }

  private isFull(lane: Lane<Topic>): boolean {
    const { outboxMessagesMax, largeOutboxBytesMax } = this.link.endpoint.options
    const { unackedFrames, unackedBytes } = lane.outbox
    return unackedFrames >= outboxMessagesMax || unackedBytes >= largeOutboxBytesMax
  }

  private tooMany(): SkeinError {
    return new SkeinError(
      'ERR_SKEIN_OUTBOX_FULL',
      `there are ${this.size} streams with ${peerText(this.peer)}, which is the limit; this one was not opened. Wait for one to end, or raise messaging.streamsMax on both nodes`,
      { retryable: true },
    )
  }
}

/** Consecutive small chunks and values share a frame. */
function openData({ outbox }: Lane<Topic>, { id, isOpener }: Stream, bytesMax: number): number {
  return outbox.openData(DataKind.streamData, isOpener ? DataFlag.fromOpener : 0, id, bytesMax, JOINED_BYTES)
}

/** skein's own streams have their own retries, and wait for `unreachableTimeoutMs`. */
function isOfApplication({ topic }: Stream): boolean {
  return !topic.startsWith(RESERVED_TOPICS)
}

function whatOf({ topic }: Stream): string {
  return `stream ${JSON.stringify(topic)}`
}

function readCredit(bytes: Uint8Array, from: number, to: number): number | undefined {
  if (to - from < CREDIT_BYTES) return undefined
  return new DataView(bytes.buffer, bytes.byteOffset).getUint32(from, true)
}

function noSource(topic: string): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_INVALID_OPTION',
    `the source of stream ${JSON.stringify(topic)} is not an AsyncIterable; nothing was opened`,
  )
}

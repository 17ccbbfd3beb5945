/**
 * Writes the frames of all streams with one peer to the large lane.
 *
 * - Data: the streams that have credit take turns, with one frame each, while the lane has room.
 * - Credit: a stream returns it as its reader consumes data. Pings measure the round trip, from which `Windows` sizes
 *   the receive windows.
 */

import type { Lane } from '../../transport/data/lane.js'
import { DATA_LIMITS } from '../../transport/limits.js'
import { CREDIT_BYTES, DataFlag, DataKind, type FailureCode } from '../../wire/data-frame.js'
import type { Payload } from '../bytes.js'
import type { Topic } from '../dispatch/topics.js'
import { failureBody } from '../failures.js'
import { MESSAGING_LIMITS } from '../limits.js'
import type { Link } from '../ports.js'
import { JOINED_BYTES } from './chunk-queue.js'
import type { IncomingHalf } from './incoming.js'
import type { OutgoingHalf } from './outgoing.js'
import { isShortText, writeFramed, writeFramedTexts } from './value-writing.js'
import { type ReceiveWindow, Windows } from './windows.js'

const NO_BYTES = new Uint8Array(0)
const CREDIT_BODY = new Uint8Array(2 * CREDIT_BYTES)
const SHORT_CREDIT_BODY = CREDIT_BODY.subarray(0, CREDIT_BYTES)
const CREDIT_VIEW = new DataView(CREDIT_BODY.buffer)
/**
 * Stream bytes appended to the outbox per round. The rest stays in the sources, so that other traffic can
 * interleave.
 */
const ROUND_BYTES_MAX = 4 * DATA_LIMITS.frameBodyBytesMax
/** The most credit that a batch reserves. A character reserves three bytes, so ASCII fills about one joined frame. */
const RESERVED_BYTES_MAX = 3 * JOINED_BYTES

/** The fields that identify a stream in a frame. */
interface StreamName {
  readonly id: number
  readonly isOpener: boolean
}

interface Stream extends StreamName {
  readonly topic: string
  readonly isOver: boolean
  readonly incoming: IncomingHalf
  readonly outgoing: OutgoingHalf
  readonly window: ReceiveWindow
  peerGrowthBytes: number
}

/** Stream 0 never exists. Its credit frames measure the round trip. */
const NO_STREAM: StreamName = { id: 0, isOpener: false }
const PING = 1
const PONG = 2

export class StreamWriter {
  readonly windows = new Windows()
  /** Streams with credit, served round-robin with one frame each. */
  private ready: Stream[] = []
  /**
   * The end position and size of the current round. A new round starts once the lane has written this one.
   */
  private roundEnd = 0
  private roundBytes = 0
  /** The sum by which the peer has enlarged the windows of the open streams. */
  private peerGrowthBytes = 0
  /** Flushed before any other data, end or reset, which keeps their order. */
  private readonly batch = new TextBatch((stream, texts, reservedBytes) => {
    stream.outgoing.refund(reservedBytes - this.frame(stream, texts, reservedBytes))
    // Safety: a step now could overtake the write that has caused this flush. The lane's flush serves the queue.
    this.enqueue(stream)
  })

  constructor(private readonly link: Link) {}

  get lane(): Lane<Topic> {
    return this.link.lane('large')
  }

  /** True if the outbox has reached its limits, because the peer does not read. */
  get isFull(): boolean {
    const { outboxMessagesMax, largeOutboxBytesMax } = this.link.endpoint.options
    const { unackedFrames, unackedBytes } = this.lane.outbox
    return unackedFrames >= outboxMessagesMax || unackedBytes >= largeOutboxBytesMax
  }

  /** The lane has a new outbox, in which the former positions mean nothing. */
  onOutboxDiscarded(): void {
    this.windows.onReset()
    this.roundEnd = 0
    this.roundBytes = 0
  }

  // ---- data

  /** True if the lane has room and no stream is waiting for it. */
  get isFree(): boolean {
    return this.ready.length === 0 && this.hasRoom(this.lane)
  }

  schedule(stream: Stream): void {
    this.enqueue(stream)
    this.pump()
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

  private enqueue(stream: Stream): void {
    const { outgoing } = stream
    if (outgoing.isQueued || !outgoing.isReady) return
    outgoing.isQueued = true
    this.ready.push(stream)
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

  // ---- the start and the end of a stream

  writeOpen(stream: Stream, topicNumber: number, deadlineMs: number, headers: Uint8Array | undefined): void {
    // Ping first, so that the answer does not wait behind the handler's data.
    const nowMs = this.link.endpoint.plane.nowMs()
    this.ping(nowMs)
    if (headers !== undefined) this.link.writeHeaders(this.lane, headers)
    const leftMs = Math.max(1, Math.ceil(deadlineMs - nowMs))
    const timeoutMs = Number.isFinite(leftMs) ? Math.min(leftMs, MESSAGING_LIMITS.timeoutMsMax) : 0
    this.writeCredit(stream, DataKind.streamOpen, stream.window.initialBytes, topicNumber, timeoutMs)
  }

  writeAccept(stream: Stream): void {
    this.writeCredit(stream, DataKind.streamAccept, stream.window.initialBytes)
    this.ping()
  }

  writeEnd(stream: StreamName): void {
    this.batch.flush()
    this.write(stream, DataKind.streamEnd, NO_BYTES)
  }

  /** Returns the last credit, and tells the opener to close its source. */
  writeInputClosed(stream: StreamName, bytes: number): void {
    CREDIT_VIEW.setUint32(0, bytes, true)
    this.write(stream, DataKind.streamCredit, SHORT_CREDIT_BODY, 0, DataFlag.last)
  }

  writeReset(stream: StreamName, code: FailureCode, text: string, error?: unknown): void {
    this.batch.flush()
    this.link.writeErrorDetails(this.lane, code, error)
    this.write(stream, DataKind.streamReset, failureBody(code, text))
  }

  // ---- credit and windows

  grant(stream: Stream, bytes: number, hasWaited: boolean): void {
    if (stream.incoming.isEnded) return this.writeCredit(stream, DataKind.streamCredit, bytes)
    const nowMs = this.link.endpoint.plane.nowMs()
    const change = this.windows.resize(stream.window, bytes, hasWaited, nowMs)
    stream.incoming.resize(change)
    this.writeCredit(stream, DataKind.streamCredit, bytes, 0, change)
    this.ping(nowMs)
  }

  /** Lets the lane's send window grow with the windows of its streams. */
  onPeerGrowth(stream: Stream, change: number): void {
    if (change === 0) return
    stream.peerGrowthBytes += change
    this.peerGrowthBytes += change
    const wanted = Math.min(this.peerGrowthBytes, MESSAGING_LIMITS.streamGrowthBytesMax)
    this.lane.outbox.windowBytes = Math.max(wanted, DATA_LIMITS.unackedBytesMax)
  }

  /** Releases what the windows of both directions have grown by. */
  releaseWindows(stream: Stream): void {
    this.windows.release(stream.window)
    this.onPeerGrowth(stream, -stream.peerGrowthBytes)
  }

  /** Sends a ping, if one is due. */
  ping(nowMs = this.link.endpoint.plane.nowMs()): void {
    if (this.windows.wantsPing(nowMs, this.lane.isOpen))
      this.writeCredit(NO_STREAM, DataKind.streamCredit, PING)
  }

  onPing(value: number | undefined): void {
    if (value === PONG) this.windows.onPong(this.link.endpoint.plane.nowMs())
    else if (value === PING && !this.isFull) this.writeCredit(NO_STREAM, DataKind.streamCredit, PONG)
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
}

/** Consecutive small chunks and values share a frame. */
function openData({ outbox }: Lane<Topic>, { id, isOpener }: Stream, bytesMax: number): number {
  return outbox.openData(DataKind.streamData, isOpener ? DataFlag.fromOpener : 0, id, bytesMax, JOINED_BYTES)
}

/**
 * Collects the short text values that one stream yields while its lane waits for a flush. Speed: they then share one
 * UTF-8 conversion and one append to the outbox, which together cost about half as much as a value's JSON.
 */
class TextBatch {
  #stream: Stream | undefined
  #texts: string[] = []
  #reservedBytes = 0

  constructor(
    private readonly write: (stream: Stream, texts: readonly string[], reservedBytes: number) => void,
  ) {}

  /** The stream has spent `bytesMax` of its credit on this text. */
  add(stream: Stream, text: string, bytesMax: number): void {
    if (stream !== this.#stream || this.#reservedBytes + bytesMax > RESERVED_BYTES_MAX) this.flush()
    this.#stream = stream
    this.#texts.push(text)
    this.#reservedBytes += bytesMax
  }

  readonly flush = (): void => {
    const [stream, texts, reservedBytes] = [this.#stream, this.#texts, this.#reservedBytes]
    if (stream === undefined) return
    this.#stream = undefined
    this.#texts = []
    this.#reservedBytes = 0
    this.write(stream, texts, reservedBytes)
  }
}

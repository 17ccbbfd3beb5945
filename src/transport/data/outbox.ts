/**
 * The sending half of a lane: frames are encoded into segments and stay there until the peer has acknowledged them, so
 * that a new socket goes on where the last one has failed. Positions count bytes of whole frames since the epoch began.
 *
 *   acked <= boundary <= sent <= end;   [acked, end) is in the segments
 */
import { utf8BytesMax, writeUtf8 } from '../../platform/utf8.js'
import {
  BODY_AT,
  CORRELATION_AT,
  DATA_HEADER_BYTES,
  DATA_OVERHEAD_BYTES,
  KIND_AT,
  type Lane,
  SEQUENCE_AT,
  TOPIC_AT,
} from '../../wire/data-frame.js'
import type { LaneSocket } from '../lane-socket.js'
import { DATA_LIMITS } from '../limits.js'
import { eachFrame, frameEnd, type UnackedFrame } from './kept-frames.js'
import type { Segment, SegmentPool } from './segments.js'

const SIZES_LAST = DATA_LIMITS.segmentBytes.length - 1
/** Below this a loop is quicker than `TypedArray.set`. */
const LOOP_BYTES_MAX = 16

export class Outbox {
  /** Frames of this epoch, ever. */
  frames = 0
  /** Where the last of them begins. */
  private lastAt = 0
  private segments: Segment[] = []
  private current: Segment | undefined
  private sendIndex = 0
  private nextSize = 0
  private end = 0
  private sent = 0
  /** The last position at or before `sent` that is known to lie between two frames. */
  private boundary = 0
  private acked = 0
  private ackedFrames = 0
  /** The farthest that any socket was given. */
  private sentMost = 0
  /** A frame outside of the stream, and how much of it is out; goes between two frames. */
  private aside: Uint8Array | undefined
  private asideSent = 0
  private greeting: Uint8Array | undefined

  constructor(
    private readonly lane: Lane,
    private readonly pool: SegmentPool,
    /** Never used twice by one incarnation: a peer that remembers another one starts over. */
    public epoch: number,
  ) {}

  /** Where the stream ends so far, and up to where the peer has taken it. */
  get endPosition(): number {
    return this.end
  }

  get ackedPosition(): number {
    return this.acked
  }

  /** What lies behind this has never left. */
  get sentMostPosition(): number {
    return this.sentMost
  }

  get unsentBytes(): number {
    return this.end - this.sent
  }

  get unackedBytes(): number {
    return this.end - this.acked
  }

  get unackedFrames(): number {
    return this.frames - this.ackedFrames
  }

  /** Nothing of this epoch was ever given to a socket. */
  get isFresh(): boolean {
    return this.sentMost === 0
  }

  get hasAcknowledged(): boolean {
    return this.acked > 0
  }

  get hasWork(): boolean {
    return this.aside !== undefined || this.sent < this.end
  }

  /** One more frame with such a body stays within these bounds. */
  hasRoom(bodyBytes: number, bytesMax: number, framesMax: number): boolean {
    const bytes = this.end - this.acked + bodyBytes + DATA_OVERHEAD_BYTES
    return bytes <= bytesMax && this.frames - this.ackedFrames < framesMax
  }

  /** Appends a frame. The caller has checked the bounds; a body is at most `frameBodyBytesMax` long. */
  append(
    kind: number,
    flags: number,
    topic: number,
    correlation: number,
    body: Uint8Array,
    from: number,
    to: number,
  ): void {
    const at = this.reserve(kind, flags, topic, correlation, to - from)
    const bytes = this.current!.bytes
    if (to - from <= LOOP_BYTES_MAX) {
      for (let read = from, write = at; read < to; read += 1, write += 1) bytes[write] = body[read]!
    } else if (from === 0 && to === body.length) {
      bytes.set(body, at)
    } else {
      bytes.set(new Uint8Array(body.buffer, body.byteOffset + from, to - from), at)
    }
  }

  /** The same for all of `body`, whose length the caller has at hand. */
  appendWhole(
    kind: number,
    flags: number,
    topic: number,
    correlation: number,
    body: Uint8Array,
    length: number,
  ): void {
    const at = this.reserve(kind, flags, topic, correlation, length)
    if (length > 0) this.current!.bytes.set(body, at)
  }

  /** Appends a frame and encodes `text` straight into it. The caller has checked the bounds for `utf8BytesMax`. */
  appendText(kind: number, flags: number, topic: number, correlation: number, text: string): void {
    const sizeMax = DATA_OVERHEAD_BYTES + utf8BytesMax(text)
    let segment = this.current
    if (segment === undefined || segment.end + sizeMax > segment.capacity) segment = this.grow(sizeMax)
    this.reserve(kind, flags, topic, correlation, writeUtf8(segment.bytes, segment.end + BODY_AT, text))
  }

  /**
   * Adds to the body of the last frame, up to `bodyMax` bytes; for streams of bytes, which may be cut anywhere. False where that is another kind of
   * frame, or has no room, or is the first that waits: the caller appends one. So whoever reads as it comes gets what was written first as it was.
   */
  extend(
    kind: number,
    flags: number,
    correlation: number,
    body: Uint8Array,
    from: number,
    to: number,
    bodyMax: number,
  ): boolean {
    const segment = this.current
    if (segment === undefined || this.lastAt <= this.sentMost) return false
    const { view, bytes, end } = segment
    const at = this.lastAt - segment.base
    const length = view.getUint32(at, true) + to - from
    const isSame =
      view.getUint32(at + KIND_AT, true) === (kind | (flags << 8) | (this.lane << 16)) &&
      view.getUint32(at + CORRELATION_AT, true) === correlation
    if (!isSame || length > DATA_HEADER_BYTES + bodyMax || end + to - from > bytes.length) return false
    bytes.set(body.subarray(from, to), end)
    view.setUint32(at, length, true)
    segment.end += to - from
    this.end += to - from
    return true
  }

  /** Appends a frame whose body the caller fills in at once: it begins at the offset returned, in `segmentBytes()`. */
  reserve(kind: number, flags: number, topic: number, correlation: number, bodyBytes: number): number {
    const size = DATA_OVERHEAD_BYTES + bodyBytes
    let segment = this.current
    if (segment === undefined || segment.end + size > segment.capacity) segment = this.grow(size)
    const at = segment.end
    const { view } = segment
    this.frames += 1
    this.lastAt = this.end
    view.setUint32(at, DATA_HEADER_BYTES + bodyBytes, true)
    view.setUint32(at + TOPIC_AT, topic, true)
    view.setUint32(at + KIND_AT, kind | (flags << 8) | (this.lane << 16), true)
    view.setUint32(at + CORRELATION_AT, correlation, true)
    view.setUint32(at + SEQUENCE_AT, this.frames, true)
    segment.end = at + size
    this.end += size
    return at + BODY_AT
  }

  segmentBytes(): Uint8Array {
    return this.current!.bytes
  }

  segmentView(): DataView {
    return this.current!.view
  }

  /** Sends a frame outside of the stream, not kept: an ack. One that still waits is replaced. False while a part of one is out. */
  setAside(frame: Uint8Array): boolean {
    if (this.aside !== undefined && this.asideSent > 0) return false
    // A greeting is not replaced: an ack after it is owed again.
    if (this.aside !== undefined && this.greeting === this.aside) return false
    this.aside = frame
    return true
  }

  /** A new socket: the stream goes on behind what the peer has taken. False when that cannot be. */
  restart(received: number, frames: number): boolean {
    if (received > this.sentMost) return false
    this.sent = this.sentMost
    if (!this.acknowledge(received, frames, true)) return false
    this.rewind(received)
    return true
  }

  /** The first frame on a new socket; nothing else leaves before it. */
  greet(frame: Uint8Array): void {
    this.aside = frame
    this.greeting = frame
    this.asideSent = 0
    this.boundary = this.sent
  }

  /** The socket is gone: what it had not acknowledged is not sent, as far as anybody knows. */
  unsend(): void {
    this.aside = undefined
    this.asideSent = 0
    this.rewind(this.acked)
  }

  /** Writes what the socket takes. False when it took less than there is, for now. */
  flush(socket: LaneSocket, streamAllowed: boolean): boolean {
    if (this.aside !== undefined && !this.flushAside(socket)) return false
    if (!streamAllowed) return true
    while (this.sent < this.end) {
      if (this.sent - this.acked >= DATA_LIMITS.unackedBytesMax) return false
      const segment = this.segments[this.sendIndex]!
      const from = this.sent - segment.base
      if (from === segment.end) {
        this.sendIndex += 1
        continue
      }
      if (!this.write(socket, segment, from, segment.end)) return false
      this.boundary = this.sent
    }
    return true
  }

  /**
   * The peer has taken whole frames up to `received`. False when that cannot be. `isWritten`: all that was sent has left this
   * process. Else a piece is not used again: it may still be read, and a peer may acknowledge what it has not got.
   */
  acknowledge(received: number, frames: number, isWritten: boolean): boolean {
    if (!this.isPosition(received, frames)) return false
    this.acked = received
    this.ackedFrames = frames
    if (this.boundary < received) this.boundary = received
    let done = 0
    while (
      done < this.segments.length - 1 &&
      this.segments[done]!.base + this.segments[done]!.end <= received
    ) {
      if (isWritten) this.pool.give(this.segments[done]!)
      done += 1
    }
    if (done > 0) {
      this.segments.splice(0, done)
      this.sendIndex = Math.max(0, this.sendIndex - done)
    }
    if (received === this.end) this.release(isWritten)
    return true
  }

  /** Bytes and frames go together: a peer cannot free one of the two bounds without the other. */
  private isPosition(received: number, frames: number): boolean {
    const bytes = received - this.acked
    const count = frames - this.ackedFrames
    if (count < 0 || received > this.sent || frames > this.frames) return false
    return bytes >= count * DATA_OVERHEAD_BYTES && (received === this.end) === (frames === this.frames)
  }

  /** The frames from a position on that is not acknowledged, oldest first. */
  eachFrom(position: number, each: (frame: UnackedFrame) => void): void {
    eachFrame(this.segments, position, this.sentMost, each)
  }

  /** Hides the frames from a position on from `abandon`, which must follow. */
  cutOff(position: number): void {
    for (const segment of this.segments)
      segment.end = Math.min(segment.end, Math.max(0, position - segment.base))
  }

  /** Everything not acknowledged, oldest first; then a new epoch begins, empty. */
  abandon(epoch: number, each: (frame: UnackedFrame) => void): void {
    this.eachFrom(this.acked, each)
    this.release(false)
    this.epoch = epoch
    this.end = 0
    this.sent = 0
    this.sentMost = 0
    this.boundary = 0
    this.acked = 0
    this.frames = 0
    this.lastAt = 0
    this.ackedFrames = 0
    this.aside = undefined
    this.asideSent = 0
  }

  /**
   * Turns frames of one kind that no socket was ever given into frames of another; `each` is told whose they were. They stay where they are: what is
   * behind them is numbered already.
   */
  turnUnsent(from: number, into: number, each: (correlation: number) => void): void {
    for (const { base, view, end } of this.segments) {
      for (
        let at = Math.max(0, this.acked - base);
        at + DATA_OVERHEAD_BYTES <= end;
        at = frameEnd(view, at)
      ) {
        if (base + at < this.sentMost || view.getUint8(at + KIND_AT) !== from) continue
        view.setUint8(at + KIND_AT, into)
        each(view.getUint32(at + CORRELATION_AT, true))
      }
    }
  }

  private rewind(position: number): void {
    this.sent = position
    this.boundary = position
    this.sendIndex = 0
    while (this.sendIndex < this.segments.length - 1) {
      const segment = this.segments[this.sendIndex]!
      if (position < segment.base + segment.end) break
      this.sendIndex += 1
    }
  }

  private write(socket: LaneSocket, segment: Segment, from: number, to: number): boolean {
    const taken = socket.write(segment.bytes, from, to)
    this.sent += taken
    if (this.sent > this.sentMost) this.sentMost = this.sent
    return taken === to - from
  }

  private flushAside(socket: LaneSocket): boolean {
    const frame = this.aside!
    // Only between two frames: one that is half out goes first.
    if (this.asideSent === 0 && this.sent !== this.boundary && !this.finishFrame(socket)) return false
    this.asideSent += socket.write(frame, this.asideSent, frame.length)
    if (this.asideSent < frame.length) return false
    this.aside = undefined
    this.greeting = undefined
    this.asideSent = 0
    return true
  }

  /** Walks to the end of the frame that `sent` lies in, and writes that far. */
  private finishFrame(socket: LaneSocket): boolean {
    const segment = this.segments[this.sendIndex]!
    let at = this.boundary - segment.base
    const sentAt = this.sent - segment.base
    while (at < sentAt && at + DATA_OVERHEAD_BYTES <= segment.end) at = frameEnd(segment.view, at)
    at = Math.min(at, segment.end)
    if (at > sentAt && !this.write(socket, segment, sentAt, at)) return false
    this.boundary = this.sent
    return true
  }

  private grow(size: number): Segment {
    const segment = this.pool.take(this.nextSize, size)
    this.nextSize = Math.min(SIZES_LAST, segment.size + 1)
    segment.base = this.end
    segment.end = 0
    this.segments.push(segment)
    this.current = segment
    return segment
  }

  /** Nothing is kept: an idle lane holds no memory. A busy one soon has its larger pieces again. */
  private release(isWritten: boolean): void {
    if (isWritten) for (const segment of this.segments) this.pool.give(segment)
    this.segments = []
    this.current = undefined
    this.sendIndex = 0
    this.nextSize = Math.max(0, this.nextSize - 1)
  }
}

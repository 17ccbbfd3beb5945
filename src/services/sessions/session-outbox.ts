/**
 * The unacknowledged messages of a session, numbered from 1. They are encoded into batches once, and then
 * sent and persisted in that form. `base` is the oldest message that is neither acknowledged nor dropped.
 */
import { ENTRY_OVERHEAD_BYTES, ENTRY_OVERHEAD_BYTES_MAX, EntryReader, writeEntry } from './entries.js'
import { BATCH_HEAD_BYTES } from './frames.js'
import { SESSION_LIMITS } from './limits.js'
import type { Segment, SessionSegments } from './segments.js'

export interface Batch {
  readonly segment: Segment
  /** The offset of the first entry. Room for the header is reserved before it. */
  readonly at: number
  to: number
  readonly first: number
  count: number
  /** When the first message was appended. */
  readonly sinceMs: number
  /** The number of its latest transmission to the current receiver, or 0. */
  transmission: number
  /** True if it may have reached any receiver. */
  wasSent: boolean
  hasArrived: boolean
  /** No more messages are appended. */
  isSealed: boolean
  isStored: boolean
  /** The bytes of its dropped messages, which no longer count towards the outbox's size. */
  freed: number
}

export interface DroppedMessage {
  readonly sequence: number
  readonly topic: string
  /** A copy. */
  readonly bytes: Uint8Array
  readonly maybeDelivered: boolean
}

export function lastOf(batch: Batch): number {
  return batch.first + batch.count - 1
}

export class SessionOutbox {
  /** Number of the next message. */
  next: number
  base: number
  /** The size of all entries, including their lengths and topics. */
  bytes = 0
  /** Oldest first. Those before `head` have been released. */
  private batches: Batch[] = []
  private head = 0
  private current: Segment | undefined
  private topic = ''
  private topicBytes: Uint8Array = new Uint8Array(0)
  /** A cursor in the oldest batch, so that dropping messages one by one takes linear time. */
  private reader: EntryReader | undefined
  private readerNext = 0

  constructor(
    private readonly pool: SessionSegments,
    first = 1,
    /** An older batch takes no more messages. This bounds how late a message expires. */
    private readonly sealAfterMs = Number.POSITIVE_INFINITY,
  ) {
    this.next = first
    this.base = first
  }

  get messages(): number {
    return this.next - this.base
  }

  get length(): number {
    return this.batches.length - this.head
  }

  /** Index 0 is the oldest batch. */
  batch(index: number): Batch | undefined {
    return this.batches[this.head + index]
  }

  /** Returns true if the message starts a new batch. */
  append(topic: string, bytes: Uint8Array, nowMs: number): boolean {
    const last = this.batches[this.batches.length - 1]
    const { length } = bytes
    const size = ENTRY_OVERHEAD_BYTES + length
    // Always leave room for a topic.
    const fits =
      last !== undefined &&
      !last.isSealed &&
      nowMs - last.sinceMs <= this.sealAfterMs &&
      last.to - last.at + size <= SESSION_LIMITS.batchBytesMax &&
      last.to + ENTRY_OVERHEAD_BYTES_MAX + length <= last.segment.bytes.length
    const batch = fits ? last : this.begin(length, nowMs)
    const hasSameTopic = fits && topic === this.topic
    if (topic !== this.topic) {
      this.topic = topic
      this.topicBytes = Buffer.from(topic)
    }
    const to = writeEntry(batch.segment.bytes, batch.to, hasSameTopic ? undefined : this.topicBytes, bytes)
    this.bytes += to - batch.to
    batch.to = to
    batch.segment.end = to
    batch.count += 1
    this.next += 1
    return !fits
  }

  private begin(length: number, nowMs: number): Batch {
    const last = this.batches[this.batches.length - 1]
    if (last !== undefined) last.isSealed = true
    const size = BATCH_HEAD_BYTES + ENTRY_OVERHEAD_BYTES_MAX + length
    let segment = this.current
    if (segment === undefined || segment.end + size > segment.bytes.length) {
      segment = this.pool.take(size, segment?.bytes.length ?? 0)
      this.current = segment
    }
    return this.push(segment, segment.end + BATCH_HEAD_BYTES, nowMs)
  }

  private push(segment: Segment, at: number, sinceMs: number): Batch {
    const batch: Batch = {
      segment,
      at,
      to: at,
      first: this.next,
      count: 0,
      sinceMs,
      transmission: 0,
      wasSent: false,
      hasArrived: false,
      isSealed: false,
      isStored: false,
      freed: 0,
    }
    segment.batches += 1
    this.batches.push(batch)
    return batch
  }

  /** Appends a batch read from disk. The previous process may have sent it. */
  restore(entries: Uint8Array, count: number, sinceMs: number): void {
    const bytes = Buffer.allocUnsafeSlow(BATCH_HEAD_BYTES + entries.length)
    bytes.set(entries, BATCH_HEAD_BYTES)
    const batch = this.push({ bytes, end: bytes.length, batches: 0 }, BATCH_HEAD_BYTES, sinceMs)
    batch.to = bytes.length
    batch.count = count
    batch.wasSent = true
    batch.isSealed = true
    batch.isStored = true
    this.next += count
    this.bytes += entries.length
  }

  /** Releases the messages up to and including `upTo`. */
  acknowledge(upTo: number): void {
    if (upTo < this.base) return
    this.base = Math.min(upTo + 1, this.next)
    for (let batch = this.batch(0); batch !== undefined && lastOf(batch) < this.base; batch = this.batch(0))
      this.shift(batch)
  }

  /** Drops the messages up to and including `upTo`. */
  dropUpTo(upTo: number): DroppedMessage[] {
    const dropped: DroppedMessage[] = []
    while (this.base <= upTo && this.base < this.next) dropped.push(this.dropOldest())
    return dropped
  }

  dropOldest(): DroppedMessage {
    const batch = this.batch(0)!
    const sequence = this.base
    if (this.reader === undefined || this.readerNext > sequence || this.readerNext < batch.first) {
      this.reader = new EntryReader(batch.segment.bytes, batch.at)
      this.readerNext = batch.first
    }
    const { reader } = this
    for (; this.readerNext <= sequence; this.readerNext += 1) reader.next()
    const bytes = new Uint8Array(reader.bytes.subarray(reader.from, reader.to))
    const dropped = { sequence, topic: reader.topic, bytes, maybeDelivered: batch.wasSent }
    const freed = ENTRY_OVERHEAD_BYTES + bytes.length
    batch.freed += freed
    this.bytes -= freed
    this.acknowledge(sequence)
    return dropped
  }

  private shift(batch: Batch): void {
    this.bytes -= batch.to - batch.at - batch.freed
    this.reader = undefined
    this.head += 1
    if (this.pool.release(batch.segment) && batch.segment === this.current) this.current = undefined
    // Compact only when half the array is unused, for amortised constant time.
    if (2 * this.head < this.batches.length) return
    this.batches = this.batches.slice(this.head)
    this.head = 0
  }
}

/**
 * Encodes the messages of a batch. The outbox, the wire and the disk use the same little-endian format: `u32
 * length [| u8 | topic] | bytes`. If the top bit of the length is set, a topic follows. Otherwise the entry
 * has the topic of the previous one.
 */
import { DATA_LIMITS } from '../../transport/limits.js'

const TOPIC_BIT = 0x8000_0000
const LENGTH_MASK = 0x7fff_ffff
const LENGTH_BYTES = 4
/** Below this a loop is quicker than `TypedArray.set`. */
const LOOP_BYTES_MAX = 16
/** The size of an entry without its payload and topic. */
export const ENTRY_OVERHEAD_BYTES = LENGTH_BYTES
export const ENTRY_OVERHEAD_BYTES_MAX = LENGTH_BYTES + 1 + DATA_LIMITS.topicBytesMax

/** Writes an entry and returns its end offset. Omit `topic` if it equals that of the previous entry. */
export function writeEntry(
  into: Buffer,
  at: number,
  topic: Uint8Array | undefined,
  bytes: Uint8Array,
): number {
  const { length } = bytes
  const word = topic === undefined ? length : length | TOPIC_BIT
  into[at] = word
  into[at + 1] = word >>> 8
  into[at + 2] = word >>> 16
  into[at + 3] = word >>> 24
  at += LENGTH_BYTES
  if (topic !== undefined) {
    into[at] = topic.length
    into.set(topic, at + 1)
    at += 1 + topic.length
  }
  if (length > LOOP_BYTES_MAX) into.set(bytes, at)
  else for (let read = 0; read < length; read += 1) into[at + read] = bytes[read]!
  return at + length
}

/** Whether `bytes[at..to)` are exactly `count` entries, the first of which names its topic. */
export function areEntries(bytes: Buffer, at: number, to: number, count: number): boolean {
  for (let left = count; left > 0; left -= 1) {
    if (at + LENGTH_BYTES > to) return false
    const word = wordAt(bytes, at)
    at += LENGTH_BYTES
    if (word >= TOPIC_BIT) {
      if (at >= to || bytes[at] === 0) return false
      at += 1 + bytes[at]!
    } else if (left === count) return false
    at += word & LENGTH_MASK
    if (at > to) return false
  }
  return at === to
}

function wordAt(bytes: Buffer, at: number): number {
  return (bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)) >>> 0
}

/** Iterates over entries that have already been validated. */
export class EntryReader {
  topic = ''
  /** The start and end offsets of the current payload. */
  from = 0
  to = 0

  constructor(
    public bytes: Buffer,
    at: number,
  ) {
    this.to = at
  }

  start(bytes: Buffer, at: number): void {
    this.bytes = bytes
    this.to = at
  }

  next(): void {
    const { bytes } = this
    const word = wordAt(bytes, this.to)
    this.from = this.to + LENGTH_BYTES
    if (word >= TOPIC_BIT) {
      const topicAt = this.from + 1
      this.from = topicAt + bytes[this.from]!
      this.topic = bytes.toString('utf8', topicAt, this.from)
    }
    this.to = this.from + (word & LENGTH_MASK)
  }
}

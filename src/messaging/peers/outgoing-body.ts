/**
 * The bytes of an outgoing large message. Each chunk is copied once: straight into the outbox, or into a pooled
 * segment that the outbox takes over when it is that chunk's turn.
 */
import type { Outbox } from '../../transport/data/outbox.js'
import type { Segment, SegmentPool } from '../../transport/data/segments.js'
import { DATA_LIMITS } from '../../transport/limits.js'
import { BODY_AT, CHUNK_HEAD_BYTES, DataFlag, DataKind } from '../../wire/data-frame.js'

const CHUNK_BYTES = DATA_LIMITS.frameBodyBytesMax - CHUNK_HEAD_BYTES
/** A shorter last chunk would waste most of a segment. It gets its own array, and is copied twice. */
const STAGED_BYTES_MIN = CHUNK_BYTES / 2

const headBytesAt = (offset: number) => (offset === 0 ? CHUNK_HEAD_BYTES : 0)

export class OutgoingBody {
  readonly length: number
  /** The bytes that are in the outbox. */
  sent = 0
  /** The next chunks, in reverse order. Each has room for its headers in front. */
  private readonly staged: Segment[] = []
  /** The offset of `rest` in the message. */
  private restAt = 0

  /** Borrows the bytes until `stage` is called. */
  constructor(private rest: Uint8Array) {
    this.length = rest.length
  }

  /** Copies the chunks that are not in the outbox yet, so that the caller can reuse its bytes. */
  stage(pool: SegmentPool): void {
    let at = this.sent
    if (at === this.length) return
    while (this.length - at >= STAGED_BYTES_MIN) {
      const chunk = this.rest.subarray(at, at + CHUNK_BYTES)
      const start = BODY_AT + headBytesAt(at)
      const segment = pool.take(0, start + chunk.length)
      segment.bytes.set(chunk, start)
      this.staged.push(segment)
      at += chunk.length
    }
    this.staged.reverse()
    this.rest = new Uint8Array(this.rest.subarray(at))
    this.restAt = at
  }

  /** Appends the next chunk. Returns the offset of its frame body, where the first chunk needs a `ChunkHead`. */
  appendChunk(outbox: Outbox, topic: number, transfer: number): number {
    const { sent, length } = this
    const size = Math.min(CHUNK_BYTES, length - sent)
    const flags = (sent === 0 ? DataFlag.first : 0) | (sent + size === length ? DataFlag.last : 0)
    const segment = this.staged.pop()
    if (segment !== undefined) outbox.continueIn(segment)
    const at = outbox.reserve(DataKind.chunk, flags, topic, transfer, headBytesAt(sent) + size)
    const from = sent - this.restAt
    if (segment === undefined)
      outbox.segmentBytes().set(this.rest.subarray(from, from + size), at + headBytesAt(sent))
    this.sent += size
    return at
  }
}

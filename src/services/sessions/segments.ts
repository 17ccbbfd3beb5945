/** A pool of the memory segments from which outboxes allocate their batches. */
import { SESSION_LIMITS } from './limits.js'

export interface Segment {
  readonly bytes: Buffer
  /** The offset of the first free byte. */
  end: number
  /** The number of live batches in the segment. */
  batches: number
}

export class SessionSegments {
  private readonly unused: Segment[] = []

  /** Returns a segment of at least `bytes`. Sizes grow fourfold from `last`, the previous segment's size. */
  take(bytes: number, last: number): Segment {
    const { segmentBytes, segmentBytesMin } = SESSION_LIMITS
    const size = Math.max(bytes, Math.min(segmentBytes, Math.max(segmentBytesMin, 4 * last)))
    if (size === segmentBytes) {
      const pooled = this.unused.pop()
      if (pooled !== undefined) return pooled
    }
    return { bytes: Buffer.allocUnsafeSlow(size), end: 0, batches: 0 }
  }

  /** Releases one batch. Returns true if the outbox must give up the segment. It keeps a small one. */
  release(segment: Segment): boolean {
    segment.batches -= 1
    if (segment.batches > 0) return false
    segment.end = 0
    const { length } = segment.bytes
    const { segmentBytes, segmentsPooledMax } = SESSION_LIMITS
    if (length === segmentBytes && this.unused.length < segmentsPooledMax) this.unused.push(segment)
    return length >= segmentBytes
  }
}

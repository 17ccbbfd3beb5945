/** A pool of outbox buffers in a few size classes. A buffer is reused once its frames are acknowledged. */
import { DATA_LIMITS } from '../limits.js'

const { segmentBytes, segmentPoolBytesMax } = DATA_LIMITS

/** A buffer of consecutive, complete frames. */
export class Segment {
  /** Stream position of the first byte. */
  base = 0
  /** Bytes used. */
  end = 0
  readonly view: DataView
  /** Caches `bytes.length` for speed. */
  readonly capacity: number = 0

  constructor(
    readonly bytes: Uint8Array,
    readonly size: number,
  ) {
    this.view = new DataView(bytes.buffer)
    this.capacity = bytes.length
  }
}

export class SegmentPool {
  private readonly free: Segment[][] = segmentBytes.map(() => [])
  private freeBytes = 0

  /**
   * Returns the smallest segment that fits `bytes`, of class `size` (an index of `segmentBytes`) or above.
   */
  take(size: number, bytes: number): Segment {
    let at = size
    while (at < segmentBytes.length - 1 && segmentBytes[at]! < bytes) at += 1
    const kept = this.free[at]!.pop()
    if (kept === undefined) return new Segment(new Uint8Array(segmentBytes[at]!), at)
    this.freeBytes -= kept.bytes.length
    return kept
  }

  give(segment: Segment): void {
    if (this.freeBytes + segment.bytes.length > segmentPoolBytesMax) return
    this.freeBytes += segment.bytes.length
    segment.end = 0
    this.free[segment.size]!.push(segment)
  }
}

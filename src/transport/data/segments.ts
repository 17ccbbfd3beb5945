/** A pool of outbox buffers in a few size classes. A buffer is reused once its frames are acknowledged. */
import { ACK_FRAME_BYTES } from '../../wire/data-frame.js'
import { DATA_LIMITS } from '../limits.js'
import { OutboxBudget } from './outbox-budget.js'

const { segmentBytes, segmentPoolBytesMax, segmentPoolIdleBytes } = DATA_LIMITS

/** A buffer of consecutive, complete frames. */
export class Segment {
  /** Stream position of the first byte. */
  base = 0
  /** Bytes used. */
  end = 0
  /** What this segment adds to the `filledBytes` of the budget. */
  filledBytes = 0
  readonly view: DataView
  /** The room for frames. An ack always fits behind them. */
  readonly capacity: number = 0

  constructor(
    readonly bytes: Uint8Array,
    readonly size: number,
  ) {
    this.view = new DataView(bytes.buffer)
    this.capacity = bytes.length - ACK_FRAME_BYTES
  }
}

export class SegmentPool {
  private readonly free: Segment[][] = segmentBytes.map(() => [])
  /** The fewest free segments of each class since the last `trim`. That many were not needed. */
  private readonly unneeded: number[] = segmentBytes.map(() => 0)
  freeBytes = 0

  /** `onSurplus` asks for a later `trim`. It may be called again before that. */
  constructor(
    private readonly onSurplus: () => void = () => {},
    readonly budget = new OutboxBudget(),
  ) {}

  /**
   * Returns the smallest segment that fits `bytes`, of class `size` (an index of `segmentBytes`) or above.
   */
  take(size: number, bytes: number): Segment {
    let at = size
    while (at < segmentBytes.length - 1 && segmentBytes[at]! < bytes) at += 1
    this.budget.add(segmentBytes[at]!)
    const reused = this.free[at]!.pop()
    if (reused === undefined) return new Segment(new Uint8Array(segmentBytes[at]! + ACK_FRAME_BYTES), at)
    this.freeBytes -= reused.capacity
    this.unneeded[at] = Math.min(this.unneeded[at]!, this.free[at]!.length)
    return reused
  }

  /** Records the amount of data in a segment, once no more is appended. */
  setFilled(segment: Segment, bytes: number): void {
    this.budget.filledBytes += bytes - segment.filledBytes
    segment.filledBytes = bytes
  }

  /** Every segment must be given back. It is not reusable if a socket may still refer to it. */
  give(segment: Segment, isReusable = true): void {
    this.budget.add(-segment.capacity)
    this.setFilled(segment, 0)
    if (!isReusable || this.freeBytes + segment.capacity > segmentPoolBytesMax) return
    this.freeBytes += segment.capacity
    segment.end = 0
    this.free[segment.size]!.push(segment)
    if (this.freeBytes > segmentPoolIdleBytes) this.onSurplus()
  }

  /** Releases the segments that have been free since the last call. */
  trim(): void {
    for (const [size, free] of this.free.entries()) {
      this.freeBytes -= free.splice(0, this.unneeded[size]).length * segmentBytes[size]!
      this.unneeded[size] = free.length
    }
    if (this.freeBytes > segmentPoolIdleBytes) this.onSurplus()
  }
}

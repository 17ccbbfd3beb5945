/** Frames as they lie in the segments of an outbox, for whoever walks over them. */
import {
  BODY_AT,
  CORRELATION_AT,
  DATA_HEADER_BYTES,
  DATA_LENGTH_BYTES,
  DATA_OVERHEAD_BYTES,
  FLAGS_AT,
  KIND_AT,
  TOPIC_AT,
} from '../../wire/data-frame.js'
import type { Segment } from './segments.js'

/** A frame that is still in the outbox when the lane is given up. */
export interface UnackedFrame {
  readonly kind: number
  readonly flags: number
  readonly topic: number
  readonly correlation: number
  /** Where its body lies. */
  readonly bytes: Uint8Array
  readonly from: number
  readonly to: number
  /** True when at least a part of it was handed to a socket. */
  readonly sent: boolean
}

/** From a position on, oldest first. What begins before `sentMost` was sent. */
export function eachFrame(
  segments: readonly Segment[],
  position: number,
  sentMost: number,
  each: (frame: UnackedFrame) => void,
): void {
  for (const segment of segments) {
    const { view, bytes, end } = segment
    for (let at = Math.max(0, position - segment.base); at + DATA_OVERHEAD_BYTES <= end; ) {
      const to = Math.min(end, frameEnd(view, at))
      each({
        kind: view.getUint8(at + KIND_AT),
        flags: view.getUint8(at + FLAGS_AT),
        topic: view.getUint32(at + TOPIC_AT, true),
        correlation: view.getUint32(at + CORRELATION_AT, true),
        bytes,
        from: at + BODY_AT,
        to,
        sent: segment.base + at < sentMost,
      })
      at = to
    }
  }
}

/**
 * Where the frame at `at` ends. Whoever walks on from what a peer has acknowledged must not trust the result: one that
 * acknowledges half a frame makes it begin in the midst of one.
 */
export function frameEnd(view: DataView, at: number): number {
  return at + DATA_LENGTH_BYTES + Math.max(DATA_HEADER_BYTES, view.getUint32(at, true))
}

/** Iterates over the encoded frames in an outbox's segments. */
import {
  BODY_AT,
  CORRELATION_AT,
  DATA_HEADER_BYTES,
  DATA_LENGTH_BYTES,
  DATA_OVERHEAD_BYTES,
  DataKind,
  FLAGS_AT,
  KIND_AT,
  TOPIC_AT,
} from '../../wire/data-frame.js'
import type { Segment } from './segments.js'

const RESPONSE_KINDS =
  (1 << DataKind.response) | (1 << DataKind.failure) | (1 << DataKind.topic) | (1 << DataKind.headers)

/** A frame that is still in the outbox when its stream is abandoned. */
export interface UnackedFrame {
  readonly kind: number
  readonly flags: number
  readonly topic: number
  readonly correlation: number
  /** The body is `bytes[from..to)`. */
  readonly bytes: Uint8Array
  readonly from: number
  readonly to: number
  /** True when at least a part of it was handed to a socket. */
  readonly sent: boolean
}

/** Visits the frames from `position` on. A frame that starts before `highestSent` counts as sent. */
export function eachFrame(
  segments: readonly Segment[],
  position: number,
  highestSent: number,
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
        sent: segment.base + at < highestSent,
      })
      at = to
    }
  }
}

/** Whether a segment has only responses and failures from offset `from` on, with their topics and headers. */
export function hasOnlyResponses({ bytes, view, end }: Segment, from: number): boolean {
  for (let at = from; at < end; at = frameEnd(view, at))
    if (((RESPONSE_KINDS >> bytes[at + KIND_AT]!) & 1) === 0) return false
  return true
}

/**
 * Returns the end offset of the frame at `at`. The caller must bound the result: a faulty peer can
 * acknowledge half a frame, and `at` then points into the middle of one.
 */
export function frameEnd(view: DataView, at: number): number {
  return at + DATA_LENGTH_BYTES + Math.max(DATA_HEADER_BYTES, view.getUint32(at, true))
}

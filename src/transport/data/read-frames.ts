/** The general path of a read: checks each complete frame, and passes it to the lane or to its receiver. */
import {
  BODY_AT,
  CORRELATION_AT,
  DATA_HEADER_BYTES,
  DATA_LENGTH_BYTES,
  DataKind,
  FLAGS_AT,
  KIND_AT,
  SEQUENCE_AT,
  TOPIC_AT,
} from '../../wire/data-frame.js'
import { DATA_LIMITS } from '../limits.js'
import type { Lane, LaneFault } from './lane.js'

const { ack: ACK, topic: TOPIC, message: MESSAGE, request: REQUEST } = DataKind
const FRAME_LENGTH_MAX = DATA_HEADER_BYTES + DATA_LIMITS.frameBodyBytesMax

/** Handles the complete frames in `bytes[from..to)`. Returns the bytes consumed, or a fault. */
export function readFrames<T>(
  lane: Lane<T>,
  bytes: Uint8Array,
  from: number,
  to: number,
): number | LaneFault | 'error' {
  const { socket, receiver, incoming, frame } = lane
  const offset = bytes.byteOffset
  const view = lane.viewOf(bytes)
  let at = from
  while (to - at >= DATA_LENGTH_BYTES) {
    const length = view.getUint32(offset + at, true)
    if (length > FRAME_LENGTH_MAX) return 'frameTooLarge'
    if (length < DATA_HEADER_BYTES) return 'frameTooShort'
    let end = at + DATA_LENGTH_BYTES + length
    if (end > to) break
    const head = view.getUint32(offset + at + KIND_AT, true)
    if (((head >>> 16) & 0xff) !== lane.number) return 'unexpectedFrame'
    const kind = head & 0xff
    if (incoming.repeatedFrames > 0 && kind > ACK) {
      if (!lane.hasPeerResumed) return 'unexpectedFrame'
      if (!incoming.skipRepeated(view.getUint32(offset + at + SEQUENCE_AT, true), end - at))
        return 'sequenceGap'
    } else if (lane.isMuted && kind > ACK) {
      passMutedFrame(lane, view, bytes, at, end)
      if (lane.socket !== socket) return to - from
    } else if (kind > TOPIC) {
      if (view.getUint32(offset + at + SEQUENCE_AT, true) !== incoming.expected || !lane.hasPeerResumed)
        return lane.hasPeerResumed ? 'sequenceGap' : 'unexpectedFrame'
      const topicNumber = view.getUint32(offset + at + TOPIC_AT, true)
      const topic = topicNumber === 0 ? undefined : lane.topicsIn[topicNumber - 1]
      if (topicNumber !== 0 && topic === undefined) return 'badTopic'
      incoming.count(end - at)
      if (kind === REQUEST) incoming.requestEnd = incoming.received
      frame.kind = kind
      frame.flags = (head >>> 8) & 0xff
      frame.topic = topic
      frame.correlation = view.getUint32(offset + at + CORRELATION_AT, true)
      frame.bytes = bytes
      frame.from = at + BODY_AT
      frame.to = end
      receiver.onFrame(lane, frame)
      if (kind === MESSAGE && topic !== undefined && to - end >= BODY_AT && lane.socket === socket)
        if (bytes.length > 0 && continuesRun(view, offset + at, offset + end))
          end += readRun(lane, topic, view, bytes, offset + end, offset + to)
      // If the handler closed the socket, discard the remaining bytes.
      if (lane.socket !== socket) return to - from
      // If it detached the buffer, the peer must resend them on a new socket.
      if (bytes.length === 0 && end < to) return 'error'
    } else {
      const fault = lane.handleLaneFrame(kind, view, bytes, at, end)
      if (fault !== undefined) return fault
    }
    at = end
  }
  return at - from
}

function passMutedFrame<T>(lane: Lane<T>, view: DataView, bytes: Uint8Array, at: number, end: number): void {
  const start = bytes.byteOffset + at
  const sequence = view.getUint32(start + SEQUENCE_AT, true)
  if (
    !lane.hasPeerResumed ||
    sequence !==
      (lane.lastMutedSequence === undefined ? lane.incoming.expected : (lane.lastMutedSequence + 1) >>> 0)
  )
    return
  lane.lastMutedSequence = sequence
  lane.receiver.onMutedFrame?.({
    kind: bytes[at + KIND_AT]!,
    flags: bytes[at + FLAGS_AT]!,
    topic: undefined,
    correlation: view.getUint32(start + CORRELATION_AT, true),
    bytes,
    from: at + BODY_AT,
    to: end,
  })
}

// The fast path of a lane for a *run*: consecutive one-way messages of one topic within one read. The first
// message takes the general path, which resolves the topic and checks the limits. The rest skip those steps.
// Any other frame, valid or not, ends the run and is left to the lane.

const { frameBodyBytesMax } = DATA_LIMITS

/** Whether the frame at `next` has the topic, kind, flags and lane of the frame at `first`. */
function continuesRun(view: DataView, first: number, next: number): boolean {
  return (
    view.getInt32(next + TOPIC_AT, true) === view.getInt32(first + TOPIC_AT, true) &&
    view.getInt32(next + KIND_AT, true) === view.getInt32(first + KIND_AT, true)
  )
}

/**
 * Delivers the run that continues at `from`, and returns its size in bytes. `from` and `to` are offsets in
 * `view`, which covers the whole buffer of `bytes`.
 */
function readRun<T>(
  lane: Lane<T>,
  topic: T,
  view: DataView,
  bytes: Uint8Array,
  from: number,
  to: number,
): number {
  const receiver = lane.receiver.receiverOfRun?.(lane, topic)
  if (receiver === undefined) return 0
  const { socket, incoming } = lane
  const { buffer } = view
  const topicNumber = view.getInt32(from + TOPIC_AT, true)
  const head = view.getInt32(from + KIND_AT, true)
  let at = from
  // A handler may close the socket, mute the lane or detach the buffer.
  while (to - at >= BODY_AT && lane.socket === socket && lane.isMuted === false && bytes.length > 0) {
    const size = view.getInt32(at, true) - DATA_HEADER_BYTES
    if (size < 0 || size > frameBodyBytesMax || at + BODY_AT + size > to) break
    if (view.getInt32(at + TOPIC_AT, true) !== topicNumber || view.getInt32(at + KIND_AT, true) !== head)
      break
    if (view.getUint32(at + SEQUENCE_AT, true) !== incoming.expected || !receiver.mayContinue()) break
    incoming.count(BODY_AT + size)
    receiver.onMessage(new Uint8Array(buffer, at + BODY_AT, size), size)
    at += BODY_AT + size
  }
  return at - from
}

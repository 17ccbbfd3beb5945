/**
 * Recognizes the usual read at an ordinary rate: one or a few *calls*. A call is a request or response, perhaps with
 * its headers and an ack. Like TCP's header prediction, it first checks that everything is as expected. See "The
 * straight path" in data-lanes.md.
 */
import {
  ACK_FRAME_BYTES,
  BODY_AT,
  CORRELATION_AT,
  DATA_LENGTH_BYTES,
  DataFlag,
  DataKind,
  getU64,
  KIND_AT,
  Lane as LaneNumber,
  SEQUENCE_AT,
  TOPIC_AT,
} from '../../wire/data-frame.js'
import { DATA_LIMITS } from '../limits.js'
import type { Lane } from './lane.js'
import { EVENT_READ, EVENT_RESPONSES_DUE, IDLE_MS, POST_GATHERS, SPLIT_READ } from './stage.js'

const { request: REQUEST, response: RESPONSE, headers: HEADERS, ack: ACK } = DataKind
const {
  ackCarrierBytesMax: READ_BYTES_MAX,
  ackEveryBytes: ACK_EVERY_BYTES,
  straightCallsMax: CALLS_MAX,
} = DATA_LIMITS
const ORDINARY = LaneNumber.ordinary << 16
const FLAGS = 0xff00
const LATE_ACK = ACK | (DataFlag.lateAcks << 8)

/** Handles the calls at the start of `bytes[from..to)`, and returns where the general path must continue. */
export function readStraight<T>(
  lane: Lane<T>,
  bytes: Uint8Array,
  from: number,
  to: number,
  text: string | undefined,
  nowMs: number | undefined,
): number {
  const { incoming, socket, arrivals } = lane
  if (!lane.isStraight || to - from > READ_BYTES_MAX) return from
  if (incoming.received - incoming.acknowledged + to - from >= ACK_EVERY_BYTES) return from
  if (bytes !== lane.viewedBytes) lane.viewOf(bytes)
  try {
    const at = readCall(lane, bytes, from, to, text, nowMs)
    return at === to || at === from ? at : readFurther(lane, socket, bytes, at, to, nowMs)
  } finally {
    // A call that has passed its checks has begun a batch.
    if (lane.arrivals !== arrivals) lane.owner.writes.endBatch(lane, true)
  }
}

/** Continues a split read after its first call. */
function readFurther<T>(
  lane: Lane<T>,
  socket: Lane<T>['socket'],
  bytes: Uint8Array,
  from: number,
  to: number,
  nowMs: number | undefined,
): number {
  // A handler needs an async id, which a read that starts with a response lacks.
  const hasAsyncId = bytes[KIND_AT] !== RESPONSE
  let at = from
  for (
    let calls = 1;
    calls < CALLS_MAX && at < to && lane.socket === socket && bytes.length > 0;
    calls += 1
  ) {
    const next =
      hasAsyncId || bytes[at + KIND_AT] === RESPONSE ? readCall(lane, bytes, at, to, undefined, nowMs) : at
    if (next === at) break
    at = next
  }
  // If a handler has closed the socket, discard the remaining bytes.
  if (lane.socket !== socket) return to
  // The responses of synchronous handlers do not wait for microtasks.
  if (hasAsyncId && lane.staged!.stage.words[POST_GATHERS] === 1) lane.staged!.sendGathered()
  return at
}

/** Handles the call at `from`, and returns its end. Otherwise it returns `from`, and has changed nothing. */
function readCall<T>(
  lane: Lane<T>,
  bytes: Uint8Array,
  from: number,
  to: number,
  text: string | undefined,
  nowMs: number | undefined,
): number {
  const { incoming, receiver, staged, frame, viewedOffset: offset } = lane
  if (!lane.hasPeerResumed || lane.isMuted || lane.isBlocked) return from
  if (to - from < BODY_AT || incoming.repeatedFrames !== 0) return from
  const view = lane.view!
  const end = offset + to

  const hasHeaders = view.getInt32(offset + from + KIND_AT, true) === (HEADERS | ORDINARY)
  const at = hasHeaders ? afterHeaders(view, offset + from, end, incoming.expected) : offset + from
  if (at < 0) return from

  const head = view.getInt32(at + KIND_AT, true) ^ ORDINARY
  const ackAt = at + DATA_LENGTH_BYTES + view.getUint32(at, true)
  if (head !== RESPONSE && (head & ~FLAGS) !== REQUEST) return from
  if (ackAt < at + BODY_AT || ackAt > end) return from
  const hasAck = ackAt + ACK_FRAME_BYTES <= end && view.getUint8(ackAt + KIND_AT) === ACK
  const next = (hasAck ? ackAt + ACK_FRAME_BYTES : ackAt) - offset
  // Only a staged socket can gather the responses of a split read.
  if (staged === undefined && next !== to) return from
  if (view.getUint32(at + SEQUENCE_AT, true) !== incoming.expected + (hasHeaders ? 1 : 0)) return from
  const topicNumber = view.getUint32(at + TOPIC_AT, true)
  if (topicNumber === 0 || topicNumber > lane.topicsIn.length || receiver.expectsStraightCall?.() !== true)
    return from

  // This is the last check, because it releases the acknowledged frames if it passes.
  const ackFlags = hasAck ? takeAck(lane, view, ackAt) : 0
  if (ackFlags < 0) return from

  lane.arrivals = (lane.arrivals + 1) & 0xfff_ffff
  lane.owner.writes.beginBatch(nowMs)
  frame.bytes = bytes
  if (hasHeaders) {
    incoming.count(at - offset - from)
    frame.kind = HEADERS
    frame.flags = frame.correlation = 0
    frame.topic = undefined
    frame.from = from + BODY_AT
    frame.to = at - offset
    receiver.onFrame(lane, frame)
  }
  incoming.count(ackAt - at)
  if (head !== RESPONSE) incoming.requestEnd = incoming.received
  if (hasAck) lane.onAck(ackFlags)
  let idleMs: number | undefined
  if (staged !== undefined) {
    const { words, times } = staged.stage
    words[EVENT_READ]! |= next === to ? 0 : SPLIT_READ
    words[EVENT_RESPONSES_DUE]! += head === RESPONSE ? 0 : 1
    if (nowMs !== undefined) idleMs = times[IDLE_MS]
  }
  frame.kind = head & 0xff
  frame.flags = head >> 8
  frame.topic = lane.topicsIn[topicNumber - 1]
  frame.correlation = view.getUint32(at + CORRELATION_AT, true)
  frame.from = at - offset + BODY_AT
  frame.to = ackAt - offset
  receiver.onStraightCall!(lane, frame, text, idleMs)
  return next
}

/** Returns the offset after the headers frame at `at`, or -1 unless it is valid and another frame follows. */
function afterHeaders(view: DataView, at: number, end: number, sequence: number): number {
  const size = DATA_LENGTH_BYTES + view.getUint32(at, true)
  if (size < BODY_AT || at + size + BODY_AT > end) return -1
  const isExpected =
    view.getUint32(at + SEQUENCE_AT, true) === sequence && view.getInt32(at + TOPIC_AT, true) === 0
  return isExpected ? at + size : -1
}

/** Passes the ack at `at` to the outbox, and returns its flags. On -1, it is no usual ack, and nothing has changed. */
function takeAck<T>({ outbox, socket }: Lane<T>, view: DataView, at: number): number {
  const head = view.getInt32(at + KIND_AT, true) ^ ORDINARY
  if (head !== ACK && head !== LATE_ACK) return -1
  if (view.getInt32(at, true) !== ACK_FRAME_BYTES - DATA_LENGTH_BYTES) return -1
  // Speed: the first 4 GiB of a stream need only the low words.
  const isLow = (view.getInt32(at + BODY_AT + 4, true) | view.getInt32(at + BODY_AT + 12, true)) === 0
  const received = isLow ? view.getUint32(at + BODY_AT, true) : getU64(view, at + BODY_AT)
  const frames = isLow ? view.getUint32(at + BODY_AT + 8, true) : getU64(view, at + BODY_AT + 8)
  return outbox.acknowledge(received, frames, !socket!.hasUnwritten, true) ? head >> 8 : -1
}

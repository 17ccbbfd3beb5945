/** Writes a request or response before the outbox has it. See "The straight path" in data-lanes.md. */
import { writeUtf8 } from '../../base/platform/utf8.js'
import {
  ACK_FRAME_BYTES,
  BODY_AT,
  CORRELATION_AT,
  DATA_HEADER_BYTES,
  DataFlag,
  DataKind,
  KIND_AT,
  Lane as LaneNumber,
  SEQUENCE_AT,
  TOPIC_AT,
} from '../../wire/data-frame.js'
import type { Lane } from './lane.js'
import {
  ACK,
  CALL_AT,
  EVENT_INDEX,
  EVENT_OWES_ACK,
  EVENT_READ,
  EVENT_RESPONSES_DUE,
  FRAMES_AT,
  POST_ACK_BYTES,
  POST_BODY_BYTES,
  POST_FROM,
  POST_TAKEN,
  postCopy,
  SHARED_STAGE,
  SPLIT_READ,
  STAGE_BODY_BYTES,
  STAGE_HEADERS_BYTES,
  type Stage,
} from './stage.js'

const ORDINARY = LaneNumber.ordinary << 16
const RESPONSE = DataKind.response
const ACK_HEAD = DataKind.ack | ORDINARY
const LATE_ACK_HEAD = ACK_HEAD | (DataFlag.lateAcks << 8)
const U32_RANGE = 2 ** 32
/** Indexes of the stage's words. */
const CALL_TOPIC = (CALL_AT + TOPIC_AT) >> 2
const CALL_HEAD = (CALL_AT + KIND_AT) >> 2
const CALL_CORRELATION = (CALL_AT + CORRELATION_AT) >> 2
const CALL_SEQUENCE = (CALL_AT + SEQUENCE_AT) >> 2
const ACK_KIND = ACK + (KIND_AT >> 2)
const ACK_BODY = ACK + (BODY_AT >> 2)

/** The bits of a call's `head` that are sent: the kind, and above it the flags. The other bits are hints. */
const SENT_BITS = 0xffff
/** Hint: no other frame is likely to share the write. */
export const ALONE = 1 << 16
/** Hint: the socket holds the write until the caller calls its `sendGathered`. */
export const GATHERED = 1 << 17

/**
 * Writes a call with its headers and the owed ack, if the ordinary `lane` knows the topic and has nothing else to
 * write. Otherwise it returns false, and has changed nothing.
 */
export function writeStraight<T>(
  lane: Lane<T>,
  head: number,
  topic: string,
  correlation: number,
  payload: string | Uint8Array,
  headers: string | undefined,
): boolean {
  const { socket, staged, outbox, incoming, owner } = lane
  if (socket === undefined || !lane.streamAllowed || lane.isMuted) return false
  if (typeof payload !== 'string' && !(payload instanceof Uint8Array)) return false
  // One UTF-16 code unit takes at most three bytes.
  const bytesMax = typeof payload === 'string' ? 3 * payload.length : payload.length
  if (bytesMax > STAGE_BODY_BYTES || bytesMax > owner.largeMessageBytes) return false
  if (headers !== undefined && 3 * headers.length > STAGE_HEADERS_BYTES) return false
  if (!outbox.isIdleWithRoom(bytesMax, owner.outboxBytesMax, owner.outboxFramesMax)) return false
  const number = topic === lane.lastTopic ? lane.lastTopicNumber : lane.knownTopic(topic)
  if (number === undefined) return false
  const isResponse = (head & SENT_BITS) === RESPONSE
  const hasAck = incoming.mayAcknowledgeAll
  const isPeerWaiting = isResponse && lane.usesLateAcks && incoming.requestEnd > incoming.acknowledged
  const isUnawaited = isPeerWaiting && outbox.mayStayUnawaited(BODY_AT + bytesMax, 1)
  // The flag of the ack would depend on the exact size, which only the write finds out.
  if (isPeerWaiting && !isUnawaited && outbox.mayStayUnawaited(0, 1)) return false

  const stage = staged === undefined ? SHARED_STAGE : staged.stage
  const { words } = stage
  const isSplit = staged !== undefined && words[EVENT_READ] === SPLIT_READ
  const due = isSplit && isResponse && words[EVENT_INDEX] === staged.index ? words[EVENT_RESPONSES_DUE]!-- : 0
  // While responses are due, the ack omits the last request. The peer then notices if one of them is lost.
  const isPartial = due > 1 && hasAck && incoming.requestEnd === incoming.received
  const received = isPartial ? incoming.bytesBeforeFrame : incoming.received
  const receivedFrames = incoming.frames - (isPartial ? 1 : 0)
  const frames = headers === undefined ? 1 : 2
  const from = headers === undefined ? CALL_AT : stageHeaders(stage, headers, outbox.frames + 1)
  stageCall(stage, from, number, head & SENT_BITS, correlation, outbox.frames + frames)
  if (hasAck) stageAck(stage, isUnawaited ? LATE_ACK_HEAD : ACK_HEAD, received, receivedFrames)
  const text = typeof payload === 'string' ? payload : stageBytes(stage, payload)
  if (staged === undefined) postCopy(socket, text)
  else staged.post(text, (head & GATHERED) !== 0 || (isSplit && (due !== 1 || owner.writes.inBatch)))
  if (isPartial) words[EVENT_OWES_ACK] = 1

  const taken = words[POST_TAKEN]!
  const written = stage.range(from, CALL_AT + BODY_AT + words[POST_BODY_BYTES]! + ACK_FRAME_BYTES)
  if (outbox.retain(written, frames, CALL_AT - from, taken, isUnawaited))
    incoming.onAcknowledged(received, receivedFrames)
  lane.isBlocked = taken < written.length && outbox.hasWork
  return true
}

/** Stores the header of the call. The write starts at the offset `from`. */
function stageCall(
  { words }: Stage,
  from: number,
  topic: number,
  head: number,
  correlation: number,
  sequence: number,
): void {
  words[POST_FROM] = from - FRAMES_AT
  words[CALL_TOPIC] = topic
  words[CALL_HEAD] = head | ORDINARY
  words[CALL_CORRELATION] = correlation
  words[CALL_SEQUENCE] = sequence
  words[POST_ACK_BYTES] = 0
}

function stageAck({ words }: Stage, head: number, received: number, frames: number): void {
  words[POST_ACK_BYTES] = ACK_FRAME_BYTES
  words[ACK] = ACK_FRAME_BYTES - 4
  words[ACK_KIND] = head
  words[ACK_BODY] = received
  words[ACK_BODY + 1] = received < U32_RANGE ? 0 : received / U32_RANGE
  words[ACK_BODY + 2] = frames
  words[ACK_BODY + 3] = frames < U32_RANGE ? 0 : frames / U32_RANGE
}

function stageBytes({ words, bytes }: Stage, payload: Uint8Array): undefined {
  words[POST_BODY_BYTES] = payload.length
  // A detached array has the length 0, and cannot be read.
  if (payload.length > 0) bytes.set(payload, CALL_AT + BODY_AT)
}

/** Puts a headers frame in front of the call, and returns its offset. */
function stageHeaders({ bytes, view }: Stage, headers: string, sequence: number): number {
  const length = writeUtf8(bytes, FRAMES_AT, headers)
  const at = CALL_AT - length - BODY_AT
  bytes.copyWithin(at + BODY_AT, FRAMES_AT, FRAMES_AT + length)
  view.setUint32(at, DATA_HEADER_BYTES + length, true)
  view.setUint32(at + TOPIC_AT, 0, true)
  view.setUint32(at + KIND_AT, DataKind.headers | ORDINARY, true)
  view.setUint32(at + CORRELATION_AT, 0, true)
  view.setUint32(at + SEQUENCE_AT, sequence, true)
  return at
}

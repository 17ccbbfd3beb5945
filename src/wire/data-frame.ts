/**
 * The frames of data lanes: `u32 length | DataHeader | body`, little-endian. They are written and read in
 * place, so this file exports offsets. A test checks them against the schema.
 */
import { DataFlag } from './generated/data-flag.js'
import { DataKind } from './generated/data-kind.js'
import { FailureCode } from './generated/failure-code.js'
import { Lane } from './generated/lane.js'
import { RESUME_FLAGS } from './previous-release.js'

export { DataFlag, DataKind, FailureCode, Lane }

/** Offsets in a frame, from its length field. */
export const LENGTH_AT = 0
export const TOPIC_AT = 4
export const KIND_AT = 8
export const FLAGS_AT = 9
export const LANE_AT = 10
export const CORRELATION_AT = 12
export const SEQUENCE_AT = 16
export const BODY_AT = 20

export const DATA_LENGTH_BYTES = 4
export const DATA_HEADER_BYTES = 16
/** Bytes of a frame that are not its body. */
export const DATA_OVERHEAD_BYTES = DATA_LENGTH_BYTES + DATA_HEADER_BYTES

const U32_RANGE = 2 ** 32
const RESUME_BYTES = 24
const ACK_BYTES = 16
export const ACK_FRAME_BYTES = DATA_OVERHEAD_BYTES + ACK_BYTES
export const CHUNK_HEAD_BYTES = 16
export const FAILURE_BYTES = 2
export const CREDIT_BYTES = 4

export interface Resume {
  /** The epoch of the sender's outgoing stream. */
  readonly epoch: number
  /** The last epoch that the sender saw of its incoming stream, or 0. */
  readonly seenEpoch: number
  /** Bytes of complete frames received in `seenEpoch`. */
  readonly received: number
  readonly frames: number
}

export function encodeResume(lane: Lane, resume: Resume): Uint8Array {
  const bytes = new Uint8Array(DATA_OVERHEAD_BYTES + RESUME_BYTES)
  const view = writeHeader(bytes, DataKind.resume, lane)
  bytes[FLAGS_AT] = RESUME_FLAGS
  view.setUint32(BODY_AT, resume.epoch, true)
  view.setUint32(BODY_AT + 4, resume.seenEpoch, true)
  setU64(view, BODY_AT + 8, resume.received)
  setU64(view, BODY_AT + 16, resume.frames)
  return bytes
}

/** Decodes the body in `[at, end)`. Returns undefined if it is too short. */
export function decodeResume(view: DataView, at: number, end: number): Resume | undefined {
  if (end - at < RESUME_BYTES) return undefined
  return {
    epoch: view.getUint32(at, true),
    seenEpoch: view.getUint32(at + 4, true),
    received: getU64(view, at + 8),
    frames: getU64(view, at + 16),
  }
}

export interface Ack {
  /** Bytes of complete frames received in the current epoch. */
  readonly received: number
  readonly frames: number
}

export function encodeAck(lane: Lane, ack: Ack, flags = DataFlag.none): Uint8Array {
  const bytes = new Uint8Array(ACK_FRAME_BYTES)
  writeAck(new DataView(bytes.buffer), 0, lane, ack, flags)
  return bytes
}

export function writeAck(view: DataView, at: number, lane: Lane, ack: Ack, flags: number): void {
  view.setUint32(at + LENGTH_AT, ACK_FRAME_BYTES - DATA_LENGTH_BYTES, true)
  view.setUint32(at + TOPIC_AT, 0, true)
  view.setUint32(at + KIND_AT, DataKind.ack | (flags << 8) | (lane << 16), true)
  view.setUint32(at + CORRELATION_AT, 0, true)
  view.setUint32(at + SEQUENCE_AT, 0, true)
  setU64(view, at + BODY_AT, ack.received)
  setU64(view, at + BODY_AT + 8, ack.frames)
}

export function decodeAck(view: DataView, at: number, end: number): Ack | undefined {
  if (end - at < ACK_BYTES) return undefined
  return { received: getU64(view, at), frames: getU64(view, at + 8) }
}

/** The header in the first chunk of a large message. */
export interface ChunkHead {
  readonly total: number
  readonly correlation: number
  readonly kind: DataKind
  /** A request's timeout, as encoded by `encodeTimeout`. */
  readonly timeoutCode: number
}

export function writeChunkHead(view: DataView, at: number, head: ChunkHead): void {
  setU64(view, at, head.total)
  view.setUint32(at + 8, head.correlation, true)
  view.setUint32(at + 12, head.kind | (head.timeoutCode << 8), true)
}

export function decodeChunkHead(view: DataView, at: number, end: number): ChunkHead | undefined {
  if (end - at < CHUNK_HEAD_BYTES) return undefined
  return {
    total: getU64(view, at),
    correlation: view.getUint32(at + 8, true),
    kind: view.getUint8(at + 12),
    timeoutCode: view.getUint8(at + 13),
  }
}

function writeHeader(bytes: Uint8Array, kind: DataKind, lane: Lane): DataView {
  const view = new DataView(bytes.buffer)
  view.setUint32(LENGTH_AT, bytes.length - DATA_LENGTH_BYTES, true)
  bytes[KIND_AT] = kind
  bytes[LANE_AT] = lane
  return view
}

/** Exact up to 2^53. Larger values are never valid positions, and are rejected later. */
export function getU64(view: DataView, at: number): number {
  const high = view.getUint32(at + 4, true)
  const low = view.getUint32(at, true)
  // Speed: the product is a boxed number. V8 would discard optimized code for each field that it reaches.
  return high === 0 ? low : high * U32_RANGE + low
}

function setU64(view: DataView, at: number, value: number): void {
  view.setUint32(at, value >>> 0, true)
  view.setUint32(at + 4, Math.floor(value / U32_RANGE), true)
}

const TIMEOUT_MIN_MS = 9
/** The timeout code of a request that only its sender can end. */
export const UNTIMED = 0

/**
 * Encodes a request timeout (an integer from 1 to 2^31 - 1) in one byte: a 5-bit exponent and a 3-bit
 * mantissa from 8 to 15. Rounds up, so that a request never expires early: to 9 ms, or by at most 1/8. Code 0
 * means no timeout.
 */
export function encodeTimeout(timeoutMs: number): number {
  if (timeoutMs <= TIMEOUT_MIN_MS) return 1
  const exponent = 28 - Math.clz32(timeoutMs)
  // A mantissa that rounds up to 16 carries into the exponent.
  return (exponent << 3) + ((timeoutMs - 1) >>> exponent) - 7
}

/** The shortest timeout that `encodeTimeout` rounds up to this code. */
export function shortestTimeoutOf(code: number): number {
  return code === 1 ? 1 : decodeTimeout(code - 1) + 1
}

export function decodeTimeout(code: number): number {
  // Use a shift: `2 **` costs a fifth of the receiver's time per request.
  return code === UNTIMED ? Number.POSITIVE_INFINITY : (8 + (code & 7)) * ((1 << (code >> 3)) >>> 0)
}

/**
 * The frames of the control link: `u32 length | FrameHeader | body`. Encoders return whole frames. Body
 * decoders never throw, and return undefined if the body is too short. They ignore trailing bytes, so that
 * later versions can append fields.
 *
 * Encoders and frequent decoders use literal offsets for speed. A test checks them against the schema.
 */
import { ByteBuffer } from 'flatbuffers'
import type { Uid } from '../base/address.js'
import { crc32c } from './crc32c.js'
import { FRAME_HEADER_BYTES, FRAME_LENGTH_BYTES, FRAME_OVERHEAD_BYTES, viewOf } from './frame-layout.js'
import { FrameFlag } from './generated/frame-flag.js'
import { FrameKind } from './generated/frame-kind.js'
import { Goodbye } from './generated/goodbye.js'
import { GoodbyeReason } from './generated/goodbye-reason.js'
import { Heartbeat } from './generated/heartbeat.js'
import { Lane } from './generated/lane.js'
import { Quarantine } from './generated/quarantine.js'
import { QuarantineReason } from './generated/quarantine-reason.js'
import { Refusal } from './generated/refusal.js'
import { RefusalReason } from './generated/refusal-reason.js'
import { Watch } from './generated/watch.js'
import { pooled } from './pool.js'
import { uidText } from './uid-text.js'

export { FrameFlag, FrameKind, GoodbyeReason, Lane, QuarantineReason, RefusalReason }

const EMPTY = new Uint8Array(0)
const U32_MAX = 0xffff_ffff
const U32_RANGE = 2 ** 32

/** A received frame. Its kind, flags and lane are not validated yet. */
export interface Frame {
  readonly kind: number
  readonly flags: number
  readonly lane: number
  readonly correlation: number
  readonly sequence: number
  /** View into the receive buffer. */
  readonly body: Uint8Array
}

export interface FrameFields {
  readonly flags?: number
  readonly lane?: Lane
  readonly correlation?: number
  readonly sequence?: number
}

/** A frame around `body`, which is copied. The CRC is filled on the control lane only. */
export function encodeFrame(kind: FrameKind, body: Uint8Array = EMPTY, fields: FrameFields = {}): Uint8Array {
  const bytes = pooled(FRAME_OVERHEAD_BYTES + body.length)
  bytes.set(body, FRAME_OVERHEAD_BYTES)
  return sealFrame(bytes, kind, fields)
}

/** Fills length, header and CRC of a frame whose body is already in place. */
function sealFrame(bytes: Uint8Array, kind: FrameKind, fields: FrameFields): Uint8Array {
  const lane = fields.lane ?? Lane.control
  putU32(bytes, 0, bytes.length - FRAME_LENGTH_BYTES)
  bytes[8] = kind
  bytes[9] = fields.flags ?? 0
  bytes[10] = lane
  putU32(bytes, 12, fields.correlation ?? 0)
  putU32(bytes, 16, fields.sequence ?? 0)
  if (lane === Lane.control) putU32(bytes, 4, crc32c(bytes, 8))
  return bytes
}

/** `bytes` is a frame without its length field, at least a header long. */
export function decodeFrame(bytes: Uint8Array): Frame {
  return {
    kind: bytes[4] as number,
    flags: bytes[5] as number,
    lane: bytes[6] as number,
    correlation: u32At(bytes, 8),
    sequence: u32At(bytes, 12),
    body: bytes.subarray(FRAME_HEADER_BYTES),
  }
}

/** Verifies the CRC. `bytes` excludes the length field and must contain at least a header. */
export function frameCrcMatches(bytes: Uint8Array): boolean {
  return u32At(bytes, 0) === crc32c(bytes, 4)
}

/** Whether this version knows the frame kind. */
export function isFrameKind(kind: number): kind is FrameKind {
  return kind !== FrameKind.none && FrameKind[kind] !== undefined
}

export interface HeartbeatBody {
  /** Microseconds on the sender's monotonic clock. */
  readonly sentUs: number
  readonly loopAgeMs: number
  readonly intervalMs: number
}

export function encodeHeartbeat(beat: HeartbeatBody, sequence: number, echoWanted: boolean): Uint8Array {
  const bytes = pooled(FRAME_OVERHEAD_BYTES + Heartbeat.sizeOf())
  putU32(bytes, 20, beat.sentUs % U32_RANGE)
  putU32(bytes, 24, Math.floor(beat.sentUs / U32_RANGE))
  putU32(bytes, 28, clampU32(beat.loopAgeMs))
  putU32(bytes, 32, clampU32(beat.intervalMs))
  return sealFrame(bytes, FrameKind.heartbeat, {
    flags: echoWanted ? FrameFlag.echoWanted : FrameFlag.none,
    sequence,
  })
}

/** Encodes an echo: the heartbeat's body, with this node's loop age. */
export function encodeEcho(beat: Frame, loopAgeMs: number): Uint8Array {
  const bytes = pooled(FRAME_OVERHEAD_BYTES + Heartbeat.sizeOf())
  bytes.set(beat.body.subarray(0, Heartbeat.sizeOf()), FRAME_OVERHEAD_BYTES)
  putU32(bytes, 28, clampU32(loopAgeMs))
  return sealFrame(bytes, FrameKind.echo, { sequence: beat.sequence })
}

export function decodeHeartbeat(body: Uint8Array): HeartbeatBody | undefined {
  if (body.length < Heartbeat.sizeOf()) return undefined
  const sentUs = u32At(body, 4) * U32_RANGE + u32At(body, 0)
  return { sentUs, loopAgeMs: u32At(body, 8), intervalMs: u32At(body, 12) }
}

/** `intervalMs` 0 ends the watch. */
export function encodeWatch(intervalMs: number): Uint8Array {
  const bytes = new Uint8Array(FRAME_OVERHEAD_BYTES + Watch.sizeOf())
  viewOf(bytes).setUint32(20, clampU32(intervalMs), true)
  return sealFrame(bytes, FrameKind.watch, {})
}

/** Returns the requested heartbeat interval in milliseconds. */
export function decodeWatch(body: Uint8Array): number | undefined {
  if (body.length < Watch.sizeOf()) return undefined
  return new Watch().__init(0, new ByteBuffer(body)).intervalMs()
}

export interface RefusalBody {
  /** The refusing incarnation, or `NO_UID` if undisclosed. */
  readonly uid: Uid
  readonly reason: RefusalReason
  readonly versionMin: number
  readonly versionMax: number
  /** A `QuarantineReason` when the reason is `quarantined`, else 0. */
  readonly detail: number
  /** Highest dial number known for the pair when the reason is `superseded`, else 0. */
  readonly dial: number
}

/** The size of the fixed struct. Any proofs follow it. */
export const REFUSAL_STRUCT_BYTES = Refusal.sizeOf()

/** `prove` may append proofs to the struct. */
export function encodeRefusal(
  refusal: RefusalBody,
  prove: (struct: Uint8Array) => Uint8Array = (struct) => struct,
): Uint8Array {
  const bytes = new Uint8Array(REFUSAL_STRUCT_BYTES)
  const view = viewOf(bytes)
  view.setBigUint64(0, uidToBits(refusal.uid), true)
  view.setUint16(8, refusal.reason, true)
  view.setUint16(10, refusal.versionMin, true)
  view.setUint16(12, refusal.versionMax, true)
  view.setUint16(14, refusal.detail, true)
  view.setUint32(16, refusal.dial, true)
  return encodeFrame(FrameKind.refusal, prove(bytes))
}

export function decodeRefusal(body: Uint8Array): RefusalBody | undefined {
  if (body.length < REFUSAL_STRUCT_BYTES) return undefined
  const refusal = new Refusal().__init(0, new ByteBuffer(body))
  return {
    uid: bitsToUid(refusal.uid()),
    reason: refusal.reason(),
    versionMin: refusal.versionMin(),
    versionMax: refusal.versionMax(),
    detail: refusal.detail(),
    dial: refusal.dial(),
  }
}

/** Tells incarnation `uid` that it is quarantined here. */
export function encodeQuarantined(uid: Uid, reason: QuarantineReason): Uint8Array {
  const bytes = new Uint8Array(FRAME_OVERHEAD_BYTES + Quarantine.sizeOf())
  const view = viewOf(bytes)
  view.setBigUint64(20, uidToBits(uid), true)
  view.setUint16(28, reason, true)
  return sealFrame(bytes, FrameKind.quarantined, {})
}

export function decodeQuarantined(body: Uint8Array): { uid: Uid; reason: QuarantineReason } | undefined {
  if (body.length < Quarantine.sizeOf()) return undefined
  const quarantine = new Quarantine().__init(0, new ByteBuffer(body))
  return { uid: bitsToUid(quarantine.uid()), reason: quarantine.reason() }
}

export function encodeGoodbye(reason: GoodbyeReason): Uint8Array {
  const bytes = new Uint8Array(FRAME_OVERHEAD_BYTES + Goodbye.sizeOf())
  viewOf(bytes).setUint16(20, reason, true)
  return sealFrame(bytes, FrameKind.goodbye, {})
}

export function decodeGoodbye(body: Uint8Array): GoodbyeReason | undefined {
  if (body.length < Goodbye.sizeOf()) return undefined
  return new Goodbye().__init(0, new ByteBuffer(body)).reason()
}

export function uidToBits(uid: Uid): bigint {
  return BigInt(`0x${uid}`)
}

export function bitsToUid(bits: bigint): Uid {
  return uidText(Number(bits >> 32n), Number(bits & 0xffff_ffffn))
}

/** Reads a little-endian u32 without the cost of allocating a `DataView`. */
function u32At(bytes: Uint8Array, at: number): number {
  return (bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)) >>> 0
}

function putU32(bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value
  bytes[at + 1] = value >>> 8
  bytes[at + 2] = value >>> 16
  bytes[at + 3] = value >>> 24
}

function clampU32(value: number): number {
  return Math.min(Math.max(Math.round(value), 0), U32_MAX)
}

/**
 * The wire format of sessions. Integers are little-endian, sizes are in bytes, and sequence numbers have 48
 * bits. Every frame begins with `kind 1 | flags 1 | session 8`, followed by:
 *
 * - hello: `base 6`. The sender opens or resumes the session at `base`.
 * - welcome: `epoch 4 | handled 6`. The receiver accepts batches of this epoch.
 * - batch: `epoch 4 | base 6 | first 6 | count 4 | transmission 4 | ack 28 | entries`. The `ack` slot can
 *   carry an ack for a session in the opposite direction.
 * - ack: `epoch 4 | handled 6 | arrived 6 | transmission 4 | refused 6 + 6 | (from 6 | to 6)*`.
 * - failed: `count 4 | (from 6 | to 6)* | ack frame`. An ack with the messages whose handler threw.
 * - unknown: `epoch 4`. The receiver does not know the session. Epoch 0 means that another node owns it.
 * - end: `epoch 4`. The sender has closed the session.
 *
 * `base` is the sender's oldest unacknowledged message. The receiver picks a new `epoch` for each incarnation
 * of the sender, which excludes older traffic. `transmission` counts sent batches, repeats included, so that
 * an ack shows which ones were overtaken.
 */
import { SESSION_LIMITS } from './limits.js'

export const FrameKind = { hello: 1, welcome: 2, batch: 3, ack: 4, unknown: 5, end: 6, failed: 7 } as const

/** Flag of a hello: a later incarnation of the sender may resume the session. */
const DURABLE = 1
/** Flag of a batch: the ack slot is filled. */
const WITH_ACK = 1
/** Flag of a batch: see `BatchHead.mustKeep`. It excludes `WITH_ACK`, because a node that lacks this flag compares the whole byte. */
const MUST_KEEP = 2

const SESSION_AT = 2
const EPOCH_AT = 10
const BODY_AT = 14
const SEQUENCE_BYTES = 6
const SEQUENCE_MAX = 2 ** (8 * SEQUENCE_BYTES) - 1
const RANGE_BYTES = 2 * SEQUENCE_BYTES
const SLOT_AT = BODY_AT + 2 * SEQUENCE_BYTES + 8
const SLOT_BYTES = 8 + 4 + 2 * SEQUENCE_BYTES + 4
export const BATCH_HEAD_BYTES = SLOT_AT + SLOT_BYTES
const ACK_BYTES = BODY_AT + 4 * SEQUENCE_BYTES + 4

/** An inclusive range of sequence numbers. */
export type Range = readonly [from: number, to: number]

export interface Ack {
  readonly session: string
  readonly epoch: number
  /** Every message up to here has been handled, or will never be. */
  readonly handled: number
  /** Every message up to here has arrived. */
  readonly arrived: number
  /** The latest transmission that has arrived. */
  readonly transmission: number
  /** Messages that no handler accepted, or [0, 0]. Repeated until the sender's `base` has passed them. */
  readonly refused: Range
  /** Handled messages whose handler threw, in ascending order. Repeated like `refused`. */
  readonly failed?: readonly Range[]
  /** Selective acks: the ranges that arrived after a gap, in ascending order. */
  readonly ranges: readonly Range[]
}

export interface BatchHead {
  readonly session: string
  readonly epoch: number
  /** Earlier messages are acknowledged or dropped, and will not be resent. */
  readonly base: number
  readonly first: number
  /** An empty batch asks for an ack. */
  readonly count: number
  readonly transmission: number
  /** The sender cannot take messages back, so the receiver retries them without limit. */
  readonly mustKeep?: boolean | undefined
}

export type Frame =
  | { readonly kind: 'hello'; readonly session: string; readonly base: number; readonly isDurable: boolean }
  | {
      readonly kind: 'welcome'
      readonly session: string
      readonly epoch: number
      readonly handled: number
    }
  | ({
      readonly kind: 'batch'
      readonly ack: Ack | undefined
      readonly bytes: Buffer
      /** The offset of the first entry. */
      readonly at: number
    } & BatchHead)
  | ({ readonly kind: 'ack' } & Ack)
  | { readonly kind: 'unknown'; readonly session: string; readonly epoch: number }
  | { readonly kind: 'end'; readonly session: string; readonly epoch: number }

const NONE: Range = [0, 0]

export function helloFrame(session: string, base: number, isDurable: boolean): Buffer {
  const frame = newFrame(FrameKind.hello, session, EPOCH_AT + SEQUENCE_BYTES)
  frame[1] = isDurable ? DURABLE : 0
  frame.writeUIntLE(base, EPOCH_AT, SEQUENCE_BYTES)
  return frame
}

export function welcomeFrame(session: string, epoch: number, handled: number): Buffer {
  const frame = newFrame(FrameKind.welcome, session, BODY_AT + SEQUENCE_BYTES, epoch)
  frame.writeUIntLE(handled, BODY_AT, SEQUENCE_BYTES)
  return frame
}

export function shortFrame(kind: 'unknown' | 'end', session: string, epoch: number): Buffer {
  return newFrame(FrameKind[kind], session, BODY_AT, epoch)
}

export function ackFrame(ack: Ack): Buffer {
  const frame = newFrame(FrameKind.ack, ack.session, ACK_BYTES + ack.ranges.length * RANGE_BYTES, ack.epoch)
  let at = BODY_AT
  for (const sequence of [ack.handled, ack.arrived]) at = frame.writeUIntLE(sequence, at, SEQUENCE_BYTES)
  at = frame.writeUInt32LE(ack.transmission, at)
  for (const sequence of [...ack.refused, ...ack.ranges.flat()])
    at = frame.writeUIntLE(sequence, at, SEQUENCE_BYTES)
  if (ack.failed === undefined) return frame
  const head = newFrame(
    FrameKind.failed,
    ack.session,
    BODY_AT + ack.failed.length * RANGE_BYTES,
    ack.failed.length,
  )
  at = BODY_AT
  for (const sequence of ack.failed.flat()) at = head.writeUIntLE(sequence, at, SEQUENCE_BYTES)
  return Buffer.concat([head, frame])
}

/** Writes the header in front of the entries, with an empty ack slot. */
export function writeBatchHead(into: Buffer, at: number, head: BatchHead): void {
  into[at] = FrameKind.batch
  into[at + 1] = head.mustKeep ? MUST_KEEP : 0
  into.write(head.session, at + SESSION_AT, 'hex')
  into.writeUInt32LE(head.epoch, at + EPOCH_AT)
  let next = into.writeUIntLE(head.base, at + BODY_AT, SEQUENCE_BYTES)
  next = into.writeUIntLE(head.first, next, SEQUENCE_BYTES)
  next = into.writeUInt32LE(head.count, next)
  next = into.writeUInt32LE(head.transmission, next)
  into.fill(0, next, next + SLOT_BYTES)
}

export function canCarryAck(frame: Buffer): boolean {
  return frame[0] === FrameKind.batch && frame[1] !== MUST_KEEP
}

/** Piggybacks an ack on a batch. The slot has no room for ranges or refusals. */
export function addAck(batch: Buffer, ack: Ack): void {
  batch[1] = WITH_ACK
  batch.write(ack.session, SLOT_AT, 'hex')
  let at = batch.writeUInt32LE(ack.epoch, SLOT_AT + 8)
  at = batch.writeUIntLE(ack.handled, at, SEQUENCE_BYTES)
  at = batch.writeUIntLE(ack.arrived, at, SEQUENCE_BYTES)
  batch.writeUInt32LE(ack.transmission, at)
}

function newFrame(kind: number, session: string, length: number, epoch = 0): Buffer {
  const frame = Buffer.alloc(length)
  frame[0] = kind
  frame.write(session, SESSION_AT, 'hex')
  if (length >= BODY_AT) frame.writeUInt32LE(epoch, EPOCH_AT)
  return frame
}

/** Returns undefined for a malformed frame. Does not validate the entries. */
export function readFrame(borrowed: Uint8Array): Frame | undefined {
  const { length } = borrowed
  if (length < BODY_AT) return undefined
  const bytes = Buffer.from(borrowed.buffer, borrowed.byteOffset, length)
  const session = bytes.toString('hex', SESSION_AT, EPOCH_AT)
  const epoch = bytes.readUInt32LE(EPOCH_AT)
  switch (bytes[0]) {
    case FrameKind.hello: {
      if (length !== EPOCH_AT + SEQUENCE_BYTES) return undefined
      const base = sequenceAt(bytes, EPOCH_AT)
      return base === 0 ? undefined : { kind: 'hello', session, base, isDurable: bytes[1] === DURABLE }
    }
    case FrameKind.welcome:
      if (length !== BODY_AT + SEQUENCE_BYTES) return undefined
      return { kind: 'welcome', session, epoch, handled: sequenceAt(bytes, BODY_AT) }
    case FrameKind.batch:
      return readBatch(bytes, session, epoch)
    case FrameKind.ack:
      return readAck(bytes, session, epoch)
    case FrameKind.failed:
      return readFailed(bytes, epoch)
    case FrameKind.unknown:
      return length === BODY_AT ? { kind: 'unknown', session, epoch } : undefined
    case FrameKind.end:
      return length === BODY_AT ? { kind: 'end', session, epoch } : undefined
    default:
      return undefined
  }
}

function readBatch(bytes: Buffer, session: string, epoch: number): Frame | undefined {
  if (bytes.length < BATCH_HEAD_BYTES) return undefined
  const base = sequenceAt(bytes, BODY_AT)
  const first = sequenceAt(bytes, BODY_AT + SEQUENCE_BYTES)
  const countAt = BODY_AT + 2 * SEQUENCE_BYTES
  const count = bytes.readUInt32LE(countAt)
  // The last sequence number must also fit into an ack.
  if (base === 0 || first === 0 || first + count - 1 > SEQUENCE_MAX) return undefined
  return {
    kind: 'batch',
    session,
    epoch,
    base,
    first,
    count,
    transmission: bytes.readUInt32LE(countAt + 4),
    mustKeep: bytes[1] === MUST_KEEP || undefined,
    ack: bytes[1] === WITH_ACK ? readSlot(bytes) : undefined,
    bytes,
    at: BATCH_HEAD_BYTES,
  }
}

function readSlot(bytes: Buffer): Ack | undefined {
  const at = SLOT_AT + 12
  const ack = {
    session: bytes.toString('hex', SLOT_AT, SLOT_AT + 8),
    epoch: bytes.readUInt32LE(SLOT_AT + 8),
    handled: sequenceAt(bytes, at),
    arrived: sequenceAt(bytes, at + SEQUENCE_BYTES),
    transmission: bytes.readUInt32LE(at + 2 * SEQUENCE_BYTES),
    refused: NONE,
    ranges: [],
  }
  return ack.handled <= ack.arrived ? ack : undefined
}

function readAck(bytes: Buffer, session: string, epoch: number): Frame | undefined {
  const rangesBytes = bytes.length - ACK_BYTES
  if (rangesBytes < 0 || rangesBytes % RANGE_BYTES !== 0) return undefined
  if (rangesBytes / RANGE_BYTES > SESSION_LIMITS.rangesMax) return undefined
  const handled = sequenceAt(bytes, BODY_AT)
  const arrived = sequenceAt(bytes, BODY_AT + SEQUENCE_BYTES)
  const transmission = bytes.readUInt32LE(BODY_AT + 2 * SEQUENCE_BYTES)
  const refused = rangeAt(bytes, ACK_BYTES - RANGE_BYTES)
  const ranges: Range[] = []
  let last = arrived
  for (let at = ACK_BYTES; at < bytes.length; at += RANGE_BYTES) {
    const range = rangeAt(bytes, at)
    if (range[0] <= last || range[1] < range[0]) return undefined
    last = range[1]
    ranges.push(range)
  }
  if (handled > arrived || refused[0] > refused[1] || refused[1] > handled) return undefined
  return { kind: 'ack', session, epoch, handled, arrived, transmission, refused, ranges }
}

function readFailed(bytes: Buffer, count: number): Frame | undefined {
  const ackAt = BODY_AT + count * RANGE_BYTES
  if (count > SESSION_LIMITS.failedRangesMax || bytes[ackAt] !== FrameKind.ack) return undefined
  const ack = readFrame(bytes.subarray(ackAt))
  if (ack?.kind !== 'ack') return undefined
  const failed = Array.from({ length: count }, (_, index) => rangeAt(bytes, BODY_AT + index * RANGE_BYTES))
  return failed.every(([from, to]) => from > 0 && from <= to && to <= ack.handled)
    ? { ...ack, failed }
    : undefined
}

function sequenceAt(bytes: Buffer, at: number): number {
  return bytes.readUIntLE(at, SEQUENCE_BYTES)
}

function rangeAt(bytes: Buffer, at: number): Range {
  return [sequenceAt(bytes, at), sequenceAt(bytes, at + SEQUENCE_BYTES)]
}

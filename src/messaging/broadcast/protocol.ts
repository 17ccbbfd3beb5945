/** The wire format of delegated `requestAll`: a length-prefixed JSON head, then the payload. */

import type { Uid } from '../../base/address.js'
import type { FailureCode } from '../../wire/data-frame.js'
import * as json from '../../wire/json.js'
import { failureBody, readFailure } from '../failures.js'
import { decodeHeaders } from '../headers.js'
import { MESSAGING_LIMITS } from '../limits.js'
import { REQUEST_ALL_LIMITS } from './limits.js'

/**
 * Fields shared by all requests of one call. The caller no longer waits for sequence numbers below `floor`.
 */
interface Terms {
  readonly topic: string
  readonly timeoutMs: number
  readonly floor: number
}

/**
 * Tells a delegate to forward the request. Each recipient has a sequence number and an index into `headers`.
 */
export interface Pass extends Terms {
  readonly kind: 'pass'
  readonly id: number
  readonly to: readonly (readonly [uid: Uid, number: number, headers: number])[]
  readonly headers: readonly string[]
}

/** The request to one member, sent by a delegate or by the caller itself. */
export interface Question extends Terms {
  readonly kind: 'question'
  readonly asker: Uid
  readonly number: number
  /** As JSON. */
  readonly headers: string
}

export type Head =
  | Pass
  | Question
  /** To a delegate: `more` fetches the next replies, and `end` cancels the group. */
  | { readonly kind: 'more' | 'end'; readonly id: number }
  /** To a responder: cancels one request. */
  | { readonly kind: 'cancel'; readonly asker: Uid; readonly number: number }

/**
 * The first byte of a reply. A failure body follows `failed`. `askYourself` tells the caller to send
 * directly.
 */
export const REPLY = { answered: 0, failed: 1, askYourself: 2, failedWithDetails: 3 } as const

export const NO_BYTES = new Uint8Array(0)

/** Encodes a failure reply. Error details, if any, precede the failure body, after their u16 length. */
export function failureReply(code: FailureCode, why: string, details?: Uint8Array): Uint8Array {
  const body = failureBody(code, why)
  if (details === undefined) return reply(REPLY.failed, body)
  const length = Uint8Array.of(details.length & 0xff, details.length >> 8)
  return reply(REPLY.failedWithDetails, Buffer.concat([length, details, body]))
}

export function readFailureReply(bytes: Uint8Array) {
  if (bytes[0] === REPLY.failed) return { ...readFailure(bytes, 1, bytes.length), details: undefined }
  const bodyAt = 3 + (bytes[1]! | (bytes[2]! << 8))
  return { ...readFailure(bytes, bodyAt, bytes.length), details: decodeHeaders(bytes.subarray(3, bodyAt)) }
}

export function reply(kind: number, bytes: Uint8Array = NO_BYTES): Uint8Array {
  const whole = new Uint8Array(1 + bytes.length)
  whole[0] = kind
  whole.set(bytes, 1)
  return whole
}

const TERMS = {
  topic: json.text,
  timeoutMs: json.countIn(1, MESSAGING_LIMITS.timeoutMsMax),
  floor: json.count,
}
const RECIPIENT = json.tuple<Pass['to'][number]>(json.uid, json.count, json.count)

const HEAD = json.where(
  json.variants<Head, 'kind'>(
    {
      pass: {
        id: json.count,
        to: json.list(RECIPIENT, REQUEST_ALL_LIMITS.groupMax),
        headers: json.list(json.text),
        ...TERMS,
      },
      question: { asker: json.uid, number: json.count, ...TERMS, headers: json.text },
      more: { id: json.count },
      end: { id: json.count },
      cancel: { asker: json.uid, number: json.count },
    },
    'kind',
  ),
  (head) => head.kind !== 'pass' || head.to.every(([, , index]) => index < head.headers.length),
)

export function pack(head: Head, bytes: Uint8Array = NO_BYTES): Uint8Array {
  const text = JSON.stringify(HEAD.write(head))
  const length = Buffer.byteLength(text)
  const whole = Buffer.allocUnsafe(4 + length + bytes.length)
  whole.writeUInt32LE(length)
  whole.write(text, 4)
  whole.set(bytes, 4 + length)
  return whole
}

/** Decodes a message, or throws if it is malformed. `bytes` is a view into `whole`. */
export function unpack(whole: Uint8Array): { readonly head: Head; readonly bytes: Uint8Array } {
  const buffer = Buffer.from(whole.buffer, whole.byteOffset, whole.length)
  const end = 4 + buffer.readUInt32LE()
  const head = end <= whole.length ? json.decode(HEAD, buffer.toString('utf8', 4, end)) : undefined
  if (head === undefined) throw new Error('a delegated requestAll message is malformed')
  return { head, bytes: whole.subarray(end) }
}

/** A member's reply, with the member's index in `Pass.to`. */
export type IndexedReply = readonly [index: number, reply: Uint8Array]

/** Encodes each reply as a u16 index, a u32 length and its bytes. */
export function packReplies(replies: readonly IndexedReply[]): Uint8Array {
  const whole = Buffer.allocUnsafe(replies.reduce((sum, [, { length }]) => sum + 6 + length, 0))
  let at = 0
  for (const [index, bytes] of replies) {
    at = whole.writeUInt32LE(bytes.length, whole.writeUInt16LE(index, at))
    whole.set(bytes, at)
    at += bytes.length
  }
  return whole
}

/** Decodes a batch of replies. Throws if it is truncated. */
export function* unpackReplies(whole: Uint8Array): Generator<IndexedReply> {
  const view = new DataView(whole.buffer, whole.byteOffset, whole.length)
  for (let at = 0; at < whole.length; ) {
    const end = at + 6 + view.getUint32(at + 2, true)
    if (end > whole.length) throw new Error('the replies of a delegate are truncated')
    yield [view.getUint16(at, true), whole.subarray(at + 6, end)]
    at = end
  }
}

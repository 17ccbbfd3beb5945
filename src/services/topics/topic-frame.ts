/** The wire format of a publication: audience, topic, group and payload. */

import { readName } from '../../base/platform/utf8.js'
import type { BorrowedBytes } from '../../messaging/messaging.js'

/** `each`: every subscriber outside of groups. `group`: one of `group`. `all`: every subscriber, in a group or not. */
export type TopicAudience =
  | { readonly type: 'each' | 'all' }
  | { readonly type: 'group'; readonly group: string }

export interface TopicMessage {
  readonly audience: TopicAudience
  readonly topic: string
  readonly payload: BorrowedBytes
}

/** The index is the value on the wire. */
const AUDIENCES = ['each', 'all', 'group'] as const
/** Audience, and the lengths of both names. */
const HEAD_BYTES = 3

/** Encodes the header. Names have at most `nameBytesMax` bytes, so each length fits one byte. */
export function topicHead(audience: TopicAudience, topic: string): Uint8Array {
  const name = Buffer.from(topic)
  const group = Buffer.from(audience.type === 'group' ? audience.group : '')
  return Uint8Array.of(AUDIENCES.indexOf(audience.type), name.length, group.length, ...name, ...group)
}

/** Concatenates a header and a payload into memory from Node's Buffer pool. */
export function topicFrame(head: Uint8Array, payload: Uint8Array): Uint8Array {
  const frame = Buffer.allocUnsafe(head.length + payload.length)
  frame.set(head)
  frame.set(payload, head.length)
  return frame
}

/** Returns undefined for a malformed frame. The payload is a view of `bytes`. */
export function readTopicFrame(bytes: BorrowedBytes): TopicMessage | undefined {
  const type = AUDIENCES[bytes[0] ?? AUDIENCES.length]
  const nameEnd = HEAD_BYTES + (bytes[1] ?? 0)
  const groupEnd = nameEnd + (bytes[2] ?? 0)
  if (type === undefined || nameEnd === HEAD_BYTES || groupEnd > bytes.length) return undefined
  if ((type === 'group') !== groupEnd > nameEnd) return undefined
  const topic = readName(bytes, HEAD_BYTES, nameEnd)
  const audience = type === 'group' ? { type, group: readName(bytes, nameEnd, groupEnd) } : { type }
  return { audience, topic, payload: bytes.subarray(groupEnd) as BorrowedBytes }
}

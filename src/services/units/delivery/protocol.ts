/**
 * The wire format of messages to units, and their dead letters. Up to three names precede the payload: the unit,
 * the entity if the unit is a shard, and the topic of a `message()` type.
 */

import { type Address, NO_UID, type Uid } from '../../../base/address.js'
import { isSkeinError, type SkeinErrorCode } from '../../../base/errors.js'
import { nameLength, readName } from '../../../base/platform/utf8.js'
import type { Payload } from '../../../messaging/bytes.js'
import type { MessageType } from '../../../messaging/codecs/message-type.js'
import { noteUnitType } from '../../../messaging/dispatch/subject.js'
import { UNIT_TOPIC } from '../../../messaging/dispatch/topics.js'
import type { DeadLetter, DeadLetterReason } from '../../../messaging/messaging.js'
import { UNIT_LIMITS } from '../limits.js'
import { type Addressee, topicOf } from '../unit-names.js'
import { failedStepOf } from './errors.js'

export { firstName, splitName } from '../../../messaging/dispatch/subject.js'
export { UNIT_TOPIC }

/** The 16-bit lengths that are also valid UTF-8. */
const LENGTHS = Array.from({ length: 0x80 }, (_, length) => String.fromCharCode(length, 0))

/**
 * Encodes a name: its length (16 bits, little endian), then its UTF-8 bytes. The result is a string if its UTF-8
 * form is that encoding.
 */
export function encodeName(name: string): Payload {
  const length = nameLength(name)
  if (length < LENGTHS.length) return LENGTHS[length] + name
  return concat(Uint8Array.of(length & 0xff, length >> 8), name)
}

const ENCODED_TYPES = new WeakMap<MessageType, Payload>()

/** Encodes the name of a message type, once. */
export function encodeType(type: MessageType): Payload {
  let name = ENCODED_TYPES.get(type)
  if (name === undefined) {
    name = encodeName(type.topic)
    ENCODED_TYPES.set(type, name)
    noteUnitType(type.topic)
  }
  return name
}

/** Joins two parts of a message. Strings stay a string, which the outbox encodes in place. Bytes are copied. */
export function join(head: Payload, rest: Payload): Payload {
  return typeof head === 'string' && typeof rest === 'string' ? head + rest : concat(head, rest)
}

function concat(head: Payload, rest: Payload): Uint8Array {
  const at = Buffer.byteLength(head)
  const bytes = Buffer.allocUnsafe(at + Buffer.byteLength(rest))
  if (typeof head === 'string') bytes.write(head)
  else bytes.set(head)
  if (typeof rest === 'string') bytes.write(rest, at)
  else bytes.set(rest, at)
  return bytes
}

/** Encodes a query to the shard itself, which has an empty entity id. */
export function shardQuery(query: Payload): Uint8Array {
  return concat(encodeName(''), query)
}

/** Decodes a message to a shard. Without an `id` it is a query. */
export function readEntityMessage(bytes: Uint8Array): {
  readonly id: string | undefined
  readonly message: Uint8Array
} {
  const length = (bytes[0] ?? 0) | ((bytes[1] ?? 0) << 8)
  const message = bytes.subarray(2 + length)
  if (length === 0 && message.length > 0) return { id: undefined, message }
  if (length === 0 || length > UNIT_LIMITS.entityBytesMax || bytes.length < 2 + length)
    throw new Error('this message names no entity; send it with sharded().entity(id)')
  return { id: readName(bytes, 2, 2 + length), message }
}

/** Dead letter reasons by error code. The default is `unreachable`. */
const REASONS: Partial<Record<SkeinErrorCode, DeadLetterReason>> = {
  ERR_SKEIN_QUARANTINED: 'quarantined',
  ERR_SKEIN_CLOSED: 'closed',
  ERR_SKEIN_OUTBOX_FULL: 'outboxFull',
  ERR_SKEIN_REMOTE_ERROR: 'refused',
  ERR_SKEIN_BUSY: 'refused',
  ERR_SKEIN_INVALID_MESSAGE: 'refused',
  ERR_SKEIN_FRAME_TOO_LARGE: 'refused',
}

/** The placeholder for an unknown owner address. */
const NOWHERE: Address = { host: '', port: 0 }

/** The dead letter of a one-way message. Undefined if its handler threw, which the owner reports. */
export function undelivered(
  to: Addressee,
  bytes: number,
  error: unknown,
  maybeDelivered: boolean,
  owner: { readonly uid: Uid; readonly nodeId: string; readonly address?: Address } | undefined,
): DeadLetter | undefined {
  const code = isSkeinError(error) ? error.code : undefined
  // The error of a unit that kept failing until the deadline is retryable.
  const isFinal = isSkeinError(error) && code === 'ERR_SKEIN_REMOTE_ERROR' && !error.retryable
  if (isFinal && failedStepOf(error) === undefined) return undefined
  const { uid = NO_UID, nodeId = '', address = NOWHERE } = owner ?? {}
  const reason = (code && REASONS[code]) ?? 'unreachable'
  return {
    type: 'deadLetter',
    reason,
    peer: { uid, nodeId, address },
    topic: topicOf(to),
    bytes,
    count: 1,
    maybeDelivered,
  }
}

/** The wire format of messages to units, and their dead letters. */
import { type Address, NO_UID, type Uid } from '../../../core/model/address.js'
import { isSkeinError, type SkeinErrorCode } from '../../../errors.js'
import { UNIT_TOPIC } from '../../../messaging/dispatch/topics.js'
import type { DeadLetter, DeadLetterReason } from '../../../messaging/messaging.js'
import { UNIT_LIMITS } from '../limits.js'
import { type Addressee, topicOf } from '../unit-names.js'

export { UNIT_TOPIC }

/** Encodes a name: its length (16 bits, little endian), then its UTF-8 bytes. */
function withLength(name: string): Uint8Array {
  const bytes = Buffer.allocUnsafe(2 + Buffer.byteLength(name))
  bytes.writeUInt16LE(bytes.length - 2)
  bytes.write(name, 2)
  return bytes
}

/** The prefix of every message to a unit. */
export function unitHead(unit: string): Uint8Array {
  return withLength(unit)
}

/** Follows the unit prefix in a message to an entity. */
export function entityHead(id: string): Uint8Array {
  return withLength(id)
}

/** Precedes the value of a `message()` type, because a unit has one handler for all topics. */
export function typeHead(topic: string): Uint8Array {
  return withLength(topic)
}

/** Returns undefined if the bytes do not start with a topic. */
export function readTyped(
  bytes: Uint8Array,
): { readonly topic: string; readonly value: Uint8Array } | undefined {
  const length = (bytes[0] ?? 0) | ((bytes[1] ?? 0) << 8)
  if (length === 0 || bytes.length < 2 + length) return undefined
  const topic = Buffer.from(bytes.buffer, bytes.byteOffset + 2, length).toString()
  return { topic, value: bytes.subarray(2 + length) }
}

/** Encodes a query to the shard itself, which has an empty entity id. */
export function shardQuery(text: string): Uint8Array {
  return Buffer.concat([withLength(''), Buffer.from(text)])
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
  return { id: Buffer.from(bytes.buffer, bytes.byteOffset + 2, length).toString(), message }
}

/** Dead letter reasons by error code. The default is `unreachable`. */
const REASONS: Partial<Record<SkeinErrorCode, DeadLetterReason>> = {
  ERR_SKEIN_QUARANTINED: 'quarantined',
  ERR_SKEIN_CLOSED: 'closed',
  ERR_SKEIN_OUTBOX_FULL: 'outboxFull',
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
  if (code === 'ERR_SKEIN_REMOTE_ERROR') return undefined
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

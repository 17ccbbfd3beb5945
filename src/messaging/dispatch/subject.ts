/**
 * Finds the application's names in a message whose topic all units or all publications share. Interceptors and traces
 * read them from the bytes that the receiver acts on, so a sender cannot state other ones.
 */

import { processWide } from '../../base/platform/process-wide.js'
import { readName } from '../../base/platform/utf8.js'
import { SHARD_SIGN } from '../../membership/model/shard-sign.js'
import { DATA_LIMITS } from '../../transport/limits.js'
import { isBytes, type Payload } from '../bytes.js'
import { PUBLISHED_TOPIC, UNIT_TOPIC } from './topic-names.js'

export interface Subject {
  readonly topic: string
  readonly unit?: string
  readonly entity?: string
}

/** The measured type of a message to a unit that is plain bytes, or whose type this process does not know. */
export const UNTYPED = '_BYTES'

/** A frame does not say whether it is typed. These names are certainly types. */
const unitTypes = processWide('dispatchedTypes', new Set<string>())
const UNIT_TYPES_MAX = 4096
const BINARY = /[\p{Cc}\uFFFD]/u

/** Records a message type that this process sends to units, or handles in one. */
export function noteUnitType(type: string): void {
  if (unitTypes.size < UNIT_TYPES_MAX) unitTypes.add(type)
}

export function isUnitType(name: string): boolean {
  return unitTypes.has(name)
}

export function subjectOf(topic: string, payload: Payload): Subject {
  if (topic !== UNIT_TOPIC && topic !== PUBLISHED_TOPIC) return { topic }
  const bytes = isBytes(payload) ? payload : Buffer.from(String(payload))
  if (topic === UNIT_TOPIC) return subjectOfUnit(bytes)
  // The name follows three bytes, of which the second is its length.
  const end = 3 + (bytes[1] ?? 0)
  return { topic: end > 3 && end <= bytes.length ? readName(bytes, 3, end) : topic }
}

function subjectOfUnit(frame: Uint8Array): Subject {
  const addressed = splitName(frame)
  if (addressed === undefined) return { topic: UNIT_TOPIC }
  // The owner's tenure follows the name of a unit, after a NUL.
  const name = addressed.name.split('\0', 1)[0]!
  const unit = unitLabel(name)
  if (unit === name) return { topic: typeIn(addressed.rest), unit }
  const entity = splitName(addressed.rest)
  // A query to the shard itself names no entity.
  if (entity === undefined) return { topic: UNIT_TOPIC, unit }
  return { topic: typeIn(entity.rest), unit, entity: entity.name }
}

/** An entity may declare its types only as it starts, after the interceptors. So any readable name counts. */
function typeIn(payload: Uint8Array): string {
  const name = nameEnd(payload) <= 2 + DATA_LIMITS.topicBytesMax ? firstName(payload) : undefined
  return name !== undefined && (isUnitType(name) || !BINARY.test(name)) ? name : UNIT_TOPIC
}

/** The topic for metrics and spans, which must not show plain bytes that only resemble a type. */
export function topicLabel({ topic, unit }: { topic: string; unit?: string | undefined }): string {
  return unit === undefined || isUnitType(topic) ? topic : UNIT_TOPIC
}

/** The name of a unit, or the sharded name of a shard. */
export function unitLabel(unit: string): string {
  const at = unit.indexOf(SHARD_SIGN)
  return at < 0 ? unit : unit.slice(0, at)
}

/** Splits off a name with a 16-bit length, without a copy. Returns undefined if the name is empty or incomplete. */
export function splitName(
  bytes: Uint8Array,
): { readonly name: string; readonly rest: Uint8Array } | undefined {
  const name = firstName(bytes)
  return name === undefined ? undefined : { name, rest: bytes.subarray(nameEnd(bytes)) }
}

/** Like `splitName`, without the cost of a view. */
export function firstName(bytes: Uint8Array): string | undefined {
  const end = nameEnd(bytes)
  return end === 2 || bytes.length < end ? undefined : readName(bytes, 2, end)
}

export function nameEnd(bytes: Uint8Array): number {
  return 2 + ((bytes[0] ?? 0) | ((bytes[1] ?? 0) << 8))
}

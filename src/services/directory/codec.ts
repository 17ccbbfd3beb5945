/** Encodes directory messages as JSON. Decoders never throw, and return undefined for malformed input. */

import { CORE_LIMITS } from '../../membership/model/limits.js'
import { memoized } from '../../membership/model/memoized.js'
import * as json from '../../wire/json.js'
import { DIRECTORY_LIMITS } from './limits.js'
import { BUCKETS, isName, jsonOf } from './record.js'
import type { DirectoryMessage, WireRecord } from './replica-io.js'

const { keyBytesMax, messageBytesMax, versionMax } = DIRECTORY_LIMITS

const digest = json.converted(
  json.text,
  (hex) => (/^[0-9a-f]{16}$/.test(hex) ? BigInt(`0x${hex}`) : undefined),
  (hash) => hash.toString(16).padStart(16, '0'),
)
const buckets = json.converted(
  json.list(json.tuple(json.countIn(0, BUCKETS - 1), digest)),
  (pairs): ReadonlyMap<number, bigint> => new Map(pairs),
  (map) => [...map],
)
const MESSAGE = json.variants<DirectoryMessage>({
  compare: {
    digest,
    isWhole: json.flag,
    isAnswer: json.flag,
    wanted: json.optional(json.list(json.tuple(json.text, json.count))),
  },
  buckets: { buckets, isAnswer: json.flag },
  records: {
    digest,
    records: json.list(json.converted(json.unchecked(), readRecord, plainRecord)),
    part: json.oneOf('news', 'more', 'last'),
    isForAll: json.optional(json.flag),
    isBroadcast: json.optional(json.flag),
  },
})

const isBroadcast = (message: DirectoryMessage) => message.type === 'records' && message.isBroadcast === true
const encode = (message: DirectoryMessage): Uint8Array => json.encode(MESSAGE, message)
const encodeOnce = memoized(encode)

export function encodeMessage(message: DirectoryMessage): Uint8Array {
  return isBroadcast(message) ? encodeOnce(message) : encode(message)
}

/**
 * A cache, so that the nodes of one process decode each broadcast once and share the result. Those carry no
 * records of the application.
 */
const decodedBroadcasts: { readonly bytes: Buffer; readonly message: DirectoryMessage }[] = []
/**
 * A lagging process reads all waiting broadcasts of one node before the next. Answers to lookups count too.
 */
const BROADCASTS_MAX = 64

export function decodeMessage(bytes: Uint8Array): DirectoryMessage | undefined {
  if (bytes.length > messageBytesMax) return undefined
  const known = decodedBroadcasts.find((one) => one.bytes.equals(bytes))
  if (known !== undefined) return known.message
  const message = json.decode(MESSAGE, bytes)
  if (message === undefined || !isBroadcast(message)) return message
  if (decodedBroadcasts.unshift({ bytes: Buffer.from(bytes), message }) > BROADCASTS_MAX)
    decodedBroadcasts.pop()
  return message
}

/** `[key, version, author, value]`, or for a tombstone `[key, version, author, null, age in ms]`. */
export function plainRecord({ record, text, removedForMs }: WireRecord): unknown[] {
  const { key, version, author, value } = record
  return text === '' ? [key, version, author, null, Math.round(removedForMs)] : [key, version, author, value]
}

export function readRecord(plain: unknown): WireRecord | undefined {
  if (!Array.isArray(plain) || plain.length < 4 || plain.length > 5) return undefined
  const [key, version, author, given, removedForMs] = plain
  if (!isName(key, keyBytesMax) || !isName(author, CORE_LIMITS.nodeIdBytesMax)) return undefined
  if (!json.isCount(version) || version === 0 || version > versionMax) return undefined
  if (plain.length === 5) {
    if (given !== null || !json.isCount(removedForMs)) return undefined
    return { record: { key, version, author, value: undefined }, text: '', removedForMs }
  }
  const checked = jsonOf(given)
  return (
    checked && { record: { key, version, author, value: checked.value }, text: checked.text, removedForMs: 0 }
  )
}

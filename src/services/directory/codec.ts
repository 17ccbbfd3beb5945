/** Encodes directory messages as JSON. Decoders never throw, and return undefined for malformed input. */
import { CORE_LIMITS } from '../../core/model/limits.js'
import type { DirectoryRecord } from './directory.js'
import { DIRECTORY_LIMITS } from './limits.js'
import { BUCKETS, isName, jsonOf } from './record.js'
import type { DirectoryMessage, WireRecord } from './replica-io.js'

const { keyBytesMax, messageBytesMax, versionMax } = DIRECTORY_LIMITS

export function encodeMessage(message: DirectoryMessage): Uint8Array {
  return Buffer.from(JSON.stringify(plainOf(message)))
}

function plainOf(message: DirectoryMessage): object {
  const { type } = message
  if (type === 'compare')
    return { type, digest: hex(message.digest), isWhole: message.isWhole, isAnswer: message.isAnswer }
  if (type === 'buckets') {
    const buckets = [...message.buckets].map(([at, hash]) => [at, hex(hash)])
    return { type, buckets, isAnswer: message.isAnswer }
  }
  const records = message.records.map(plainRecord)
  return { type, digest: hex(message.digest), records, part: message.part }
}

/** `[key, version, author, value]`, or for a tombstone `[key, version, author, null, age in ms]`. */
export function plainRecord({ record, text, removedForMs }: WireRecord): unknown[] {
  const { key, version, author, value } = record
  return text === '' ? [key, version, author, null, Math.round(removedForMs)] : [key, version, author, value]
}

export function decodeMessage(bytes: Uint8Array): DirectoryMessage | undefined {
  if (bytes.length > messageBytesMax) return undefined
  const plain = parse(bytes)
  if (typeof plain !== 'object' || plain === null) return undefined
  const { type, digest, isWhole, isAnswer, buckets, records, part } = plain as Record<string, unknown>
  if (type === 'buckets') {
    const read = readAll(buckets, readBucket)
    return read && typeof isAnswer === 'boolean' ? { type, buckets: new Map(read), isAnswer } : undefined
  }
  const hash = readHash(digest)
  if (hash === undefined) return undefined
  if (type === 'compare') {
    const isValid = typeof isWhole === 'boolean' && typeof isAnswer === 'boolean'
    return isValid ? { type, digest: hash, isWhole, isAnswer } : undefined
  }
  if (type !== 'records' || (part !== 'news' && part !== 'more' && part !== 'last')) return undefined
  const read = readAll(records, readRecord)
  return read && { type, digest: hash, records: read, part }
}

export function parse(bytes: Uint8Array): unknown {
  try {
    return JSON.parse(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString())
  } catch {
    return undefined
  }
}

/** Returns undefined unless `list` is an array of valid items. */
function readAll<T>(list: unknown, read: (plain: unknown) => T | undefined): T[] | undefined {
  if (!Array.isArray(list)) return undefined
  const all = list.map(read)
  return all.includes(undefined) ? undefined : (all as T[])
}

function readBucket(plain: unknown): [number, bigint] | undefined {
  if (!Array.isArray(plain)) return undefined
  const [at, digest] = plain
  const hash = readHash(digest)
  return isCount(at, BUCKETS - 1) && hash !== undefined ? [at, hash] : undefined
}

export function readRecord(plain: unknown): WireRecord | undefined {
  if (!Array.isArray(plain) || plain.length < 4 || plain.length > 5) return undefined
  const [key, version, author, given, removedForMs] = plain
  if (!isName(key, keyBytesMax) || !isName(author, CORE_LIMITS.nodeIdBytesMax)) return undefined
  if (!isCount(version, versionMax) || version === 0) return undefined
  if (plain.length === 5) {
    if (given !== null || !isCount(removedForMs, Number.MAX_SAFE_INTEGER)) return undefined
    return { record: { key, version, author, value: undefined }, text: '', removedForMs }
  }
  const json = jsonOf(given)
  const record: DirectoryRecord | undefined = json && { key, version, author, value: json.value }
  return record && { record, text: json?.text ?? '', removedForMs: 0 }
}

function isCount(value: unknown, max: number): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0 && (value as number) <= max
}

function readHash(text: unknown): bigint | undefined {
  return typeof text === 'string' && /^[0-9a-f]{16}$/.test(text) ? BigInt(`0x${text}`) : undefined
}

function hex(hash: bigint): string {
  return hash.toString(16).padStart(16, '0')
}

/**
 * The stored form of a typed state: the encoded state, and skein's metadata. See "Typed state" in
 * docs/internals/saved-changes.md.
 *
 * Metadata that other readers may ignore is a trailer of whitespace, so the record remains plain JSON. A
 * version or an alarm must not be ignored. It goes into a header, which is not valid JSON.
 */
import * as json from '../../../wire/json.js'
import { bufferOf } from '../../snapshots/format/entity-table.js'

interface Metadata {
  /** The application's `version`. */
  readonly version?: number | undefined
  /** In Unix milliseconds. */
  readonly alarmAtMs?: number | undefined
  /** Fields of the initial state that user code has removed. Undefined if the writer did not track them. */
  readonly deleted?: readonly string[] | undefined
  /** The digests of the fields that the writer declared. See `declared-fields.ts`. */
  readonly declared?: string | undefined
  /** The body is an untouched initial state, which was written only to outrank earlier owners (P1). */
  readonly isInitial?: boolean | undefined
}

export interface StoredRecord extends Metadata {
  readonly body: Uint8Array
  /** 0 if the application has declared none. */
  readonly version: number
}

/**
 * Begins the digests of a `state` function's result. They are stored as `top`, which 0.9.0 ignores. Under `declared`,
 * that release would add the nested fields that a handler has deleted.
 */
export const TOP_LEVEL_ONLY = '////'
type StoredMetadata = Metadata & { readonly top?: string | undefined }

const METADATA = json.object<StoredMetadata>({
  version: json.optional(json.count),
  alarmAtMs: json.optional(json.count),
  deleted: json.optional(json.list(json.text)),
  declared: json.optional(json.text),
  top: json.optional(json.text),
  isInitial: json.optional(json.flag),
})

/** The first byte of the structured encoding. It never occurs in UTF-8. */
export const STRUCTURED_TAG = 0xff
const HEADER_START = Buffer.from('\xfeskein', 'latin1')
const TRAILER_END = Buffer.from('\r\t\r\n')
const [NEWLINE, ZERO_BIT, ONE_BIT] = [0x0a, 0x20, 0x09]
/** V8's encoding of `null`, at which the structured decoder stops. */
const STRUCTURED_END = 0x30
/** The digests precede the trailer, where 0.8.0 takes them for a part of the body. */
const BASE64 = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/'
const TRITS = [0x20, 0x09, 0x0d]
const TRITS_PER_CHARACTER = 4
const TRITS_PER_DIGEST = 4 * TRITS_PER_CHARACTER
const NO_BYTES = new Uint8Array()
const NONE_DELETED: Metadata = { deleted: [] }

export function needsHeader({ version, alarmAtMs }: Pick<StoredRecord, 'version' | 'alarmAtMs'>): boolean {
  return version > 0 || alarmAtMs !== undefined
}

/** The result has its own buffer. */
export function writeRecord(record: StoredRecord): Uint8Array {
  const { body, deleted, isInitial } = record
  const top = record.declared?.startsWith(TOP_LEVEL_ONLY)
    ? record.declared.slice(TOP_LEVEL_ONLY.length)
    : undefined
  const declared = top === undefined ? record.declared : undefined
  if (needsHeader(record))
    return new Uint8Array(
      Buffer.concat([
        HEADER_START,
        json.encode(METADATA, { ...record, declared, top }),
        Buffer.of(NEWLINE),
        body,
      ]),
    )
  if (deleted === undefined && record.declared === undefined && !isInitial) return new Uint8Array(body)
  const metadata =
    deleted?.length || isInitial || top !== undefined
      ? json.encode(METADATA, { deleted, top, isInitial })
      : NO_BYTES
  const digests = declared === undefined ? NO_BYTES : tritsOf(declared)
  const digestBytes = digests.length + Math.sign(digests.length)
  const bytes = new Uint8Array(body.length + digestBytes + 1 + 8 * metadata.length + TRAILER_END.length)
  bytes.set(body)
  bytes[body.length] = trailerStartOf(body)
  bytes.set(digests, body.length + 1)
  let at = body.length + digestBytes
  bytes[at++] = trailerStartOf(body)
  for (const byte of metadata)
    for (let bit = 0; bit < 8; bit += 1) bytes[at++] = (byte >> bit) & 1 ? ONE_BIT : ZERO_BIT
  bytes.set(TRAILER_END, at)
  return bytes
}

/** The same record, with its body as a view of `bytes`, which `writeRecord` has made of it. */
export function writtenAs(record: StoredRecord, bytes: Uint8Array): StoredRecord {
  const start = needsHeader(record) ? bytes.length - record.body.length : 0
  return recordOf(bytes.subarray(start, start + record.body.length), record)
}

/** Speed: most records of a declaration have the same digests. */
const encodedDigests = new Map<string, Uint8Array>()
const ENCODED_DIGESTS_MAX = 64

function tritsOf(digests: string): Uint8Array {
  let trits = encodedDigests.get(digests)
  if (trits !== undefined) return trits
  trits = new Uint8Array(TRITS_PER_CHARACTER * digests.length)
  for (let at = 0, rest = 0; at < trits.length; at += 1, rest = Math.floor(rest / 3)) {
    if (at % TRITS_PER_CHARACTER === 0) rest = BASE64.indexOf(digests[at / TRITS_PER_CHARACTER]!)
    trits[at] = TRITS[rest % 3]!
  }
  if (encodedDigests.size >= ENCODED_DIGESTS_MAX) encodedDigests.clear()
  encodedDigests.set(digests, trits)
  return trits
}

/** Splits off the digests at the end of `bytes`, if it has any. */
function withDigests(bytes: Uint8Array, metadata: Metadata): StoredRecord {
  let start = bytes.length
  while (TRITS.includes(bytes[start - 1]!)) start -= 1
  const count = bytes.length - start
  if (count === 0 || count % TRITS_PER_DIGEST !== 0 || bytes[start - 1] !== trailerStartOf(bytes))
    return recordOf(bytes, metadata)
  const characters = Buffer.allocUnsafe(count / TRITS_PER_CHARACTER)
  for (let index = 0; index < characters.length; index += 1) {
    let value = 0
    for (let trit = TRITS_PER_CHARACTER - 1; trit >= 0; trit -= 1)
      value = 3 * value + TRITS.indexOf(bytes[start + TRITS_PER_CHARACTER * index + trit]!)
    characters[index] = BASE64.charCodeAt(value % BASE64.length)
  }
  return recordOf(bytes.subarray(0, start - 1), { ...metadata, declared: characters.toString('latin1') })
}

/** Bytes without valid metadata are all body. The body is a view of `bytes`. */
export function readRecord(bytes: Uint8Array): StoredRecord {
  return readHeader(bytes) ?? readTrailer(bytes) ?? recordOf(bytes, {})
}

export function alarmOf(bytes: Uint8Array | undefined): number | undefined {
  return bytes && readHeader(bytes)?.alarmAtMs
}

/** The lowest `version` that can load the record. A placeholder needs none. */
export function versionOf(bytes: Uint8Array | undefined): number {
  const record = bytes && readHeader(bytes)
  return record === undefined || record.isInitial ? 0 : record.version
}

function readHeader(bytes: Uint8Array): StoredRecord | undefined {
  if (!hasAt(bytes, 0, HEADER_START)) return undefined
  const end = bufferOf(bytes).indexOf(NEWLINE)
  const metadata = end < 0 ? undefined : json.decode(METADATA, bytes.subarray(HEADER_START.length, end))
  if (metadata === undefined) return undefined
  // When 0.8.0 changes only the alarm, it keeps the digests of a trailer in the body.
  return ((metadata.declared ?? metadata.top) === undefined ? withDigests : recordOf)(
    bytes.subarray(end + 1),
    metadata,
  )
}

function readTrailer(bytes: Uint8Array): StoredRecord | undefined {
  const end = bytes.length - TRAILER_END.length
  if (!hasAt(bytes, end, TRAILER_END)) return undefined
  let start = end
  while (bytes[start - 1] === ZERO_BIT || bytes[start - 1] === ONE_BIT) start -= 1
  if (bytes[start - 1] !== trailerStartOf(bytes)) return undefined
  const metadata = start === end ? NONE_DELETED : json.decode(METADATA, packBits(bytes.subarray(start, end)))
  return metadata && withDigests(bytes.subarray(0, start - 1), metadata)
}

function packBits(bits: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(Math.ceil(bits.length / 8))
  for (let at = 0; at < bits.length; at += 1) if (bits[at] === ONE_BIT) bytes[at >> 3]! |= 1 << (at & 7)
  return bytes
}

function recordOf(
  body: Uint8Array,
  { version = 0, alarmAtMs, deleted, declared, top, isInitial }: StoredMetadata,
): StoredRecord {
  return {
    body,
    version,
    alarmAtMs,
    deleted,
    declared: top === undefined ? declared : TOP_LEVEL_ONLY + top,
    isInitial,
  }
}

function trailerStartOf(body: Uint8Array): number {
  return body[0] === STRUCTURED_TAG ? STRUCTURED_END : NEWLINE
}

function hasAt(bytes: Uint8Array, at: number, part: Uint8Array): boolean {
  for (let i = 0; i < part.length; i += 1) if (bytes[at + i] !== part[i]) return false
  return true
}

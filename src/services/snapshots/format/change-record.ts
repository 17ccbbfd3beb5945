/**
 * A change with its metadata, on the wire and in the log. It consists of the version, the base version and
 * `savedAtMs` (64-bit floats, little endian), the size of the full state (32 bits), the length of the header
 * (16 bits), the header as JSON, and the change.
 */
import zlib from 'node:zlib'
import * as json from '../../../wire/json.js'
import { evictOldest } from '../cache-limit.js'
import { SNAPSHOT_LIMITS } from '../limits.js'
import type { SnapshotMeta } from '../model/backend.js'
import { isChange } from './change.js'
import { bufferOf } from './entity-table.js'
import { bareMeta, META_FIELDS } from './metadata.js'

const [BASE_AT, SAVED_AT, SIZE_AT, HEADER_LENGTH_AT, HEADER_AT] = [8, 16, 24, 28, 30]
const { isSafeInteger } = Number

/** What the saves of one claim have in common. Its `version` and `savedAtMs` are 0. */
export interface ChangeHeader extends SnapshotMeta {
  readonly unit: string
}

export interface ChangeRecord {
  readonly header: ChangeHeader
  readonly version: number
  /** The change applies to this version of the same claim, and to those between it and `version`. */
  readonly base: number
  readonly savedAtMs: number
  /** The size of the full state. */
  readonly size: number
  readonly change: Uint8Array
}

const HEADER = json.openObject<ChangeHeader>({ ...META_FIELDS, unit: json.text })

/** The last header of each claim, by its owner object. A discard or another history changes it. */
const headerCache = new WeakMap<
  object,
  { readonly unit: string; readonly mark: SnapshotMeta; readonly encoded: Uint8Array }
>()

function headerOf(unit: string, mark: SnapshotMeta): Uint8Array {
  const last = headerCache.get(mark.owner)
  if (last?.unit === unit && haveSameHeader(last.mark, mark)) return last.encoded
  const encoded = json.encode(HEADER, { unit, ...bareMeta(mark), version: 0, savedAtMs: 0 })
  headerCache.set(mark.owner, { unit, mark, encoded })
  return encoded
}

function haveSameHeader(a: SnapshotMeta, b: SnapshotMeta): boolean {
  return (
    a.fence === b.fence &&
    a.from === b.from &&
    a.discarded === b.discarded &&
    a.branch?.history === b.branch?.history
  )
}

export function encodeRecord(
  unit: string,
  mark: SnapshotMeta,
  { base, size, change }: Pick<ChangeRecord, 'base' | 'size' | 'change'>,
): Uint8Array {
  const header = headerOf(unit, mark)
  const headerBytes = header.length
  const bytes = Buffer.allocUnsafe(HEADER_AT + headerBytes + change.length)
  bytes.writeDoubleLE(mark.version, 0)
  bytes.writeDoubleLE(base, BASE_AT)
  bytes.writeDoubleLE(mark.savedAtMs, SAVED_AT)
  bytes.writeUInt32LE(size, SIZE_AT)
  bytes.writeUInt16LE(headerBytes, HEADER_LENGTH_AT)
  bytes.set(header, HEADER_AT)
  bytes.set(change, HEADER_AT + headerBytes)
  return bytes
}

/** Parses each distinct header once, so that the records of a claim share one object. */
export class RecordReader {
  readonly #headers = new Map<string, ChangeHeader>()

  /** Returns undefined for a malformed record. */
  read(record: Uint8Array): ChangeRecord | undefined {
    if (record.length < HEADER_AT) return undefined
    const bytes = bufferOf(record)
    const changeAt = HEADER_AT + bytes.readUInt16LE(HEADER_LENGTH_AT)
    if (changeAt > Math.min(bytes.length, SNAPSHOT_LIMITS.headerBytesMax)) return undefined
    const header = this.#header(bytes, changeAt)
    const version = bytes.readDoubleLE(0)
    const base = bytes.readDoubleLE(BASE_AT)
    const savedAtMs = bytes.readDoubleLE(SAVED_AT)
    const change = bytes.subarray(changeAt)
    const areCounts =
      isSafeInteger(version) && isSafeInteger(base) && isSafeInteger(savedAtMs) && savedAtMs >= 0
    if (header === undefined || !areCounts || base < 1 || base >= version || !isChange(change))
      return undefined
    return { header, version, base, savedAtMs, size: bytes.readUInt32LE(SIZE_AT), change }
  }

  #header(bytes: Buffer, end: number): ChangeHeader | undefined {
    const key = bytes.toString('latin1', HEADER_AT, end)
    const known = this.#headers.get(key)
    if (known !== undefined) return known
    const header = json.decode(HEADER, bytes.subarray(HEADER_AT, end))
    if (header === undefined) return undefined
    this.#headers.set(key, header)
    evictOldest(this.#headers)
    return header
  }
}

/** A message is the CRC-32 of the rest, and each record after its length (32 bits). It uses `space` if it fits. */
export function encodeBatch(records: readonly Uint8Array[], space?: Buffer): Uint8Array {
  const size = records.reduce((sum, { length }) => sum + 4 + length, 4)
  const bytes =
    space !== undefined && size <= space.length ? space.subarray(0, size) : Buffer.allocUnsafe(size)
  let at = 4
  for (const record of records) {
    bytes.set(record, bytes.writeUInt32LE(record.length, at))
    at += 4 + record.length
  }
  bytes.writeUInt32LE(zlib.crc32(bytes.subarray(4)), 0)
  return bytes
}

/** Returns undefined if the message is damaged. */
export function decodeBatch(batch: Uint8Array): readonly Uint8Array[] | undefined {
  const bytes = bufferOf(batch)
  if (bytes.length < 4 || bytes.readUInt32LE(0) !== zlib.crc32(bytes.subarray(4))) return undefined
  const records: Uint8Array[] = []
  let at = 4
  while (at + 4 <= bytes.length && records.length < SNAPSHOT_LIMITS.groupRecordsMax) {
    const end = at + 4 + bytes.readUInt32LE(at)
    records.push(bytes.subarray(at + 4, end))
    at = end
  }
  return at === bytes.length ? records : undefined
}

/**
 * The format of a snapshot file: `SKEINSN1`, the CRC-32 and length of the header, the header as JSON, and the
 * payload. The header has the payload's length and CRC-32, which detect truncation and corruption.
 */

import zlib from 'node:zlib'
import { nextTurn } from '../../../base/time/unfaked.js'
import * as json from '../../../wire/json.js'
import { SNAPSHOT_LIMITS } from '../limits.js'
import type { SnapshotMeta } from '../model/backend.js'
import { bareMeta, META_FIELDS } from './metadata.js'

const MAGIC = Buffer.from('SKEINSN1')
const HEADER_AT = MAGIC.length + 8
const SLICE_BYTES = 4 * 1024 * 1024

export interface FileHeader extends SnapshotMeta {
  readonly unit: string
  readonly length: number
  readonly sum: number
}

const HEADER = json.openObject<FileHeader>({
  ...META_FIELDS,
  unit: json.text,
  length: json.count,
  sum: json.count,
})

/** Encodes everything that precedes the payload. */
export async function snapshotHeader(
  unit: string,
  snapshot: SnapshotMeta,
  bytes: Uint8Array,
): Promise<Uint8Array> {
  const meta = json.encode(HEADER, {
    unit,
    ...bareMeta(snapshot),
    length: bytes.length,
    sum: await crc32InSlices(bytes),
  })
  const lead = Buffer.alloc(8)
  lead.writeUInt32LE(zlib.crc32(meta), 0)
  lead.writeUInt32LE(meta.length, 4)
  return Buffer.concat([MAGIC, lead, meta])
}

/** Parses the start of a file. Returns undefined if it is damaged. */
export function readHeader(start: Buffer): { meta: FileHeader; bytesAt: number } | undefined {
  if (start.length < HEADER_AT || !start.subarray(0, MAGIC.length).equals(MAGIC)) return undefined
  const bytesAt = HEADER_AT + start.readUInt32LE(MAGIC.length + 4)
  if (bytesAt > Math.min(start.length, SNAPSHOT_LIMITS.headerBytesMax)) return undefined
  const encoded = start.subarray(HEADER_AT, bytesAt)
  if (zlib.crc32(encoded) !== start.readUInt32LE(MAGIC.length)) return undefined
  const meta = json.decode(HEADER, encoded)
  return meta && { meta, bytesAt }
}

/** Returns the payload, or undefined if the file is damaged. */
export async function readSnapshot(file: Buffer): Promise<Uint8Array | undefined> {
  const header = readHeader(file)
  if (header === undefined) return undefined
  const { length, sum } = header.meta
  const bytes = new Uint8Array(file.buffer, file.byteOffset + header.bytesAt, file.length - header.bytesAt)
  return bytes.length === length && (await crc32InSlices(bytes)) === sum ? bytes : undefined
}

/** Yields to the event loop between slices, because 100 MB take about 100 ms. */
async function crc32InSlices(bytes: Uint8Array): Promise<number> {
  let sum = 0
  for (let at = 0; at < bytes.length; at += SLICE_BYTES) {
    if (at > 0) await nextTurn()
    sum = zlib.crc32(bytes.subarray(at, at + SLICE_BYTES), sum)
  }
  return sum
}

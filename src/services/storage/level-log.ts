/**
 * Parses LevelDB's log files to detect damage. LevelDB silently skips records with a bad checksum, and
 * `classic-level` has no option to change that. A log consists of 32 KiB blocks. Each record has a masked
 * CRC32C, a two-byte length, a type and a payload. recovery.ts runs this check before the database is opened.
 */
import { crc32c } from '../../wire/crc32c.js'

const BLOCK_BYTES = 32 * 1024
const HEAD_BYTES = 7
const TYPE_AT = 6
const TYPES = 4
const SECTOR_BYTES = 512
/** A shorter run of zeros is taken for the end of a value, unless a sector starts in it. */
const ZEROS_MIN = 8
const MASK_DELTA = 0xa282ead8
/** CRC32C's polynomial, with reversed bits. */
const POLYNOMIAL = 0x82f63b78
/** The record types: a whole record, or its first, middle or last fragment. */
const [FULL, FIRST, , LAST] = [1, 2, 3, 4]

export interface LogContents {
  /** The intact records, in order. */
  readonly records: readonly Buffer[]
  /** The offset after each of those records. */
  readonly ends: readonly number[]
  readonly isDamaged: boolean
}

/** The masked CRC32C that LevelDB uses in logs and tables. */
export function maskedSum(bytes: Uint8Array, start: number, end: number): number {
  const sum = crc32c(bytes, start, end)
  return (((sum >>> 15) | (sum << 17)) + MASK_DELTA) >>> 0
}

/**
 * With `mayEndEarly`, a truncated last record is not damage: its write was never acknowledged. With
 * `mayEndInZeros`, the same holds for one that a power loss has left as zeros, in whole or in part.
 */
export function readLog(log: Buffer, mayEndEarly: boolean, mayEndInZeros = false): LogContents {
  const records: Buffer[] = []
  const ends: number[] = []
  let isDamaged = false
  /** The fragments of the current record. */
  let fragments: Buffer[] | undefined
  let at = 0
  while (at < log.length) {
    const blockEnd = Math.min(log.length, at - (at % BLOCK_BYTES) + BLOCK_BYTES)
    const end = recordEnd(log, at, blockEnd)
    if (end !== undefined) {
      const type = log[at + TYPE_AT]!
      const isBeginning = type === FULL || type === FIRST
      // A first or last fragment is missing.
      if (isBeginning === (fragments !== undefined)) isDamaged = true
      if (isBeginning) fragments = []
      fragments?.push(log.subarray(at + HEAD_BYTES, end))
      if (type === FULL || type === LAST) {
        if (fragments !== undefined) {
          records.push(Buffer.concat(fragments))
          ends.push(end)
        }
        fragments = undefined
      }
      at = end
      continue
    }
    const isBlockPadding = blockEnd - at < HEAD_BYTES && blockEnd % BLOCK_BYTES === 0
    if (!isBlockPadding && mayEndInZeros && isZeroFilled(log, at, blockEnd)) break
    if (!isBlockPadding && !(mayEndEarly && isUnfinished(log, at))) {
      isDamaged = true
      fragments = undefined
    }
    at = nextRecord(log, at, blockEnd)
  }
  return { records, ends, isDamaged: isDamaged || (fragments !== undefined && !mayEndEarly) }
}

/**
 * Removes a tail that LevelDB treats as an interrupted write: zeros left by a power loss, or a header in the
 * last block whose length exceeds the file. Use it only if a lost tail is detected in another way.
 */
export function withoutTornEnd(log: Buffer): Buffer {
  let at = 0
  while (at < log.length) {
    const blockEnd = Math.min(log.length, at - (at % BLOCK_BYTES) + BLOCK_BYTES)
    const end = blockEnd - at < HEAD_BYTES ? blockEnd : recordEnd(log, at, blockEnd)
    if (end === undefined) {
      const isBeyond = blockEnd === log.length && statedEnd(log, at, blockEnd)! > log.length
      const isTorn = log.subarray(at).every((byte) => byte === 0) || (isBeyond && holdsNoRecord(log, at))
      return isTorn ? log.subarray(0, at) : log
    }
    at = end
  }
  return log
}

/** Returns undefined unless an intact record starts at `at`. */
function recordEnd(log: Buffer, at: number, blockEnd: number): number | undefined {
  const end = statedEnd(log, at, blockEnd)
  const type = log[at + TYPE_AT]!
  if (end === undefined || end > blockEnd || type === 0 || type > TYPES) return undefined
  return maskedSum(log, at + TYPE_AT, end) === log.readUInt32LE(at) ? end : undefined
}

/** The end according to the length field, which the checksum does not cover. */
function statedEnd(log: Buffer, at: number, blockEnd: number): number | undefined {
  return at + HEAD_BYTES > blockEnd ? undefined : at + HEAD_BYTES + log.readUInt16LE(at + 4)
}

/**
 * Skips a damaged record. If no intact record follows it directly, skips to the next block, because a value
 * may contain bytes that look like a record.
 */
function nextRecord(log: Buffer, at: number, blockEnd: number): number {
  const end = statedEnd(log, at, blockEnd)
  return end !== undefined && recordEnd(log, end, blockEnd) !== undefined ? end : blockEnd
}

/** True if the record is truncated, as opposed to having a damaged length. */
function isUnfinished(log: Buffer, at: number): boolean {
  const end = statedEnd(log, at, log.length)
  if (end === undefined) return true
  if (end <= log.length || end > at - (at % BLOCK_BYTES) + BLOCK_BYTES) return false
  return holdsNoRecord(log, at)
}

/** True if the file has grown for the record at `at`, but only zeros follow the part that reached the disk. */
function isZeroFilled(log: Buffer, at: number, blockEnd: number): boolean {
  const zerosAt = log.findLastIndex((byte) => byte !== 0) + 1
  if (zerosAt <= at + TYPE_AT) return true
  const end = statedEnd(log, at, blockEnd)
  if (end === undefined || end > blockEnd || zerosAt >= end) return false
  const hasSectorStart = Math.ceil(zerosAt / SECTOR_BYTES) * SECTOR_BYTES < end
  if (!hasSectorStart && log.length - zerosAt < ZEROS_MIN) return false
  // Safety: a value may end in zeros by itself, and be damaged elsewhere.
  return holdsNoRecord(log, at) && !isOneByteOff(log, at, end)
}

/** True if changing one byte makes the record match its checksum. */
function isOneByteOff(log: Buffer, at: number, end: number): boolean {
  const [stored, actual] = [log.readUInt32LE(at), maskedSum(log, at + TYPE_AT, end)]
  if ([0, 8, 16, 24].some((shift) => ((stored ^ actual) & ~(0xff << shift)) === 0)) return true
  // A CRC is linear. So running the difference of the sums backwards yields the error at a changed byte.
  let difference = unmasked(stored) ^ unmasked(actual)
  for (let position = end - 1; position >= at + TYPE_AT; position -= 1) {
    for (let bit = 0; bit < 8; bit += 1)
      difference = difference < 0 ? ((difference ^ POLYNOMIAL) << 1) | 1 : difference << 1
    if (difference >>> 8 === 0) return true
  }
  return false
}

function unmasked(masked: number): number {
  const rotated = (masked - MASK_DELTA) >>> 0
  return (rotated >>> 17) | (rotated << 15)
}

/** True if the rest of the log has no intact record, not even one with a damaged length. */
function holdsNoRecord(log: Buffer, at: number): boolean {
  if (maskedSum(log, at + TYPE_AT, log.length) === log.readUInt32LE(at)) return false
  for (let other = at + 1; other < log.length; other += 1)
    if (recordEnd(log, other, log.length) !== undefined) return false
  return true
}

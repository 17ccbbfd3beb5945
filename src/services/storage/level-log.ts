/**
 * LevelDB's logs, as far as it takes to see that one is damaged. LevelDB itself skips what does not match its checksum without a word, unless it is
 * asked not to, and `classic-level` does not let one ask. Blocks of 32 KiB hold records: a masked CRC32C, a length of two bytes, a type, the bytes.
 */
import { crc32c } from '../../wire/crc32c.js'

const BLOCK_BYTES = 32 * 1024
const HEAD_BYTES = 7
const TYPE_AT = 6
const TYPES = 4
/** Of what is written as a whole: all of it, or its first, a middle, its last part. */
const [FULL, FIRST, , LAST] = [1, 2, 3, 4]

export interface LogContents {
  /** As they were written, in their order; without those of which a part is damaged. */
  readonly records: readonly Buffer[]
  readonly isDamaged: boolean
}

/** Also LevelDB's tables have their checksums like this. */
export function maskedSum(bytes: Uint8Array, start: number, end: number): number {
  const sum = crc32c(bytes, start, end)
  return (((sum >>> 15) | (sum << 17)) + 0xa282ead8) >>> 0
}

/**
 * A last record of which the end is missing is no damage where `mayEndEarly`: its write was under way when the process or the machine ended, so nobody
 * was told that it was on disk.
 */
export function readLog(log: Buffer, mayEndEarly: boolean): LogContents {
  const records: Buffer[] = []
  let isDamaged = false
  /** Of the record that has begun and not ended. */
  let parts: Buffer[] | undefined
  let at = 0
  while (at < log.length) {
    const blockEnd = Math.min(log.length, at - (at % BLOCK_BYTES) + BLOCK_BYTES)
    const end = recordEnd(log, at, blockEnd)
    if (end !== undefined) {
      const type = log[at + TYPE_AT]!
      const isBeginning = type === FULL || type === FIRST
      // Parts without a beginning, or a beginning without the rest.
      if (isBeginning === (parts !== undefined)) isDamaged = true
      if (isBeginning) parts = []
      parts?.push(log.subarray(at + HEAD_BYTES, end))
      if (type === FULL || type === LAST) {
        if (parts !== undefined) records.push(Buffer.concat(parts))
        parts = undefined
      }
      at = end
      continue
    }
    const isFiller = blockEnd - at < HEAD_BYTES && blockEnd % BLOCK_BYTES === 0
    if (!isFiller && !(mayEndEarly && isUnfinished(log, at))) {
      isDamaged = true
      parts = undefined
    }
    at = nextRecord(log, at, blockEnd)
  }
  return { records, isDamaged: isDamaged || (parts !== undefined && !mayEndEarly) }
}

/**
 * Without an end that LevelDB takes for a write that was under way: zeros, as a loss of power leaves them where the file had grown already, or a head in the last
 * block that states more than there is. Only for a log of which a lost end shows otherwise.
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

/** Undefined where there is no whole record. */
function recordEnd(log: Buffer, at: number, blockEnd: number): number | undefined {
  const end = statedEnd(log, at, blockEnd)
  const type = log[at + TYPE_AT]!
  if (end === undefined || end > blockEnd || type === 0 || type > TYPES) return undefined
  return maskedSum(log, at + TYPE_AT, end) === log.readUInt32LE(at) ? end : undefined
}

/** By its length, which no checksum covers. */
function statedEnd(log: Buffer, at: number, blockEnd: number): number | undefined {
  return at + HEAD_BYTES > blockEnd ? undefined : at + HEAD_BYTES + log.readUInt16LE(at + 4)
}

/** After one that is damaged. Where its length leads nowhere, the next block: what looks like a record before that may be part of a value. */
function nextRecord(log: Buffer, at: number, blockEnd: number): number {
  const end = statedEnd(log, at, blockEnd)
  return end !== undefined && recordEnd(log, end, blockEnd) !== undefined ? end : blockEnd
}

/** True when the file ends before the record does, and not because its length was changed. */
function isUnfinished(log: Buffer, at: number): boolean {
  const end = statedEnd(log, at, log.length)
  if (end === undefined) return true
  if (end <= log.length || end > at - (at % BLOCK_BYTES) + BLOCK_BYTES) return false
  return holdsNoRecord(log, at)
}

/** From here to the end: neither one whose length was changed, nor any behind it. */
function holdsNoRecord(log: Buffer, at: number): boolean {
  if (maskedSum(log, at + TYPE_AT, log.length) === log.readUInt32LE(at)) return false
  for (let other = at + 1; other < log.length; other += 1)
    if (recordEnd(log, other, log.length) !== undefined) return false
  return true
}

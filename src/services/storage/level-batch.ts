/**
 * Parses a write batch in LevelDB's log: the first sequence number, a count, and the operations. recovery.ts
 * uses it to check and salvage a database without opening it.
 */
import { TableReader } from './level-table.js'

const COUNT_AT = 8
const HEAD_BYTES = 12
const PUT = 1

export interface LoggedWrite {
  readonly key: Buffer
  readonly number: bigint
  /** Undefined for a deletion. */
  readonly value: Buffer | undefined
}

/** Returns undefined if the record is malformed or has trailing bytes. */
export function readBatch(record: Buffer): readonly LoggedWrite[] | undefined {
  if (record.length < HEAD_BYTES) return undefined
  const first = record.readBigUInt64LE(0)
  const count = record.readUInt32LE(COUNT_AT)
  const reader = new TableReader(record, HEAD_BYTES)
  const writes: LoggedWrite[] = []
  while (reader.at < record.length && writes.length < count) {
    const isPut = reader.number() === PUT
    const key = reader.take(reader.number())
    const value = isPut ? reader.take(reader.number()) : undefined
    writes.push({ key, number: first + BigInt(writes.length), value })
  }
  return reader.at === record.length && writes.length === count ? writes : undefined
}

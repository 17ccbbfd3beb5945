/**
 * Parses LevelDB's table files (SSTables) to verify every block, which LevelDB does not do by default. The
 * 48-byte footer locates two index blocks, which locate all other blocks.
 */
import { maskedSum } from './level-log.js'

const FOOTER_BYTES = 48
const MAGIC = Buffer.from('57fb808b247547db', 'hex')
/** Each block is followed by its compression type and checksum. */
const TRAILER_BYTES = 5

interface BlockHandle {
  readonly offset: number
  readonly length: number
}

export interface TableContents {
  readonly entries: readonly Entry[]
  readonly isDamaged: boolean
}

/** The key is LevelDB's internal key, which ends with the sequence number. */
export interface Entry {
  readonly key: Buffer
  readonly value: Buffer
}

/** Returns the entries of all intact blocks, or none if the index is damaged. */
export function readTable(table: Buffer): TableContents {
  const lost = { entries: [], isDamaged: true }
  if (table.length < FOOTER_BYTES || !table.subarray(-MAGIC.length).equals(MAGIC)) return lost
  const footer = new TableReader(table, table.length - FOOTER_BYTES)
  const [filters, index] = [footer.place(), footer.place()]
  if (!isBlockIntact(table, index)) return lost
  const blocks = handlesIn(table, index)
  const intact = blocks.filter((block) => isBlockIntact(table, block))
  const areFiltersIntact =
    isBlockIntact(table, filters) && handlesIn(table, filters).every((block) => isBlockIntact(table, block))
  return {
    entries: intact.flatMap((block) => entriesOf(table, block)),
    isDamaged: intact.length < blocks.length || !areFiltersIntact,
  }
}

function isBlockIntact(table: Buffer, { offset, length }: BlockHandle): boolean {
  const end = offset + length
  // skein never writes compressed blocks.
  if (end + TRAILER_BYTES > table.length || table[end] !== 0) return false
  return maskedSum(table, offset, end + 1) === table.readUInt32LE(end + 1)
}

function handlesIn(table: Buffer, block: BlockHandle): readonly BlockHandle[] {
  return entriesOf(table, block).map(({ value }) => new TableReader(value, 0).place())
}

/**
 * Decodes an intact block. An entry has three lengths (shared key prefix, key suffix and value), followed by
 * the suffix and the value.
 */
function entriesOf(table: Buffer, { offset, length }: BlockHandle): readonly Entry[] {
  const end = offset + length
  const restarts = table.readUInt32LE(end - 4)
  const reader = new TableReader(table, offset)
  const entries: Entry[] = []
  let key = Buffer.alloc(0)
  while (reader.at < end - 4 - 4 * restarts) {
    const [shared, suffixBytes, valueBytes] = [reader.number(), reader.number(), reader.number()]
    key = Buffer.concat([key.subarray(0, shared), reader.take(suffixBytes)])
    entries.push({ key, value: reader.take(valueBytes) })
  }
  return entries
}

export class TableReader {
  at: number

  constructor(
    private readonly bytes: Buffer,
    start: number,
  ) {
    this.at = start
  }

  take(count: number): Buffer {
    this.at += count
    return this.bytes.subarray(this.at - count, this.at)
  }

  /** Reads a varint. */
  number(): number {
    let value = 0
    for (let factor = 1; factor < Number.MAX_SAFE_INTEGER; factor *= 128) {
      const byte = this.bytes[this.at++] ?? 0
      value += (byte & 127) * factor
      if (byte < 128) break
    }
    return value
  }

  place(): BlockHandle {
    return { offset: this.number(), length: this.number() }
  }
}

/**
 * Reads the live files from LevelDB's manifest. Other files may be leftovers of an interrupted compaction.
 * recovery.ts therefore checks only the live tables. database.ts follows their levels and key ranges.
 */
import { KEY_TRAILER_BYTES, TableReader } from './level-table.js'

export interface Table {
  readonly level: number
  readonly number: number
  readonly bytes: number
  /** The keys have one character per byte, so they compare as they do in LevelDB. */
  readonly smallest: string
  readonly largest: string
  /** Its level, and its first key with the sequence number. No two tables of a valid level above 0 share this. */
  readonly start: string
}

export interface LiveFiles {
  readonly tables: ReadonlySet<number>
  /** The number of the required log file, or 0 before the first one. */
  readonly log: number
  /** True if the manifest has all the fields that LevelDB needs to open. */
  readonly isComplete: boolean
}

const LOG_NUMBER = 2
const NEXT_FILE = 3
const LAST_SEQUENCE = 4
const COMPARATOR = 1
const COMPACT_POINTER = 5
const DELETED_TABLE = 6
const NEW_TABLE = 7

/** The state of a database after the records of its manifest that have been applied so far. */
export class Manifest {
  /** The live tables, by their numbers. */
  readonly tables = new Map<number, Table>()
  /** The last number under each tag. */
  readonly numbers = new Map<number, number>()

  /** Applies a list of tagged edits, and returns the tables that it has added. */
  apply(record: Buffer): readonly Table[] {
    const added: Table[] = []
    const reader = new TableReader(record, 0)
    const text = () => reader.take(reader.number())
    while (reader.at < record.length) {
      const tag = reader.number()
      if (tag === COMPARATOR) {
        text()
        continue
      }
      // For the three tags below, this first number is the level.
      const first = reader.number()
      this.numbers.set(tag, first)
      if (tag === COMPACT_POINTER) text()
      else if (tag === DELETED_TABLE) this.tables.delete(reader.number())
      else if (tag === NEW_TABLE) added.push(readTableEdit(reader, first))
    }
    for (const table of added) this.tables.set(table.number, table)
    return added
  }
}

function readTableEdit(reader: TableReader, level: number): Table {
  const key = () => reader.take(reader.number()).toString('latin1')
  const [number, bytes, first, last] = [reader.number(), reader.number(), key(), key()]
  const [smallest, largest] = [first.slice(0, -KEY_TRAILER_BYTES), last.slice(0, -KEY_TRAILER_BYTES)]
  return { level, number, bytes, smallest, largest, start: `${level} ${first}` }
}

/** Returns the index of the first record that adds a copy of a live table to its level, or -1. */
export function firstRepeatedFlush(records: readonly Buffer[]): number {
  const manifest = new Manifest()
  const numbers = new Map<string, number>()
  return records.findIndex((record) =>
    manifest.apply(record).some(({ level, number, start }) => {
      const twin = manifest.tables.get(numbers.get(start) ?? number)
      numbers.set(start, number)
      return level > 0 && twin?.start === start && twin.number !== number
    }),
  )
}

export function liveFilesOf(records: readonly Buffer[]): LiveFiles {
  const manifest = new Manifest()
  for (const record of records) manifest.apply(record)
  const { tables, numbers } = manifest
  const isComplete = [LOG_NUMBER, NEXT_FILE, LAST_SEQUENCE].every((tag) => numbers.has(tag))
  return { tables: new Set(tables.keys()), log: numbers.get(LOG_NUMBER) ?? 0, isComplete }
}

/** Builds small files in LevelDB's formats. */

import { addChecksum } from '../../../src/services/storage/checksummed-value.js'
import { maskedSum } from '../../../src/services/storage/level-log.js'

type Bytes = Iterable<number>

function sumOf(bytes: Buffer): Buffer {
  const sum = Buffer.alloc(4)
  sum.writeUInt32LE(maskedSum(bytes, 0, bytes.length))
  return sum
}

const varint = (value: number): number[] => (value < 128 ? [value] : [128 | (value & 127), value >> 7])
const counted = (bytes: Uint8Array) => [bytes.length, ...bytes]

/** Types: 1 all of it, 2 its first part, 3 a middle one, 4 its last. */
export function logRecord(bytes: Bytes, type = 1): Buffer {
  const typed = Buffer.from([type, ...bytes])
  const length = typed.length - 1
  return Buffer.concat([sumOf(typed), Buffer.of(length & 255, length >> 8), typed])
}

/** Each value is the number of the first write. A key that begins with `-` is removed. */
export function loggedBatch(first: number, ...keys: string[]): Buffer {
  const writes = keys.flatMap((key) =>
    key.startsWith('-')
      ? [0, ...counted(Buffer.from(key.slice(1)))]
      : [1, ...counted(Buffer.from(key)), ...counted(addChecksum(key, Uint8Array.of(first)))],
  )
  return Buffer.of(first, ...Buffer.alloc(7), keys.length, 0, 0, 0, ...writes)
}

export function tableEntry(key: Bytes, value: Bytes, shared = 0): number[] {
  return [shared, [...key].length, [...value].length, ...key, ...value]
}

/** These blocks of entries, a filter, the list of filters, the index, the footer. */
export function tableOf(blocks: readonly Bytes[], compression = 0): Buffer {
  const bytes: number[] = []
  const add = (entries: Bytes, type = 0) => {
    const block = Buffer.of(...entries, ...Buffer.alloc(8), 2, 0, 0, 0, type)
    const place = [...varint(bytes.length), ...varint(block.length - 1)]
    bytes.push(...block, ...sumOf(block))
    return place
  }
  const index = blocks.flatMap((block) => tableEntry([], add(block, compression)))
  const footer = Buffer.alloc(48)
  footer.set([...add(tableEntry([], add([]))), ...add(index)])
  footer.write('57fb808b247547db', 40, 'hex')
  return Buffer.of(...bytes, ...footer)
}

export function changedAt(bytes: Buffer, at: number): Buffer {
  return Buffer.from(bytes.with(at, bytes.at(at)! ^ 1))
}

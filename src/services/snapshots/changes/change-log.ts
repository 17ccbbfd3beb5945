/**
 * The change records of all units on one disk, in the node's key-value store. Keys are sequence numbers, so
 * that LevelDB rarely has to merge new records with old ones.
 */
import { SkeinError } from '../../../base/errors.js'
import { getAll, type Storage, type StoragePart } from '../../storage/storage.js'
import { type ChangeRecord, RecordReader } from '../format/change-record.js'
import { SNAPSHOT_LIMITS } from '../limits.js'
import type { Link } from './chains.js'

export const CHANGES_PART = 'changes'

export interface LogEntry {
  readonly record: ChangeRecord
  readonly bytes: Uint8Array
}

export class ChangeLog {
  readonly reader = new RecordReader()
  readonly #storage: Storage
  readonly #part: StoragePart
  readonly #recent = new RecentChanges()
  #nextSequence = 0
  /** The sequence numbers of failed appends. The records may exist, so the next deletion includes them. */
  readonly #failed = new Set<number>()

  constructor(storage: Storage) {
    this.#storage = storage
    this.#part = storage.part(CHANGES_PART)
  }

  /** Yields the metadata of all stored records. Call it first, because it finds the next sequence number. */
  async *load(): AsyncGenerator<Link> {
    for await (const [key, bytes] of this.#part.entries()) {
      const [sequence, record] = [Number.parseInt(key, 16), this.reader.read(bytes)]
      if (record === undefined || keyOf(sequence) !== key)
        throw new SkeinError(
          'ERR_SKEIN_STORAGE',
          `${this.#storage.dataDir} has saved changes in an unknown format; nothing was changed. Start the release that wrote them`,
        )
      this.#nextSequence = Math.max(this.#nextSequence, sequence + 1)
      yield linkOf(record, sequence, bytes)
    }
  }

  /** Returns the changes, up to the first one that is missing. */
  async read(links: readonly Link[]): Promise<readonly Uint8Array[]> {
    const changes: Uint8Array[] = []
    while (changes.length < links.length) {
      let bytes = 0
      const keys = links
        .slice(changes.length, changes.length + SNAPSHOT_LIMITS.groupRecordsMax)
        .filter((link) => {
          bytes += link.bytes
          return bytes - link.bytes < SNAPSHOT_LIMITS.sliceBytes
        })
        .map(({ sequence }) => keyOf(sequence))
      for (const value of await getAll(this.#part, keys)) {
        const record = value && this.reader.read(value)
        if (record === undefined) return changes
        changes.push(record.change)
      }
    }
    return changes
  }

  /** Like `read`, but takes from memory what is still there. Safety: an `append` after a `delete` overwrites it. */
  async recall(links: readonly Link[]): Promise<readonly Uint8Array[]> {
    const recent = links.map(({ recentAt }) =>
      recentAt === undefined ? undefined : this.#recent.get(recentAt),
    )
    const stored = (await this.read(links.filter((_, i) => recent[i] === undefined))).values()
    const changes = recent.map((change) => change ?? stored.next().value)
    return changes.slice(
      0,
      changes.includes(undefined) ? changes.indexOf(undefined) : undefined,
    ) as Uint8Array[]
  }

  async delete(links: readonly Link[]): Promise<void> {
    const { deletedRecordsMax } = SNAPSHOT_LIMITS
    const all = [...this.#failed].concat(links.map(({ sequence }) => sequence))
    for (let at = 0; at < all.length; at += deletedRecordsMax) {
      const batch = all.slice(at, at + deletedRecordsMax)
      await this.#part.write(batch.map((sequence) => ({ key: keyOf(sequence), value: undefined })))
      if (this.#failed.size > 0) for (const sequence of batch) this.#failed.delete(sequence)
    }
    this.#forget(links)
  }

  #forget(links: readonly Link[]): void {
    for (const { recentAt } of links) if (recentAt !== undefined) this.#recent.release(recentAt)
  }

  /** Resolves when the records are synced. */
  async append(entries: readonly LogEntry[]): Promise<readonly Link[]> {
    const first = this.#nextSequence
    this.#nextSequence += entries.length
    try {
      await this.#part.write(entries.map(({ bytes }, i) => ({ key: keyOf(first + i), value: bytes })))
      return entries.map(({ record, bytes }, i) =>
        linkOf(record, first + i, bytes, this.#recent.add(record.change)),
      )
    } catch (error) {
      // Any further ones are harmless, and the next start finds them.
      if (this.#failed.size < SNAPSHOT_LIMITS.failedRecordsMax)
        for (const i of entries.keys()) this.#failed.add(first + i)
      throw error
    }
  }
}

/** Speed: `toString(16)` is slow, and nearby keys differ only in their last digits. */
const LOW_DIGITS = Array.from({ length: 256 }, (_, low) => low.toString(16).padStart(2, '0'))
let lastHigh = { value: Number.NaN, digits: '' }

function keyOf(sequence: number): string {
  const value = Math.floor(sequence / 256)
  if (value !== lastHigh.value) lastHigh = { value, digits: value.toString(16).padStart(12, '0') }
  return lastHigh.digits + LOW_DIGITS[sequence % 256]
}

function linkOf(
  { header, version, base, savedAtMs, size }: ChangeRecord,
  sequence: number,
  bytes: Uint8Array,
  recentAt?: number,
): Link {
  // Speed: `trunc` lets V8 store a float that was read from bytes as a small integer.
  return {
    header,
    version: Math.trunc(version),
    base: Math.trunc(base),
    savedAtMs,
    size,
    sequence,
    bytes: bytes.length,
    recentAt,
  }
}

const CHUNK_BYTES = 64 * 1024
const LENGTH_BYTES = 2

interface Chunk {
  readonly bytes: Buffer
  /** The changes in it that have not been released. */
  count: number
}

/**
 * Keeps the latest changes of a disk in memory until they are compacted. Reading them back from LevelDB would
 * make it merge its tables after every few hundred lookups, and so rewrite each change several times.
 */
export class RecentChanges {
  /** By their position divided by `CHUNK_BYTES`, oldest first. */
  readonly #chunks = new Map<number, Chunk>()
  /** Speed: a stream of new long-lived buffers would cause full garbage collections. */
  readonly #spare: Buffer[] = []
  #end = 0
  /** Whether a compaction may still use a result of `get`. */
  #hasViews = false

  /** Copies the change, and returns its position. Returns undefined if it is large, or if there is no room. */
  add(change: Uint8Array): number | undefined {
    const size = LENGTH_BYTES + change.length
    if (size > CHUNK_BYTES / 4) return undefined
    const index = indexOf(this.#end + size - 1)
    const position = Math.max(this.#end, index * CHUNK_BYTES)
    const chunk = this.#chunks.get(index) ?? this.#addChunk(index)
    if (chunk === undefined) return undefined
    chunk.bytes.set(change, chunk.bytes.writeUInt16LE(change.length, position % CHUNK_BYTES))
    chunk.count += 1
    this.#end = position + size
    return position
  }

  /** The view is valid until the next `release`. Undefined if later changes have taken its place. */
  get(position: number): Uint8Array | undefined {
    this.#hasViews = true
    const bytes = this.#chunks.get(indexOf(position))?.bytes
    const at = (position % CHUNK_BYTES) + LENGTH_BYTES
    return bytes?.subarray(at, at + bytes.readUInt16LE(at - LENGTH_BYTES))
  }

  release(position: number): void {
    this.#hasViews = false
    const index = indexOf(position)
    const chunk = this.#chunks.get(index)
    if (chunk === undefined || --chunk.count > 0) return
    this.#chunks.delete(index)
    this.#spare.push(chunk.bytes)
    // Safety: a new chunk with this index would give other bytes for the released positions.
    this.#end = Math.max(this.#end, (index + 1) * CHUNK_BYTES)
  }

  #addChunk(index: number): Chunk | undefined {
    const bytes = this.#spare.pop() ?? this.#grow() ?? this.#evict()
    return bytes && this.#chunks.set(index, { bytes, count: 0 }).get(index)
  }

  /** Quadruples the memory, because V8 collects after each few new megabytes. Unused pages take no RAM. */
  #grow(): Buffer | undefined {
    const size = this.#chunks.size * CHUNK_BYTES
    const length = Math.min(3 * size || CHUNK_BYTES, SNAPSHOT_LIMITS.recentBytesMax - size)
    if (length <= 0) return undefined
    const slab = Buffer.allocUnsafeSlow(length)
    for (let end = length; end > 0; end -= CHUNK_BYTES)
      this.#spare.push(slab.subarray(end - CHUNK_BYTES, end))
    return this.#spare.pop()
  }

  #evict(): Buffer | undefined {
    if (this.#hasViews) return undefined
    const [index, { bytes }] = this.#chunks.entries().next().value!
    this.#chunks.delete(index)
    return bytes
  }
}

function indexOf(position: number): number {
  return Math.floor(position / CHUNK_BYTES)
}

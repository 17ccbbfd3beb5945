/**
 * The change records of all units on one disk, in the node's key-value store. Keys are sequence numbers, so
 * that LevelDB rarely has to merge new records with old ones.
 */
import { SkeinError } from '../../../base/errors.js'
import { getAll, type Storage, type StoragePart } from '../../storage/storage.js'
import { type ChangeRecord, RecordReader } from '../format/change-record.js'
import { SNAPSHOT_LIMITS } from '../limits.js'
import type { Link } from './chains.js'
import { RecentChanges } from './recent-changes.js'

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
  #marked: Promise<void> | undefined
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
    this.#marked ??= this.#storage.markChanges?.().catch((error) => {
      this.#marked = undefined
      throw error
    })
    await this.#marked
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

/**
 * Keeps the latest changes of a disk in memory until they are compacted. Reading them back from LevelDB would
 * make it merge its tables after every few hundred lookups, and so rewrite each change several times.
 */
import { SNAPSHOT_LIMITS } from '../limits.js'

const CHUNK_BYTES = 64 * 1024
const LENGTH_BYTES = 2

interface Chunk {
  readonly bytes: Buffer
  /** The changes in it that have not been released. */
  count: number
}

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

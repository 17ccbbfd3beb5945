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

  /** Copies the change, and returns its position. A large change is not kept. */
  add(change: Uint8Array): number | undefined {
    const size = LENGTH_BYTES + change.length
    if (size > CHUNK_BYTES / 4) return undefined
    const index = indexOf(this.#end + size - 1)
    const position = Math.max(this.#end, index * CHUNK_BYTES)
    const chunk = this.#chunks.get(index) ?? this.#addChunk(index)
    chunk.bytes.set(change, chunk.bytes.writeUInt16LE(change.length, position % CHUNK_BYTES))
    chunk.count += 1
    this.#end = position + size
    return position
  }

  /** The view is valid until the next `release`. Undefined if later changes have taken its place. */
  get(position: number): Uint8Array | undefined {
    const bytes = this.#chunks.get(indexOf(position))?.bytes
    const at = (position % CHUNK_BYTES) + LENGTH_BYTES
    return bytes?.subarray(at, at + bytes.readUInt16LE(at - LENGTH_BYTES))
  }

  release(position: number): void {
    const index = indexOf(position)
    const chunk = this.#chunks.get(index)
    if (chunk === undefined || --chunk.count > 0) return
    this.#chunks.delete(index)
    this.#spare.push(chunk.bytes)
    // Safety: a new chunk with this index would give other bytes for the released positions.
    this.#end = Math.max(this.#end, (index + 1) * CHUNK_BYTES)
  }

  #addChunk(index: number): Chunk {
    // Safety: an evicted chunk is not reused, because a compaction may still read it.
    if (this.#chunks.size * CHUNK_BYTES >= SNAPSHOT_LIMITS.recentBytesMax)
      this.#chunks.delete(this.#chunks.keys().next().value!)
    const chunk = { bytes: this.#spare.pop() ?? Buffer.allocUnsafeSlow(CHUNK_BYTES), count: 0 }
    this.#chunks.set(index, chunk)
    return chunk
  }
}

function indexOf(position: number): number {
  return Math.floor(position / CHUNK_BYTES)
}

/** Buffers received stream chunks for their reader. Small chunks are merged to limit the memory overhead. */
import { copyRange } from '../bytes.js'

/** The maximum size of a merged chunk, both here and in the sender's outbox. */
export const JOINED_BYTES = 4096
/** Chunks that were read are removed from the array in batches of this size. */
const CONSUMED_MAX = 64

export class ChunkQueue {
  private chunks: Uint8Array[] = []
  private head = 0
  /** The merge buffer behind the last entry of `chunks`, or undefined if that entry is not merged. */
  private joined: Uint8Array | undefined
  private filled = 0

  get isEmpty(): boolean {
    return this.head === this.chunks.length
  }

  /** Copies `bytes[from..to)`. */
  push(bytes: Uint8Array, from: number, to: number): void {
    // A reader that keeps up gets the chunks unmerged.
    if (this.isEmpty || to - from >= JOINED_BYTES / 2) {
      this.joined = undefined
      this.chunks.push(copyRange(bytes, from, to))
    } else {
      this.join(bytes.subarray(from, to))
    }
  }

  shift(): Uint8Array | undefined {
    if (this.isEmpty) return undefined
    const chunk = this.chunks[this.head]!
    this.head += 1
    if (this.isEmpty) {
      this.clear()
    } else if (this.head === CONSUMED_MAX) {
      this.chunks.splice(0, CONSUMED_MAX)
      this.head = 0
    }
    // Copy a small chunk, so that retaining it does not pin a mostly empty buffer.
    return chunk.length * 2 < chunk.buffer.byteLength ? chunk.slice() : chunk
  }

  clear(): void {
    this.chunks = []
    this.head = 0
    this.joined = undefined
  }

  private join(piece: Uint8Array): void {
    if (this.joined === undefined || this.filled + piece.length > JOINED_BYTES) {
      this.joined = new Uint8Array(JOINED_BYTES)
      this.filled = 0
      this.chunks.push(this.joined)
    }
    this.joined.set(piece, this.filled)
    this.filled += piece.length
    this.chunks[this.chunks.length - 1] = this.joined.subarray(0, this.filled)
  }
}

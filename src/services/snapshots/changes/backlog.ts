/**
 * The recent changes of one claim. Without them, a holder that has missed one second of saves would need the
 * full state of every unit, and that load would make it miss more.
 */
import { SNAPSHOT_LIMITS } from '../limits.js'
import type { Update } from '../model/backend.js'
import type { Checkpoint } from './checkpoint.js'

const CHUNK_BYTES = 16 * 1024

export class ChangeBacklog {
  /** Consecutive changes, of which the last leads to `#version`. Those of failed saves count too. */
  #changes: Uint8Array[] = []
  #bytes = 0
  #version = Number.NaN
  /** The free end of the memory for small changes. Each would otherwise pin a slab of the buffer pool. */
  #chunk = new Uint8Array()
  /** The largest state in each of the last two series of changes. The store may retain a snapshot of each. */
  #peakSizes: [current: number, previous: number] = [0, 0]

  /** Records a save, and returns the `Update` from which a backend takes the changes or the full state. */
  add(version: number, checkpoint: Checkpoint): Update {
    const { size } = checkpoint
    // Write a full snapshot once the state has halved, to free disk space. Deletions are small changes, so
    // they would never cause a compaction.
    const hasShrunk = Math.max(...this.#peakSizes) > Math.max(2 * size, SNAPSHOT_LIMITS.compactBytesMin)
    const change = version === this.#version + 1 && !hasShrunk ? checkpoint.change : undefined
    if (change === undefined) {
      this.clear()
      this.#peakSizes = [0, this.#peakSizes[0]]
    } else this.#push(change, size)
    this.#peakSizes[0] = Math.max(this.#peakSizes[0], size)
    this.#version = version
    let fullState: Promise<Uint8Array> | undefined
    return {
      size,
      since: (base) => (base === version - 1 ? change : this.#between(base, version)),
      bytes: () => (fullState ??= checkpoint.bytes()),
    }
  }

  /** Makes the next version a full snapshot. */
  clear(): void {
    this.#changes = []
    this.#bytes = 0
    this.#version = Number.NaN
  }

  #push(change: Uint8Array, size: number): void {
    const { backlogBytesMax, backlogChangesMax } = SNAPSHOT_LIMITS
    this.#changes.push(change.length > Math.min(size, CHUNK_BYTES) ? change : this.#copyOf(change, size))
    this.#bytes += change.length
    while (this.#bytes > Math.min(size, backlogBytesMax) || this.#changes.length > backlogChangesMax)
      this.#bytes -= this.#changes.shift()!.length
  }

  #copyOf(change: Uint8Array, size: number): Uint8Array {
    if (this.#chunk.length < change.length) this.#chunk = new Uint8Array(Math.min(size, CHUNK_BYTES))
    const copy = this.#chunk.subarray(0, change.length)
    copy.set(change)
    this.#chunk = this.#chunk.subarray(change.length)
    return copy
  }

  #between(base: number, version: number): Uint8Array | undefined {
    const oldest = this.#version - this.#changes.length
    const isCovered = base >= oldest && base < version
    return isCovered ? Buffer.concat(this.#changes.slice(base - oldest, version - oldest)) : undefined
  }
}

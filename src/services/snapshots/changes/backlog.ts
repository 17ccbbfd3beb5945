/**
 * The recent changes of one claim. Without them, a holder that has missed one second of saves would need the
 * full state of every unit, and that load would make it miss more.
 */
import { SNAPSHOT_LIMITS } from '../limits.js'
import type { Update } from '../model/backend.js'
import type { Checkpoint } from './checkpoint.js'

const NO_BYTES = new Uint8Array()

export class ChangeBacklog {
  /** The lengths of consecutive changes, of which the last leads to `#version`. Those of failed saves count too. */
  #lengths: number[] = []
  #bytes = 0
  #version = Number.NaN
  /** A ring buffer whose changes end at `#end`. A buffer for each change would cause full garbage collections. */
  #ring = NO_BYTES
  #end = 0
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
    this.#lengths = []
    this.#ring = NO_BYTES
    this.#end = 0
    this.#bytes = 0
    this.#version = Number.NaN
  }

  #push(change: Uint8Array, size: number): void {
    const { backlogBytesMax, backlogChangesMax } = SNAPSHOT_LIMITS
    this.#lengths.push(change.length)
    this.#bytes += change.length
    while (this.#bytes > Math.min(size, backlogBytesMax) || this.#lengths.length > backlogChangesMax)
      this.#bytes -= this.#lengths.shift()!
    if (this.#bytes === 0) return
    if (this.#bytes > this.#ring.length) {
      const kept = this.#copyOfLast(this.#bytes - change.length)
      this.#ring = new Uint8Array(Math.min(backlogBytesMax, Math.ceil(1.5 * this.#bytes)))
      this.#ring.set(kept)
      this.#end = kept.length
    }
    const room = this.#ring.length - this.#end
    this.#ring.set(change.length > room ? change.subarray(0, room) : change, this.#end)
    if (change.length > room) this.#ring.set(change.subarray(room))
    this.#end = (this.#end + change.length) % this.#ring.length
  }

  #copyOfLast(length: number): Uint8Array {
    const start = this.#end - length
    const wrapped = start < 0 ? this.#ring.subarray(start) : NO_BYTES
    return Buffer.concat([wrapped, this.#ring.subarray(Math.max(0, start), this.#end)])
  }

  #between(base: number, version: number): Uint8Array | undefined {
    const oldest = this.#version - this.#lengths.length
    const isCovered = base >= oldest && base < version
    if (!isCovered) return undefined
    const bytesSince = (from: number) => this.#lengths.slice(from - oldest).reduce((sum, one) => sum + one, 0)
    return this.#copyOfLast(bytesSince(base)).subarray(0, bytesSince(base) - bytesSince(version))
  }
}

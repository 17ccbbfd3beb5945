/**
 * The recent changes of one claim. Without them, a holder that has missed one second would need the full state
 * of every unit, and that load would make it miss more.
 */
import { SNAPSHOT_LIMITS } from '../limits.js'
import type { Update } from '../model/backend.js'
import type { Checkpoint } from './checkpoint.js'

export class ChangeBacklog {
  /** Consecutive changes, of which the last leads to `#version`. Those of failed saves count too. */
  #changes: Uint8Array[] = []
  #bytes = 0
  #version = Number.NaN

  add(version: number, checkpoint: Checkpoint): Update {
    const { size } = checkpoint
    const change = version === this.#version + 1 ? checkpoint.change : undefined
    if (change === undefined) this.clear()
    else this.#push(change, size)
    this.#version = version
    let whole: Promise<Uint8Array> | undefined
    return {
      size,
      since: (base) => (base === version - 1 ? change : this.#between(base, version)),
      bytes: () => (whole ??= checkpoint.bytes()),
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
    this.#changes.push(change)
    this.#bytes += change.length
    while (this.#bytes > Math.min(size, backlogBytesMax) || this.#changes.length > backlogChangesMax)
      this.#bytes -= this.#changes.shift()!.length
  }

  #between(base: number, version: number): Uint8Array | undefined {
    const oldest = this.#version - this.#changes.length
    const isCovered = base >= oldest && base < version
    return isCovered ? Buffer.concat(this.#changes.slice(base - oldest, version - oldest)) : undefined
  }
}

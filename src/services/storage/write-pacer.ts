/**
 * Slows the writes that outrun one step of reclaiming. Liveness: LevelDB prefers its other compactions to those for
 * seeks, so writes must leave it some time.
 */
import { STORAGE_LIMITS } from './limits.js'

const MIB = 2 ** 20

export class WritePacer {
  #writtenBytes = 0
  #pacedBytes = 0
  #pacedMs = 0

  /** True if writes have waited so long that the step must give up. */
  get isExhausted(): boolean {
    return this.#pacedMs >= STORAGE_LIMITS.compactionWaitMs
  }

  /** Records a write, and returns how long it must wait. */
  delayMs(bytes: number, isGarbageOverdue: boolean): number {
    const { paceMs, reclaimBytes } = STORAGE_LIMITS
    const isPaced = isGarbageOverdue && this.#writtenBytes > reclaimBytes
    this.#writtenBytes += bytes
    if (!isPaced) return 0
    this.#pacedBytes += bytes
    const delayMs = Math.ceil(paceMs * (this.#pacedBytes / reclaimBytes) * (1 + bytes / MIB))
    this.#pacedMs += delayMs
    return delayMs
  }
}

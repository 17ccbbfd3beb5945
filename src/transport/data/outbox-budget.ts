/**
 * Bounds the memory of all outboxes of a process. A peer may hold a multiple of the memory that is still
 * free (the *dynamic threshold* of switch buffers). The fullest peer therefore reaches its share first, and
 * room remains for the others.
 */
import { DATA_LIMITS } from '../limits.js'

const { budgetOfMemory, shareOfFreeBudget, shareBytesMin } = DATA_LIMITS

export class OutboxBudget {
  bytesMax: number
  /** The size of the buffers that hold queued data. A buffer that several peers share counts once. */
  usedBytes = 0
  /** False while no peer can hold half of its share. Speed: a send then checks only this. */
  isTight = false

  constructor(memoryLimitBytes = Number.POSITIVE_INFINITY) {
    this.bytesMax = Math.floor(memoryLimitBytes * budgetOfMemory)
  }

  /** The bytes that may be queued for one peer at present. */
  get shareBytes(): number {
    return Math.max(shareBytesMin, shareOfFreeBudget * (this.bytesMax - this.usedBytes))
  }

  /** Negative `bytes` release memory. */
  add(bytes: number): void {
    this.usedBytes += bytes
    this.isTight = 2 * this.usedBytes > this.shareBytes
  }

  /** Raises the budget so that one peer can hold `bytes`, even in buffers that are only half full. */
  allowForOnePeer(bytes: number): void {
    this.bytesMax = Math.max(this.bytesMax, 2 * bytes + Math.ceil(bytes / shareOfFreeBudget))
  }
}

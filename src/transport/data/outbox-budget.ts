/**
 * Bounds the memory of all outboxes of a process. A peer may hold a multiple of the memory that is still
 * free (the *dynamic threshold* of switch buffers). The fullest peer therefore reaches its share first, and
 * room remains for the others. See "Outbox shares" in docs/internals/flow-control.md.
 */
import { Lane } from '../../wire/data-frame.js'
import { DATA_LIMITS } from '../limits.js'

const { budgetOfMemory, shareOfFreeBudget, shareBytesMin, reserveOfBudget, inFlightOfBudget } = DATA_LIMITS

function shareOf(freeBytes: number): number {
  return Math.max(shareBytesMin, shareOfFreeBudget * freeBytes)
}

export class OutboxBudget {
  bytesMax: number
  /** The size of the buffers that hold queued data. A buffer that several peers share counts once. */
  usedBytes = 0
  /** The data in those buffers, without the last segment of each outbox. */
  filledBytes = 0
  /** False while no peer can hold half of its share. Speed: a send then checks only this. */
  isTight = false
  /** The parts of `usedBytes` in the outboxes of ordinary and of large lanes. The rest waits for a large lane. */
  private ordinaryBytes = 0
  private inFlightBytes = 0
  private readonly burstBytes: number
  /** The part of `usedBytes` above the budget that bursts have taken. The reserve lies on top of it. */
  private overdraftBytes = 0

  constructor(memoryLimitBytes = Number.POSITIVE_INFINITY) {
    this.bytesMax = Math.floor(memoryLimitBytes * budgetOfMemory)
    this.burstBytes = memoryLimitBytes * DATA_LIMITS.burstOfMemory
  }

  /** The bytes that may be queued for any lane at present. */
  get shareBytes(): number {
    return shareOf(this.bytesMax - this.usedBytes)
  }

  /** The share of an ordinary lane that is not behind. Large messages leave it at least the reserve. */
  get ordinaryShareBytes(): number {
    const { bytesMax, ordinaryBytes, reserveBytes } = this
    const leftBytes = bytesMax + 2 * reserveBytes - (this.usedBytes - ordinaryBytes)
    return shareOf(Math.min(bytesMax, Math.max(reserveBytes, leftBytes)) - ordinaryBytes)
  }

  /** The share of a lane that keeps up and holds `ownBytes`. The reserve makes up for what the others hold. */
  shareWithReserve(ownBytes: number): number {
    const othersBytes = Math.max(0, this.usedBytes - ownBytes)
    const extraBytes = this.reserveBytes + this.overdraftBytes
    return shareOf(this.bytesMax - this.usedBytes + Math.min(extraBytes, othersBytes))
  }

  /** Admits a message beyond its lane's share. Returns false if the outboxes hold the largest burst already. */
  overdraw(): boolean {
    if (this.filledBytes > this.burstBytes) return false
    this.overdraftBytes = Math.max(0, this.usedBytes - this.bytesMax)
    return true
  }

  /** Whether the large lanes have copied so much that further chunks should wait, where peers share them. */
  get hasMuchInFlight(): boolean {
    return this.inFlightBytes > this.bytesMax * inFlightOfBudget
  }

  private get reserveBytes(): number {
    return this.bytesMax * reserveOfBudget
  }

  /** Negative `bytes` release memory. */
  add(bytes: number): void {
    this.usedBytes += bytes
    this.isTight = 2 * this.usedBytes > this.shareBytes
    if (this.overdraftBytes > 0)
      this.overdraftBytes = Math.min(this.overdraftBytes, Math.max(0, this.usedBytes - this.bytesMax))
  }

  /** Records that memory which is already counted has entered an outbox, or has left it if `bytes` is negative. */
  addToLane(lane: Lane, bytes: number): void {
    if (lane === Lane.large) this.inFlightBytes += bytes
    else this.ordinaryBytes += bytes
  }

  /** Raises the budget so that one peer can hold `bytes`, even in buffers that are only half full. */
  allowForOnePeer(bytes: number): void {
    this.bytesMax = Math.max(this.bytesMax, 2 * bytes + Math.ceil(bytes / shareOfFreeBudget))
  }
}

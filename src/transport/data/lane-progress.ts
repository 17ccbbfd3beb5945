/** What `LaneHealth` knows about one lane. */
import { DATA_LIMITS } from '../limits.js'
import type { StallCause } from '../transport.js'
import type { Outbox } from './outbox.js'

export class LaneProgress {
  /** Set while the lane is reported as stalled. */
  stall: StallCause | undefined
  /** The ticks for which data has waited since the last ack frame. */
  quietTicks = 0
  /** Whether the peer has answered promptly on a new socket during those ticks. */
  private hasResumed = false
  /** The ticks for which the lane has waited for that answer. */
  private closedTicks = 0
  /** The lane has been quiet for long enough, and waits for its turn to get a new connection. */
  owesRedial = false
  /** The acknowledged position at the first of those ticks. */
  private quietAt = 0

  constructor(private readonly outbox: Outbox) {}

  onQuietTick(isOpen: boolean): void {
    if (this.quietTicks === 0) {
      this.hasResumed = false
      this.closedTicks = 0
      this.quietAt = this.outbox.ackedPosition
    }
    this.quietTicks += 1
    if (!isOpen) this.closedTicks += 1
  }

  /** A `resume` is small. If it is slow too, the peer is overloaded, and packet size explains nothing. */
  onResumed(): void {
    this.hasResumed ||= this.closedTicks <= 1
    this.closedTicks = 0
  }

  likelyCause(hasSocket: boolean): StallCause {
    if (!this.hasResumed) return hasSocket ? 'noResponse' : 'cannotConnect'
    const { unackedBytes, ackedPosition } = this.outbox
    // If a `resume` has confirmed our data, the peer's acks are stuck behind a large packet of its own.
    const isLarge = unackedBytes > DATA_LIMITS.smallPacketBytes || ackedPosition > this.quietAt
    return isLarge ? 'largePackets' : 'noResponse'
  }
}

/** What `LaneHealth` knows about one lane. */
import { DATA_LIMITS } from '../limits.js'
import type { StallCause } from '../transport.js'
import type { Outbox } from './outbox.js'

export class LaneProgress {
  /** Set while the lane is reported as stalled. */
  stall: StallCause | undefined
  /** The ticks for which data has waited since the last ack frame. */
  quietTicks = 0
  /** Whether the peer has answered on a new socket during those ticks. */
  hasResumed = false
  /** The lane has been quiet for long enough, and waits for its turn to get a new connection. */
  owesRedial = false
  /** The acknowledged position at the first of those ticks. */
  private quietAt = 0

  constructor(private readonly outbox: Outbox) {}

  onQuietTick(): void {
    if (this.quietTicks === 0) {
      this.hasResumed = false
      this.quietAt = this.outbox.ackedPosition
    }
    this.quietTicks += 1
  }

  likelyCause(hasSocket: boolean): StallCause {
    if (!this.hasResumed) return hasSocket ? 'noResponse' : 'cannotConnect'
    const { unackedBytes, ackedPosition } = this.outbox
    // If a `resume` has confirmed our data, the peer's acks are stuck behind a large packet of its own.
    const isLarge = unackedBytes > DATA_LIMITS.smallPacketBytes || ackedPosition > this.quietAt
    return isLarge ? 'largePackets' : 'noResponse'
  }
}

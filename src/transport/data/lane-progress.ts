/**
 * Counts the ticks of `LaneHealth` for which one lane has had no ack, and infers the likely cause. The
 * evidence is the `resume`, the small first frame on each new socket: if it arrives promptly while acks do
 * not, the network may be dropping large packets, unless lagging event loops explain the wait.
 */
import { DATA_LIMITS } from '../limits.js'
import type { StallCause } from '../transport.js'
import type { Outbox } from './outbox.js'

/** If an event loop has lagged in this share of the quiet ticks, the network is not blamed. */
const LAGGED_SHARE = 0.25

export class LaneProgress {
  /** Set while the lane is reported as stalled. */
  stall: StallCause | undefined
  /** The ticks for which data has waited since the last ack frame. */
  quietTicks = 0
  /** Those of them on an open socket. A redial is due by these, so that a slow one does not cause the next. */
  openTicks = 0
  /** Those of them in which the event loop of either end has lagged. */
  private laggedTicks = 0
  /** The `ack` and `resume` frames received, including repeated ones. */
  acks = 0
  /** Whether the peer has answered promptly on a new socket during those ticks. */
  private hasResumedPromptly = false
  /** The ticks for which the lane has waited for that answer. */
  private closedTicks = 0
  /** The lane has been quiet for long enough, and waits for its turn to get a new connection. */
  owesRedial = false
  /** The acknowledged position at the first quiet tick. */
  private ackedAtQuietStart = 0

  /** For `AckWatch`: since when the lane has awaited its next ack, and whether it is in that list. */
  waitsSinceMs: number | undefined
  isListed = false
  /** The end of the responses on the previous socket that only the peer waited for. */
  peerWaitedFor = 0

  constructor(private readonly outbox: Outbox) {}

  onQuietTick(isOpen: boolean, hasLagged = false): void {
    if (this.quietTicks === 0) {
      this.hasResumedPromptly = false
      this.closedTicks = 0
      this.laggedTicks = 0
      this.openTicks = 0
      this.ackedAtQuietStart = this.outbox.ackedPosition
    }
    this.quietTicks += 1
    if (isOpen) this.openTicks += 1
    else this.closedTicks += 1
    if (hasLagged) this.laggedTicks += 1
  }

  /** A `resume` is small. If it is slow too, the peer is overloaded, and packet size explains nothing. */
  onResumed(): void {
    this.hasResumedPromptly ||= this.closedTicks <= 1
    this.closedTicks = 0
    if (this.openTicks < DATA_LIMITS.redialTicks) this.openTicks = 0
  }

  /** If the `resume` shows that those responses are missing, this end continues the peer's count. */
  onRewound(): void {
    if (this.outbox.ackedPosition < this.peerWaitedFor) {
      while (this.quietTicks < DATA_LIMITS.redialTicks) this.onQuietTick(true)
      this.hasResumedPromptly = true
      this.openTicks = 0
    }
    this.peerWaitedFor = 0
  }

  likelyCause(hasSocket: boolean): StallCause {
    if (this.laggedTicks >= LAGGED_SHARE * this.quietTicks) return 'noResponse'
    if (!this.hasResumedPromptly) return hasSocket ? 'noResponse' : 'cannotConnect'
    const { unackedBytes, ackedPosition } = this.outbox
    // If a `resume` has confirmed our data, the peer's acks are stuck behind a large packet of its own.
    const isLarge = unackedBytes > DATA_LIMITS.smallPacketBytes || ackedPosition > this.ackedAtQuietStart
    return isLarge ? 'largePackets' : 'noResponse'
  }
}

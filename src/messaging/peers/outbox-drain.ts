/** The back-pressure of the outboxes to one peer, without that of any handler's queue. */
import { SkeinError } from '../../errors.js'
import type { Lane } from '../../transport/data/lane.js'
import type { Topic } from '../dispatch/topics.js'
import { peerText } from '../failures.js'
import type { Link } from '../ports.js'

export class OutboxDrain {
  private waiters: (() => void)[] | undefined
  /** The latest message took the peer above half of its share of the `OutboxBudget`. */
  private isWarned = false

  constructor(
    private readonly link: Pick<Link, 'endpoint' | 'association' | 'sender'> & {
      readonly waitingBytes: number
    },
  ) {}

  get isAwaited(): boolean {
    return this.waiters !== undefined
  }

  get writableNeedDrain(): boolean {
    return this.exceeds(this.link.endpoint.options.highWaterBytes)
  }

  get exceedsShare(): boolean {
    const { budget } = this.link.endpoint
    return budget.isTight && this.queuedBytes > budget.shareBytes
  }

  /**
   * Returns false if the budget has no room for a message to this peer. Other peers can shrink its share at any
   * time, so it is refused only after a send has asked for `drain`.
   */
  admit(bytes: number): boolean {
    return (!this.isWarned && !this.link.endpoint.budget.isTight) || this.admitIfTight(bytes)
  }

  private admitIfTight(bytes: number): boolean {
    if (this.isWarned && this.exceedsShare) return false
    this.isWarned = this.exceedsHalfShare(bytes)
    return true
  }

  fullError({ name, outbox }: Lane<Topic>): SkeinError {
    const { sender, endpoint } = this.link
    const { usedBytes, bytesMax } = endpoint.budget
    const why = this.exceedsShare
      ? `${this.queuedBytes} bytes wait for this peer, and all outboxes use ${usedBytes} of the ${bytesMax} bytes that the memory limit of this process allows`
      : `${outbox.unackedBytes} bytes, ${outbox.unackedFrames} frames`
    return new SkeinError(
      'ERR_SKEIN_OUTBOX_FULL',
      `the ${name} outbox to ${peerText(sender)} is full (${why}); nothing was queued. Await drain(), or send less`,
      { retryable: true },
    )
  }

  drain(): Promise<void> {
    if (!this.writableNeedDrain) return Promise.resolve()
    return new Promise((resolve) => {
      this.waiters ??= []
      this.waiters.push(resolve)
    })
  }

  /** Resolves the pending `drain` calls if both lanes are at or below the low-water mark, and the budget has room. */
  releaseIfLow(): void {
    if (this.isAwaited && !this.exceeds(this.link.endpoint.options.lowWaterBytes)) this.release()
  }

  release(): void {
    this.isWarned = false
    for (const resolve of this.waiters ?? []) resolve()
    this.waiters = undefined
  }

  private get queuedBytes(): number {
    const { ordinary, large } = this.link.association
    return (ordinary?.outbox.unackedBytes ?? 0) + (large?.outbox.unackedBytes ?? 0) + this.link.waitingBytes
  }

  private exceedsHalfShare(moreBytes: number): boolean {
    return 2 * (this.queuedBytes + moreBytes) > this.link.endpoint.budget.shareBytes
  }

  private exceeds(bytes: number): boolean {
    if (this.isWarned && this.exceedsHalfShare(0)) return true
    const { ordinary } = this.link.association
    return (ordinary !== undefined && ordinary.outbox.unsentBytes > bytes) || this.link.waitingBytes > bytes
  }
}

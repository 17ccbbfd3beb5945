/** The back-pressure of the outboxes to one peer, without that of any handler's queue. */
import { SkeinError } from '../../base/errors.js'
import type { Lane } from '../../transport/data/lane.js'
import type { DataLane } from '../../transport/transport.js'
import type { Topic } from '../dispatch/topics.js'
import { peerText } from '../failures.js'
import type { Link } from '../ports.js'
import { LaneShare, type SharingLink } from './lane-share.js'

export class OutboxDrain {
  /** Whether a `drain` is pending. */
  isAwaited = false
  private waiters: (() => void)[] | undefined
  /** Exists only while the budget is tight, or a lane is warned. Speed: a send otherwise checks two fields. */
  shares: Record<DataLane, LaneShare> | undefined

  constructor(private readonly link: SharingLink & Pick<Link, 'sender' | 'largeResponseBytes'>) {}

  get writableNeedDrain(): boolean {
    return this.exceeds(this.link.endpoint.options.highWaterBytes)
  }

  /** Whether a lane with responses is above its share. */
  get responsesExceedShare(): boolean {
    if (!this.link.endpoint.budget.isTight) return false
    return (
      this.shareOf('ordinary').isExceeded ||
      (this.link.largeResponseBytes > 0 && this.shareOf('large').isExceeded)
    )
  }

  /** Returns false if the budget has no room for a message on the ordinary lane. */
  admit(bytes: number): boolean {
    return this.isUnlimited || this.admitOn('ordinary', bytes)
  }

  admitLarge(bytes: number): boolean {
    return this.isUnlimited || this.admitOn('large', bytes)
  }

  fullError({ name, outbox }: Lane<Topic>): SkeinError {
    const { sender, endpoint } = this.link
    const { usedBytes } = endpoint.budget
    const share = this.shares?.[name]
    const why =
      share?.hasRefused === true
        ? `${share.queuedBytes} bytes wait for this peer, and all outboxes use ${usedBytes} bytes, so the memory limit of this process allows no more`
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
      this.isAwaited = true
      this.waiters ??= []
      this.waiters.push(resolve)
    })
  }

  /** Resolves the pending `drain` calls if both lanes are at or below the low-water mark, and the budget has room. */
  releaseIfLow(): void {
    if (this.isAwaited && !this.exceeds(this.link.endpoint.options.lowWaterBytes)) this.release()
  }

  release(): void {
    for (const share of Object.values(this.shares ?? {})) share.isWarned = false
    for (const resolve of this.waiters ?? []) resolve()
    this.waiters = undefined
    this.isAwaited = false
  }

  private get isUnlimited(): boolean {
    return this.shares === undefined && !this.link.endpoint.budget.isTight
  }

  private admitOn(name: DataLane, bytes: number): boolean {
    const isAdmitted = this.shareOf(name).admit(bytes)
    const { ordinary, large } = this.shares!
    if (!this.link.endpoint.budget.isTight && !ordinary.isWarned && !large.isWarned) this.shares = undefined
    return isAdmitted
  }

  private shareOf(name: DataLane): LaneShare {
    this.shares ??= {
      ordinary: new LaneShare(this.link, 'ordinary'),
      large: new LaneShare(this.link, 'large'),
    }
    return this.shares[name]
  }

  private exceeds(bytes: number): boolean {
    const { shares } = this
    if (shares !== undefined && (shares.ordinary.needsDrain || shares.large.needsDrain)) return true
    const { ordinary } = this.link.association
    return (ordinary !== undefined && ordinary.outbox.unsentBytes > bytes) || this.link.waitingBytes > bytes
  }
}

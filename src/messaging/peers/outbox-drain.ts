/** The back-pressure of the outboxes to one peer, without that of any handler's queue. */
import { SkeinError } from '../../base/errors.js'
import { Deadline } from '../../base/time/deadlines.js'
import type { Lane } from '../../transport/data/lane.js'
import { DATA_LIMITS } from '../../transport/limits.js'
import type { DataLane } from '../../transport/transport.js'
import type { Topic } from '../dispatch/topics.js'
import { peerText } from '../failures.js'
import type { Link } from '../ports.js'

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

type SharingLink = Pick<Link, 'endpoint' | 'association'> & {
  readonly waitingBytes: number
  readonly waitingSmallBytes: number
}

/**
 * The share of the `OutboxBudget` that one lane to a peer may use. Each lane has its own, so that large messages
 * do not use up the share of small ones. See "Outbox shares" in docs/internals/flow-control.md.
 */
class LaneShare {
  /** The latest message took the lane above half of its share. */
  isWarned = false
  /** The budget had no room for the latest message. */
  hasRefused = false
  /** The end of what was queued at `markedAtMs`. The mark moves on when the peer has acknowledged that much. */
  private mark: number | undefined
  private markedAtMs = 0
  /** Whether the peer has caught up since the budget became tight. A peer that froze earlier has not. */
  private hasCaughtUp = false
  /** Counts the checks since the peer acknowledged up to `lastAcked`. A local pause adds only one. */
  private quietChecks = 0
  private lastAcked = 0
  private readonly nextCheck = new Deadline(() => {
    this.quietChecks += 1
    if (this.queuedBytes >= DATA_LIMITS.ackEveryBytes && this.ackedPosition === this.lastAcked)
      this.checkIfSilent()
    else this.quietChecks = 0
  })

  constructor(
    private readonly link: SharingLink,
    private readonly name: DataLane,
  ) {}

  get queuedBytes(): number {
    const { link, name } = this
    const unackedBytes = link.association[name]?.outbox.unackedBytes ?? 0
    return (
      unackedBytes + (name === 'large' ? link.waitingBytes - link.waitingSmallBytes : link.waitingSmallBytes)
    )
  }

  get isExceeded(): boolean {
    return this.isBelow(this.queuedBytes)
  }

  get needsDrain(): boolean {
    return this.isWarned && this.isBelow(2 * this.queuedBytes)
  }

  /**
   * Returns false if the budget has no room for a message. Other peers can shrink the share at any time, so a
   * message is refused only after a send has asked for `drain`. A burst may exceed the share, unless the peer is silent.
   */
  admit(bytes: number): boolean {
    const isSilent = this.checkIfSilent()
    this.hasRefused = this.isWarned && this.isExceeded && (isSilent || !this.link.endpoint.budget.overdraw())
    if (this.hasRefused) return false
    this.isWarned = this.isBelow(2 * (this.queuedBytes + bytes))
    return true
  }

  private get ackedPosition(): number {
    return this.link.association[this.name]?.outbox.ackedPosition ?? 0
  }

  /** Returns true if the peer has stopped acknowledging. Otherwise it makes sure that a check follows. */
  private checkIfSilent(): boolean {
    const { plane } = this.link.endpoint
    const { ackedPosition, nextCheck } = this
    if (ackedPosition !== this.lastAcked || this.queuedBytes < DATA_LIMITS.ackEveryBytes) this.quietChecks = 0
    this.lastAcked = ackedPosition
    if (this.quietChecks >= DATA_LIMITS.quietChecksMax) return true
    if (nextCheck.index < 0) plane.set(nextCheck, plane.nowMs() + DATA_LIMITS.healthTickMs)
    return false
  }

  /** Whether the share is below `bytes`. */
  private isBelow(bytes: number): boolean {
    const { budget } = this.link.endpoint
    if (!budget.isTight) return bytes > budget.shareBytes
    const isBehind = this.checkIfBehind()
    if (bytes <= budget.shareBytes) return false
    if (isBehind) return true
    if (this.name === 'ordinary' && bytes <= budget.ordinaryShareBytes) return false
    return !this.hasCaughtUp || bytes > budget.shareWithReserve(this.queuedBytes)
  }

  /** Moves the mark if the peer has reached it. Returns true if the peer is overdue. */
  private checkIfBehind(): boolean {
    const { link, mark, queuedBytes, ackedPosition: acked } = this
    const nowMs = link.endpoint.plane.nowMs()
    // A peer may delay its ack for this much.
    const isCaughtUp = queuedBytes < DATA_LIMITS.ackEveryBytes || (mark !== undefined && acked >= mark)
    this.hasCaughtUp ||= isCaughtUp
    if (isCaughtUp || mark === undefined) this.markedAtMs = nowMs
    // Canceled and discarded messages are never acknowledged, so the mark must not lie beyond the end.
    this.mark = isCaughtUp
      ? acked + queuedBytes
      : Math.min(mark ?? Number.POSITIVE_INFINITY, acked + queuedBytes)
    return nowMs - this.markedAtMs > DATA_LIMITS.keepUpMs
  }
}

/**
 * Lets another member of the majority decide if the leader is late. A pause restarts the leader's timers, but
 * not those of the other members. They would reach the down-all deadline while the leader still waits.
 *
 * A few members therefore request the lease themselves, shortly after a holder would have decided. This is for
 * availability only: the new holder applies its own timers, and the lease records its decision. Such a request
 * never postpones the deadline.
 *
 * Safety: a holder that was paused keeps the lease. If it released it, another side could acquire it first. The
 * restarted timers would then keep the former holder running beyond the removal margin.
 */

import { nextAfter, type ReadonlyContext } from '../../context/context.js'
import type { LeaseTerms } from '../../model/downing-strategy.js'
import type { StableAfterTimer } from '../stable-after.js'
import { DOWN_ALL_SKEW_MS, LEASE_RETRY_MS } from '../timing.js'
import type { UnstableSide } from '../unstable-side.js'
import { deadHolderWait } from './dead-holder.js'
import type { LeaseHolder } from './holder.js'

/** Only this many members take over, so that a large cluster does not flood the lease's store. */
const DEPUTIES_MAX = 3

export class LeaseTakeover {
  private readonly applies: boolean
  private retryAtMs = 0

  constructor(
    private readonly context: ReadonlyContext,
    private readonly timing: StableAfterTimer,
    private readonly unstableSide: UnstableSide,
    private readonly lease: LeaseHolder,
  ) {
    this.applies = deadHolderWait(context.settings.downing) !== undefined
  }

  nextDeadline(): number | undefined {
    const atMs = this.takeoverAtMs()
    if (atMs === undefined || this.lease.isPending) return undefined
    return nextAfter(this.context.nowMs, Math.max(atMs, this.retryAtMs))
  }

  /** No request may be pending. */
  requestIfDue(): void {
    const { context, lease } = this
    const { nowMs } = context
    if (lease.token !== undefined) return
    if (nowMs < Math.max(this.takeoverAtMs() ?? Number.POSITIVE_INFINITY, this.retryAtMs)) return
    if (nowMs > (this.timing.downAllAtMs() ?? 0) || !this.isDeputy() || !this.unstableSide.hasQuorum()) return
    this.retryAtMs = nowMs + LEASE_RETRY_MS
    const { releaseAfterMs = 0 } = context.settings.downing as Partial<LeaseTerms>
    lease.request({ acquireDelayMs: 0, releaseAfterMs }, 'takeover')
    lease.tick()
  }

  /** Returns when a holder's decision would have reached this node, or undefined if none is needed. */
  private takeoverAtMs(): number | undefined {
    const dueAtMs = this.applies ? this.unstableSide.dueAtMs() : undefined
    return dueAtMs === undefined ? undefined : dueAtMs + DOWN_ALL_SKEW_MS
  }

  /** Whether this node is among the healthy members with the lowest uids. */
  private isDeputy(): boolean {
    const { context } = this
    return context
      .currentMembers()
      .filter(({ uid, status }) => status === 'up' && !context.verdicts.status.has(uid))
      .slice(0, DEPUTIES_MAX)
      .some(({ uid }) => uid === context.self)
  }
}

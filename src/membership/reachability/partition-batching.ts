/**
 * Batches verdicts so that users usually see a partition as one `unreachable` event, although its members are
 * marked unreachable one by one.
 *
 * If several members are suspected, new verdicts are held until all other members have answered the roll
 * call, or it times out. A verdict on a member that has just recovered is held too, because stale suspicions
 * can briefly return while a partition heals. A joining node holds nothing back: its join resolves at once beside
 * an unreachable member (J1), and its first calls must not go there.
 *
 * Leader selection, convergence and downing use the verdicts without this delay. The hold is therefore
 * limited to the start of the strategy's `stableAfterMs`.
 */

import type { Uid } from '../../base/address.js'
import type { PublishedStatus, ReadonlyContext } from '../context/context.js'
import { PACE } from '../model/pacing.js'
import type { RollCall } from './roll-call.js'
import {
  BATCH_HOLD_MS_MAX,
  BATCH_PROBE_WAIT_MS,
  BATCH_WINDOW_MS,
  RECENT_RECOVERY_MS,
  ROUND_TRIP_HOPS,
} from './timing.js'

export class PartitionBatching {
  private published: PublishedStatus = new Map()
  private heldSinceMs: number | undefined
  /** Whether this node had yet to become weakly up or up at the last evaluation. */
  private wasJoining = true
  /** The number of unpublished verdicts, and when it last grew. */
  private pendingCount = 0
  private pendingSinceMs = 0
  /** The number of suspects, and when it last grew. */
  private suspectCount = 0
  private suspectedMs = 0
  /** When the batch is expected to be complete. */
  private completeAtMs = 0
  /** When each recently recovered member was published as reachable. */
  private readonly recoveredMs = new Map<Uid, number>()

  /**
   * `stableSinceMs` returns when the strategy's `stableAfterMs` began, or undefined if no decision is
   * pending.
   */
  constructor(
    private readonly context: ReadonlyContext,
    private readonly rollCall: RollCall,
    private readonly stableSinceMs: () => number | undefined,
  ) {}

  /** Returns the reachability to publish now; the same map until it changes. */
  evaluate(): PublishedStatus {
    const { status } = this.context.verdicts
    const { selfEntry } = this.context
    const isJoining = this.wasJoining && selfEntry?.upNumber === 0
    this.wasJoining = selfEntry === undefined || selfEntry.status === 'joining'
    if (this.context.isLarge) this.suspects()
    if (status === this.published) return status
    const isPending = (uid: Uid): boolean =>
      status.get(uid) === 'unreachable' && this.published.get(uid) !== 'unreachable'
    const pending = [...status.keys()].filter(isPending)
    if (pending.length === 0) this.heldSinceMs = undefined
    else this.heldSinceMs ??= this.context.nowMs
    if (pending.length > this.pendingCount) this.pendingSinceMs = this.context.nowMs
    this.pendingCount = pending.length
    this.completeAtMs = this.areSuspected(pending)
      ? this.lastGrewMs() + this.windowMs()
      : this.pendingSinceMs + this.probeWaitMs()
    if (
      isJoining ||
      this.heldSinceMs === undefined ||
      this.isComplete(pending, this.heldSinceMs) ||
      this.hasTimedOut(this.heldSinceMs)
    ) {
      this.heldSinceMs = undefined
      this.pendingCount = 0
      if (pending.length > 0) this.suspectCount = 0
      this.publish(status)
      return status
    }
    const held = new Map(status)
    for (const uid of pending) {
      const before = this.published.get(uid)
      if (before === undefined) held.delete(uid)
      else held.set(uid, before)
    }
    const same =
      held.size === this.published.size &&
      [...held].every(([uid, value]) => this.published.get(uid) === value)
    if (!same) this.publish(held)
    return this.published
  }

  nextDeadline(): number | undefined {
    const { heldSinceMs } = this
    if (heldSinceMs === undefined) return undefined
    const ends = [this.completeAtMs, heldSinceMs + BATCH_PROBE_WAIT_MS].filter(
      (at) => at > this.context.nowMs,
    )
    return Math.min(...ends, this.timeoutAtMs(heldSinceMs))
  }

  /** Returns when the held verdicts must be published, even if rule evaluation is being deferred. */
  firmDeadline(): number | undefined {
    const { heldSinceMs } = this
    if (heldSinceMs === undefined) return undefined
    const stableSinceMs = this.stableSinceMs()
    return stableSinceMs === undefined ? undefined : Math.max(heldSinceMs, stableSinceMs) + BATCH_HOLD_MS_MAX
  }

  /** Returns the unpublished suspects. If their number grew, restarts the wait for further ones. */
  suspects(): ReadonlyMap<Uid, number> {
    const suspects = this.rollCall.suspects()
    if (suspects.size > this.suspectCount) this.suspectedMs = this.context.nowMs
    this.suspectCount = suspects.size
    return suspects
  }

  /** Returns the earliest time at which a large cluster publishes the batch. */
  earliestMs(): number {
    return this.suspectedMs + this.windowMs()
  }

  /**
   * Returns when the batch last grew. A large cluster counts from the last new suspect, because a first
   * suspicion arrives several hops before the verdict.
   */
  private lastGrewMs(): number {
    return this.context.isLarge ? this.suspectedMs : this.pendingSinceMs
  }

  private areSuspected(pending: readonly Uid[]): boolean {
    if (pending.length === 0) return true
    const suspects = this.rollCall.suspects()
    return pending.every((uid) => suspects.has(uid))
  }

  private publish(status: PublishedStatus): void {
    const { nowMs } = this.context
    for (const [uid, atMs] of this.recoveredMs)
      if (nowMs >= atMs + RECENT_RECOVERY_MS) this.recoveredMs.delete(uid)
    for (const [uid, was] of this.published)
      if (was === 'unreachable' && status.get(uid) !== 'unreachable') this.recoveredMs.set(uid, nowMs)
    this.published = status
  }

  /**
   * Whether the batch is complete: it has stopped growing, and either there is a single suspect that several
   * observers agree on, or no member is still in doubt.
   */
  private isComplete(pending: readonly Uid[], heldSinceMs: number): boolean {
    const { nowMs } = this.context
    if (nowMs < this.completeAtMs) return false
    if (
      pending.some(
        (uid) => nowMs < (this.recoveredMs.get(uid) ?? Number.NEGATIVE_INFINITY) + RECENT_RECOVERY_MS,
      )
    )
      return false
    const suspects = this.rollCall.suspects()
    const [observers = 0, ...others] = suspects.values()
    if (observers > 1 && others.length === 0) return true
    // The roll call may open shortly after the first verdict.
    const isAnyInDoubt = [...suspects.keys()].some((uid) => !this.context.verdicts.status.has(uid))
    return !this.rollCall.isOpen() && !(isAnyInDoubt && nowMs < heldSinceMs + BATCH_PROBE_WAIT_MS)
  }

  private probeWaitMs(): number {
    const { context } = this
    return (
      BATCH_PROBE_WAIT_MS +
      (context.isLarge ? context.capDetectionDelay(context.worstLagMs * ROUND_TRIP_HOPS) : 0)
    )
  }

  private windowMs(): number {
    return BATCH_WINDOW_MS + this.context.currentMembers().length * PACE.evaluateMs
  }

  /** Whether the batch has timed out. Continuous suspicions could otherwise keep a roll call open forever. */
  private hasTimedOut(heldSinceMs: number): boolean {
    return this.context.nowMs >= this.timeoutAtMs(heldSinceMs)
  }

  private timeoutAtMs(heldSinceMs: number): number {
    const dueMs = this.rollCall.answersDueMs(heldSinceMs) + this.probeWaitMs()
    return Math.min(dueMs, this.firmDeadline() ?? dueMs)
  }
}

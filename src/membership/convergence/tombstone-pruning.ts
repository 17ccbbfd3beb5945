/**
 * Prunes tombstones. The leader raises the floor (the tombstone watermark) over tombstones older than
 * `tombstoneKeepMs`, once every member, even an unreachable one, has acknowledged an epoch that covers them.
 * After that, neither those members nor any that they admit can bring a removed incarnation back.
 *
 * Long-running members also have uids below the floor. One may be removed while the new floor spreads, before
 * all members know of it. So a node prunes only old tombstones, and recent ones wait for the next raise.
 */

import { lastUidOf, NO_UID, startOf, type Uid } from '../../base/address.js'
import type { Context } from '../context/context.js'
import { BACKLOG_MS } from '../model/pacing.js'
import type { Epochs } from './epochs.js'
import { PRUNE_ATTEMPTS } from './timing.js'

export class TombstonePruning {
  /** When this node learned of each removal. */
  private readonly removalSeenMs = new Map<Uid, number>()
  private seenVersion = -1
  private nextAttemptMs: number | undefined
  private startedMs: number | undefined
  private appliedFloor = NO_UID

  constructor(
    private readonly context: Context,
    private readonly epochs: Epochs,
  ) {}

  evaluate(): void {
    const { context } = this
    if (this.startedMs === undefined) this.start()
    this.trackTombstones()
    this.applyFloor()
    if (this.removalSeenMs.size === 0) this.nextAttemptMs = undefined
    else this.nextAttemptMs ??= context.nowMs + this.intervalMs()
    if (this.nextAttemptMs === undefined || context.nowMs < this.nextAttemptMs) return
    this.nextAttemptMs = context.nowMs + this.intervalMs()
    if (!this.epochs.isLeader || !this.epochs.isKnownToAll()) return
    const floor = this.nextFloor()
    if (floor === undefined) return
    context.state.raiseFloor(floor)
    // The rewritten presence entry carries the new floor to the other members.
    context.state.putPresence(context.state.ownPresence)
    this.applyFloor()
  }

  /**
   * Delays pruning after a long pause. The last messages of a member that left may still be queued, and would
   * get it quarantined if its tombstone were gone.
   */
  discountPause(gapMs: number): void {
    const { nowMs, settings } = this.context
    if (this.nextAttemptMs !== undefined && gapMs >= settings.fenceAfterMs)
      this.nextAttemptMs = Math.max(this.nextAttemptMs, nowMs + BACKLOG_MS)
  }

  nextDeadline(): number | undefined {
    return this.nextAttemptMs
  }

  /**
   * Backdates the tombstones below the floor that came with the welcome, so that the next new raise prunes
   * them. Otherwise joiners could pass them on to each other forever.
   */
  private start(): void {
    const { state, nowMs, settings } = this.context
    this.startedMs = nowMs
    this.appliedFloor = state.floor
    for (const { uid } of state.tombstones())
      if (uid <= state.floor)
        this.removalSeenMs.set(uid, nowMs - settings.tombstoneKeepMs / 2 + this.intervalMs())
  }

  private intervalMs(): number {
    return this.context.settings.tombstoneKeepMs / PRUNE_ATTEMPTS
  }

  /**
   * Prunes old tombstones after the floor has risen. The leader that raised it kept them for the full period.
   */
  private applyFloor(): void {
    const { state, nowMs, settings } = this.context
    if (state.floor === this.appliedFloor) return
    // After a pause, a removal and the floor may arrive together. Keep the tombstone until the removal is
    // published.
    if (this.removalSeenMs.get(state.floor) === nowMs) return
    this.appliedFloor = state.floor
    // The tombstone at the floor itself can always go: the leader chose it because all members know of it.
    for (const [uid, sinceMs] of this.removalSeenMs)
      if (uid === state.floor || nowMs - sinceMs >= settings.tombstoneKeepMs / 2) state.forget(uid)
  }

  private trackTombstones(): void {
    const { state, nowMs } = this.context
    if (state.membersVersion === this.seenVersion) return
    this.seenVersion = state.membersVersion
    for (const uid of this.removalSeenMs.keys()) if (!state.members.has(uid)) this.removalSeenMs.delete(uid)
    for (const { uid } of state.tombstones())
      if (!this.removalSeenMs.has(uid)) this.removalSeenMs.set(uid, nowMs)
  }

  /**
   * Returns the new floor: the highest tombstone below all that must be kept. It never passes a start time
   * that a joiner could still have.
   */
  private nextFloor(): Uid | undefined {
    const { state, nowMs, self, settings } = this.context
    const elapsedMs = nowMs - (this.startedMs as number)
    const floorMax = lastUidOf(startOf(self) + elapsedMs - settings.tombstoneKeepMs)
    // Stay below members about to be removed. A node that never knew one, and received its tombstone together
    // with the floor, would discard the tombstone.
    const departing = this.context
      .currentMembers()
      .find(({ status }) => status === 'down' || status === 'exiting')
    let floor: Uid | undefined
    for (const uid of [...this.removalSeenMs.keys()].sort()) {
      const entry = state.members.get(uid)
      const ageMs = nowMs - (this.removalSeenMs.get(uid) as number)
      if (entry === undefined || ageMs < settings.tombstoneKeepMs || !this.epochs.covers(entry)) break
      if (departing !== undefined && departing.uid < uid) break
      if (uid <= floorMax) floor = uid
    }
    return floor
  }
}

/**
 * Merges suspicions and roll call answers on their way through the spanning tree (rule D4 in
 * `docs/internals/membership-protocol.md`). An optimisation: an update reaches the root in a few messages,
 * but each push from there costs one message per member.
 *
 * A node sends these updates to its parent at once, but withholds them from its children until the parent
 * pushes. The root pushes as soon as the suspicions decide a verdict. The window bounds both waits.
 */

import type { Uid } from '../../base/address.js'
import type { ReadonlyContext } from '../context/context.js'
import { LATE_MS, PACE } from '../model/pacing.js'
import { AGGREGATION_MS_MAX, TREE_HOPS } from './timing.js'
import { rootOf } from './tree-parent.js'

/** If more than this fraction of the members is suspected, the cause is probably a partition. */
const PARTITION_SHARE = 0.1

export class AggregationWindow {
  /** When the first of the withheld updates was due. */
  private sinceMs: number | undefined
  /** `otherChanges()` at the last push to the children. */
  private pushedChanges = -1
  /** On the root, the number of observers that suspected each member at that push. */
  private pushedCounts: ReadonlyMap<Uid, number> | undefined

  constructor(private readonly context: ReadonlyContext) {}

  /** When the withheld updates must be pushed. Undefined if there are none. */
  get endMs(): number | undefined {
    const { context, sinceMs } = this
    if (sinceMs === undefined) return undefined
    const baseMs = Math.min(context.currentMembers().length * PACE.suspicionUpdateMs, AGGREGATION_MS_MAX)
    return sinceMs + baseMs + context.capDetectionDelay(Math.min(context.worstLagMs, LATE_MS) * TREE_HOPS)
  }

  /** The parent has pushed, so the next push goes to the children too. */
  parentPushed(): void {
    this.pushedChanges = -1
  }

  /** Decides whether to withhold the pending updates from the children. If not, the caller must push them. */
  withholds(hasParent: boolean, hasChildren: boolean): boolean {
    const { context } = this
    const isRoot = context.isLarge && rootOf(context) === context.self
    if (
      hasChildren &&
      this.mayWait() &&
      (this.isPartitioned() || (isRoot ? !this.isDecisive() : hasParent && this.isRootTrusted()))
    ) {
      this.sinceMs ??= context.nowMs
      if (context.nowMs < (this.endMs as number)) return true
    }
    this.sinceMs = undefined
    this.pushedChanges = this.otherChanges()
    this.pushedCounts = isRoot ? new Map(context.state.suspicionCounts.bySuspect) : undefined
    return false
  }

  /** Under `any` aggregation, or with several zones, a few suspicions make a verdict. */
  private mayWait(): boolean {
    const { context } = this
    return (
      context.isLarge &&
      this.otherChanges() === this.pushedChanges &&
      context.settings.aggregation === 'quorum' &&
      context.memberCounts().zones < 2
    )
  }

  /** A suspected root may never push. */
  private isRootTrusted(): boolean {
    return !this.context.state.suspicionCounts.bySuspect.has(rootOf(this.context))
  }

  /** With this many suspects, verdicts wait for a roll call anyway, and updates arrive in a constant stream. */
  private isPartitioned(): boolean {
    return (
      this.context.state.suspicionCounts.bySuspect.size >
      this.context.currentMembers().length * PARTITION_SHARE
    )
  }

  /** A counter that rises with every change except suspicions and answers. A new roll call raises it. */
  private otherChanges(): number {
    const { version, rowsVersion, rollCallVersion, membersVersion, newest } = this.context.state
    return version - rowsVersion - rollCallVersion + membersVersion + newest.rollCall
  }

  /** Whether a majority against some member has formed or ended, and no other is still forming. */
  private isDecisive(): boolean {
    const { state, overlay } = this.context
    const { bySuspect } = state.suspicionCounts
    let hasCrossed = false
    for (const uid of new Set([...bySuspect.keys(), ...(this.pushedCounts?.keys() ?? [])])) {
      const before = this.pushedCounts?.get(uid) ?? 0
      const now = bySuspect.get(uid) ?? 0
      if (now === before) continue
      const half = overlay.observersOf(uid).length / 2
      if (now > before && now <= half) return false
      hasCrossed ||= before > half !== now > half
    }
    return hasCrossed
  }
}

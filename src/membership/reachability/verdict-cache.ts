/**
 * Keeps the context's `verdicts` up to date. It calls `computeVerdicts` only if an input has changed or a
 * grace period has ended.
 *
 * A verdict is this node's conclusion, from all observers' suspicions, that a member is unreachable or
 * stalled (`aggregate.ts`). This class also tracks which observers are too new to vouch for an unreachable
 * member.
 */
import type { Uid } from '../../base/address.js'
import { type Context, earliest, type ReadonlyContext } from '../context/context.js'
import type { Verdicts } from '../context/verdicts.js'
import type { RingTopology } from '../overlay/rings.js'
import { computeVerdicts } from './aggregate.js'
import type { RollCall } from './roll-call.js'
import type { StaleObservers } from './stale-observers.js'
import type { IsNewObserver } from './suspicion-index.js'
import { SuspicionTable } from './suspicion-table.js'
import { ANSWERS_WITHIN_MS, OBSERVER_WARM_UP_MS } from './timing.js'

export class VerdictCache {
  private version = -1
  private timedOut: ReadonlySet<Uid> | undefined
  private stale: ReadonlySet<Uid> | undefined
  /** When the verdicts must be recomputed even if no input changes. */
  private recomputeAtMs: number | undefined
  private topology: RingTopology | undefined
  /** The topology before the last membership changes, and when the new observers' warm-up ends. */
  private former: { readonly topology: RingTopology; untilMs: number } | undefined
  private readonly table = new SuspicionTable()
  private readonly lateObservers: LateObservers

  constructor(
    private readonly context: Context,
    private readonly rollCall: RollCall,
    private readonly staleObservers: StaleObservers,
  ) {
    this.lateObservers = new LateObservers(context)
  }

  evaluate(): void {
    const { context } = this
    // Freeze the verdicts once this node is down. Its suspicions no longer count, so its suspects would
    // appear to recover just before it terminates.
    if (context.selfEntry?.status === 'down') {
      // A downed voter keeps running for a while. A deadline in the past would make it spin.
      if (context.nowMs >= (this.recomputeAtMs ?? 0)) this.recomputeAtMs = undefined
      return
    }
    const { membersVersion, rowsVersion, rollCallVersion } = context.state
    const version = membersVersion + rowsVersion + rollCallVersion
    const timedOut = this.rollCall.timedOut()
    const stale = this.staleObservers.all()
    if (this.lateObservers.evaluate()) this.recomputeAtMs = context.nowMs
    const isNewObserver = this.newObserverTest()
    const isSame = version === this.version && timedOut === this.timedOut && stale === this.stale
    if (isSame && (this.recomputeAtMs === undefined || context.nowMs < this.recomputeAtMs)) return
    this.version = version
    this.timedOut = timedOut
    this.stale = stale
    const { status: before } = context.verdicts
    const { confirmed, status, faulty, isProvisional } = computeVerdicts(
      {
        state: context.state,
        overlay: context.overlay,
        policy: context.settings.aggregation,
        members: context.currentMembers(),
        timedOut,
        stale,
        // A member that already has a verdict gets no grace period from a new roll call.
        isAnswering: (uid) => !before.has(uid) && this.rollCall.isAnswering(uid),
        // Neither a new roll call nor slow answers may clear a member that is published as unreachable.
        wasLate:
          context.isLarge && (this.rollCall.isOwed || this.staleObservers.hasLateAnswers)
            ? (uid, subject) =>
                context.publishedStatus.get(subject) !== 'unreachable' &&
                (this.rollCall.owes(uid) || this.staleObservers.mayHaveBeenAway(uid))
            : undefined,
        isNewObserver,
        zones: context.zoneObservers(),
      },
      this.table,
    )
    this.recomputeAtMs = earliest(
      isProvisional ? context.nowMs + ANSWERS_WITHIN_MS : undefined,
      this.former?.untilMs,
      this.lateObservers.nextDeadline(),
    )
    // Keep the same map if nothing changed: most rules detect changes by its identity.
    context.verdicts = {
      confirmed,
      status: isSameStatus(before, status) ? before : status,
      faulty,
      isProvisional,
    }
    this.staleObservers.verdictsChanged()
  }

  /**
   * Returns a test for observers that only just took over an unreachable subject, or undefined if there are
   * none. They must not vouch for it yet: it would briefly become reachable, which restarts `stableAfterMs`.
   */
  private newObserverTest(): IsNewObserver | undefined {
    const { overlay, verdicts, nowMs } = this.context
    const before = verdicts.status
    if (before.size === 0) {
      this.former = undefined
      this.topology = undefined
      return undefined
    }
    const { topology } = overlay
    if (this.topology !== undefined && this.topology !== topology)
      this.former = { topology: this.former?.topology ?? this.topology, untilMs: nowMs + OBSERVER_WARM_UP_MS }
    this.topology = topology
    if (this.former !== undefined && nowMs >= this.former.untilMs) this.former = undefined
    const former = this.former?.topology
    if (former === undefined && !this.lateObservers.isAny) return undefined
    return (observer, subject) => {
      const uid = topology.uids[subject] as Uid
      if (before.get(uid) !== 'unreachable') return false
      if (this.lateObservers.has(topology.uids[observer] as Uid)) return true
      if (former === undefined) return false
      const slot = former.slotOf(uid)
      const by = former.slotOf(topology.uids[observer] as Uid)
      return slot === undefined || by === undefined || !former.observersOf(slot).includes(by)
    }
  }

  /** Extends the new observers' warm-up by a local pause. */
  discountPause(gapMs: number): void {
    if (this.former !== undefined) this.former.untilMs += gapMs
    this.lateObservers.discountPause(gapMs)
  }

  nextDeadline(): number | undefined {
    return this.recomputeAtMs
  }
}

function isSameStatus(a: Verdicts['status'], b: Verdicts['status']): boolean {
  if (a.size !== b.size) return false
  for (const [uid, status] of a) if (b.get(uid) !== status) return false
  return true
}

/**
 * Tracks members that started monitoring late because a partition lost their welcome message. They were
 * promoted before they knew that they had joined. Until their failure detectors have had time to fire, their
 * lack of a suspicion must not clear a member that is already unreachable. Applies only while the cluster has
 * never been large.
 *
 * A member's first *presence* (its own entry in the replicated state) shows that it has started.
 * `VerdictCache` applies the rule.
 */
class LateObservers {
  /** Members that are up but have not written a presence. */
  private withoutPresence: readonly Uid[] = []
  /** Members that have written their first presence since, and when the warm-up of each ends. */
  private readonly untilMs = new Map<Uid, number>()
  /**
   * Disables the rule: in a large cluster, an active member may go a long time without writing a presence.
   */
  private wasLarge = false

  constructor(private readonly context: ReadonlyContext) {}

  /** Returns true if a member has just written its first presence. */
  evaluate(): boolean {
    const { verdicts, isLarge, state, nowMs, self } = this.context
    this.wasLarge ||= isLarge
    if (verdicts.status.size === 0 || this.wasLarge) {
      if (this.isAny) this.untilMs.clear()
      if (this.withoutPresence.length > 0) this.withoutPresence = []
      return false
    }
    for (const [uid, untilMs] of this.untilMs) if (nowMs >= untilMs) this.untilMs.delete(uid)
    const started = this.withoutPresence.filter((uid) => state.presences.has(uid))
    for (const uid of started) this.untilMs.set(uid, nowMs + OBSERVER_WARM_UP_MS)
    this.withoutPresence = this.context
      .currentMembers()
      .filter(({ uid, status }) => status === 'up' && uid !== self && !state.presences.has(uid))
      .map(({ uid }) => uid)
    return started.length > 0
  }

  get isAny(): boolean {
    return this.untilMs.size > 0
  }

  has(uid: Uid): boolean {
    return this.untilMs.has(uid)
  }

  discountPause(gapMs: number): void {
    for (const [uid, untilMs] of this.untilMs) this.untilMs.set(uid, untilMs + gapMs)
  }

  nextDeadline(): number | undefined {
    return earliest(...this.untilMs.values())
  }
}

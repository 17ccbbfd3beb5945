/**
 * Keeps the context's `verdicts` up to date. It calls `computeVerdicts` only if an input has changed or a
 * grace period has ended.
 */

import { type Env, earliest } from '../context/context.js'
import type { Uid } from '../model/address.js'
import type { Topology } from '../overlay/rings.js'
import { computeVerdicts, type Verdicts } from './aggregate.js'
import { FINDS_OUT_MS, LateObservers } from './late-observers.js'
import { ANSWERS_WITHIN_MS, type RollCall } from './roll-call.js'
import type { Returns } from './stale-observers.js'
import type { IsFresh } from './suspicion-index.js'

export class Judgement {
  private version = -1
  private unheard: ReadonlySet<Uid> | undefined
  private unsettled: ReadonlySet<Uid> | undefined
  /** When the verdicts must be recomputed even if no input changes. */
  private againMs: number | undefined
  private topology: Topology | undefined
  /** The topology before the last membership changes, and when the new observers' warm-up ends. */
  private former: { readonly topology: Topology; untilMs: number } | undefined
  private readonly late: LateObservers

  constructor(
    private readonly env: Env,
    private readonly rollCall: RollCall,
    private readonly returns: Returns,
  ) {
    this.late = new LateObservers(env)
  }

  settle(): void {
    const { env } = this
    // Freeze the verdicts once this node is down. Its suspicions no longer count, so its suspects would
    // appear to recover just before it terminates.
    if (env.selfEntry?.status === 'down') return
    const { membersVersion, rowsVersion, rollCallVersion } = env.state
    const version = membersVersion + rowsVersion + rollCallVersion
    const unheard = this.rollCall.unheard()
    const unsettled = this.returns.unsettled()
    if (this.late.settle()) this.againMs = env.nowMs
    const isFresh = this.freshness()
    const isSame = version === this.version && unheard === this.unheard && unsettled === this.unsettled
    if (isSame && (this.againMs === undefined || env.nowMs < this.againMs)) return
    this.version = version
    this.unheard = unheard
    this.unsettled = unsettled
    const { status: before } = env.verdicts
    const { confirmed, status, culprits, isOpen } = computeVerdicts({
      state: env.state,
      overlay: env.overlay,
      policy: env.settings.aggregation,
      living: env.living(),
      unheard,
      unsettled,
      // A member that already has a verdict gets no grace period from a new roll call.
      isAnswering: (uid) => !before.has(uid) && this.rollCall.isAnswering(uid),
      // Neither a new roll call nor slow answers may clear a member that is published as unreachable.
      wasLate:
        env.isLarge && (this.rollCall.isOwed || this.returns.wasAnybodyLate)
          ? (uid, subject) =>
              env.told.get(subject) !== 'unreachable' &&
              (this.rollCall.owes(uid) || this.returns.mayHaveBeenAway(uid))
          : undefined,
      isFresh,
      zones: env.zoneObservers(),
    })
    this.againMs = earliest(
      isOpen ? env.nowMs + ANSWERS_WITHIN_MS : undefined,
      this.former?.untilMs,
      this.late.nextDeadline(),
    )
    // Keep the same map if nothing changed: most rules detect changes by its identity.
    env.verdicts = { confirmed, status: isSameStatus(before, status) ? before : status, culprits, isOpen }
    this.returns.judged()
  }

  /**
   * Returns a test for observers that only just took over an unreachable subject, or undefined if there are
   * none. They must not vouch for it yet: it would briefly become reachable, which restarts `stableAfterMs`.
   */
  private freshness(): IsFresh | undefined {
    const { overlay, verdicts, nowMs } = this.env
    const before = verdicts.status
    if (before.size === 0) {
      this.former = undefined
      this.topology = undefined
      return undefined
    }
    const { topology } = overlay
    if (this.topology !== undefined && this.topology !== topology)
      this.former = { topology: this.former?.topology ?? this.topology, untilMs: nowMs + FINDS_OUT_MS }
    this.topology = topology
    if (this.former !== undefined && nowMs >= this.former.untilMs) this.former = undefined
    const former = this.former?.topology
    if (former === undefined && !this.late.isAny) return undefined
    return (observer, subject) => {
      const uid = topology.uids[subject] as Uid
      if (before.get(uid) !== 'unreachable') return false
      if (this.late.has(topology.uids[observer] as Uid)) return true
      if (former === undefined) return false
      const place = former.placeOf(uid)
      const by = former.placeOf(topology.uids[observer] as Uid)
      return place === undefined || by === undefined || !former.observersOf(place).includes(by)
    }
  }

  /** Extends the new observers' warm-up by a local pause. */
  excuse(gapMs: number): void {
    if (this.former !== undefined) this.former.untilMs += gapMs
    this.late.excuse(gapMs)
  }

  nextDeadline(): number | undefined {
    return this.againMs
  }
}

function isSameStatus(a: Verdicts['status'], b: Verdicts['status']): boolean {
  if (a.size !== b.size) return false
  for (const [uid, status] of a) if (b.get(uid) !== status) return false
  return true
}

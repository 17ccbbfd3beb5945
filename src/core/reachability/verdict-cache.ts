/** Keeps the verdicts on reachability up to date: they are made anew when something has changed that they depend on. */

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
  /** When those that may still have answered are looked at again. */
  private againMs: number | undefined
  private topology: Topology | undefined
  /** Who watched whom before members came or went, and until when that matters. */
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
    // Its own accusations count no more: all that it misses would seem to be back in its last moment.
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
      // Whoever was silent before the call is not alive by it.
      isAnswering: (uid) => !before.has(uid) && this.rollCall.isAnswering(uid),
      // Nobody of whom users were told is cleared by a new call, or by slow answers to it.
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
    // Most rules look at the status alone, and know by the map that nothing has changed.
    env.verdicts = { confirmed, status: isSameStatus(before, status) ? before : status, culprits, isOpen }
    this.returns.judged()
  }

  /**
   * Where somebody is removed, others take over whom it watched. Of one that could not be reached their silence says nothing yet: it would be
   * reachable for a moment, and all that waits for quiet would begin anew.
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

  /** Time that was not ours is not time in which anybody was found out. */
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

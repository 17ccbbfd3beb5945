/**
 * The time limit of a restart (Q9 in `docs/internals/membership-protocol.md`).
 *
 * A strategy marks a member only after `stableAfterMs` of suspicion. A silent member began that wait no sooner than
 * this node last heard it, or else with a suspicion that this node has seen too. If its process has ended before
 * the first such wait is over, it knew of no mark against this side.
 */

import type { Uid } from '../../base/address.js'
import type { ReadonlyContext } from '../context/context.js'
import { CLOCK_RATE_SHARE, CONTACT_MARGIN_MS, HEARD_AGAIN_AFTER_MS } from './timing.js'

const NEVER = Number.NEGATIVE_INFINITY
const OPEN = Number.POSITIVE_INFINITY

interface Period {
  sinceMs: number
  endMs: number
}

export class LastContacts {
  /** The latest silence of each watched member. It begins at `NEVER` if this node cannot tell. */
  private readonly silences = new Map<Uid, Period>()
  /** The latest time in which any observer suspected each member. */
  private readonly suspicions = new Map<Uid, Period>()
  /** When this node was last paused. Its detector leaves that time out of a silence. */
  private pausedMs = NEVER
  private seenVersion = -1
  /** Whether this node has followed the suspicions of other members. It does so only in a small cluster. */
  private followsAll = false

  /** `hasHeard` is false for a member that has not been in contact since this node began to watch it. */
  constructor(
    private readonly context: ReadonlyContext,
    private readonly hasHeard: (uid: Uid) => boolean,
  ) {}

  /** `silentMs` is the time since the member's last heartbeat. */
  suspicion(uid: Uid, suspected: boolean, silentMs = OPEN): void {
    const { nowMs, worstLagMs, state, self } = this.context
    if (!suspected) return this.end(this.silences.get(uid))
    const heardMs = nowMs - silentMs - worstLagMs
    // The other side may take steps without this node until it is committed.
    const isSure = this.hasHeard(uid) && this.pausedMs < heardMs && state.committed.has(self)
    // The heartbeats that end a silence may be old.
    this.begin(this.silences, uid, isSure ? heardMs : NEVER, HEARD_AGAIN_AFTER_MS)
  }

  /** Call this when suspicions have changed. */
  observe(): void {
    const { state, self, nowMs, worstLagMs, settings, isLarge } = this.context
    if (state.rowsVersion === this.seenVersion && this.followsAll !== isLarge) return
    this.seenVersion = state.rowsVersion
    const { bySuspect } = state.suspicionCounts
    for (const periods of [this.silences, this.suspicions])
      for (const [uid, { endMs }] of periods)
        if (state.currentMember(uid) === undefined || endMs + this.memoryMs < nowMs) periods.delete(uid)
    for (const [uid, period] of this.suspicions) if (!bySuspect.has(uid)) this.end(period)
    // Speed: a partition of a large cluster has hundreds of suspects.
    for (const uid of isLarge ? [self].filter((one) => bySuspect.has(one)) : bySuspect.keys()) {
      const sinceMs = this.followsAll || uid === self ? nowMs - worstLagMs : NEVER
      // A silent member may have missed the end of the last suspicion.
      this.begin(this.suspicions, uid, sinceMs, settings.downing.stableAfterMs)
    }
    this.followsAll = !isLarge
  }

  discountPause(): void {
    this.pausedMs = this.context.nowMs
  }

  /** After a long pause, during which the clock may have stopped. */
  discardEvidence(): void {
    for (const silence of this.silences.values()) silence.sinceMs = NEVER
  }

  /** Whether it is too early for the silent member to know that a strategy has marked a member of this side. */
  isBeforeDecision(uid: Uid): boolean {
    this.observe()
    const heardMs = this.silences.get(uid)?.sinceMs ?? NEVER
    if (this.context.voters.rules !== 'quorum' || !this.followsAll || this.mayBeOver(heardMs)) return false
    return ![...this.suspicions.keys()].some((one) => this.mayTakePart(one) && this.mayBeMarked(one, heardMs))
  }

  /** Whether the member may have marked this node although it was heard, as behind a one-way partition. */
  mayHaveMarkedSelf(uid: Uid): boolean {
    const { nowMs, self } = this.context
    this.observe()
    return this.mayBeMarked(self, this.silences.get(uid)?.sinceMs ?? nowMs)
  }

  /** A member that was last heard at `heardMs` may have missed a later end of the suspicion. */
  private mayBeMarked(suspect: Uid, heardMs: number): boolean {
    const period = this.suspicions.get(suspect)
    return (
      period !== undefined && period.endMs >= heardMs - CONTACT_MARGIN_MS && this.mayBeOver(period.sinceMs)
    )
  }

  /** Whether another member's `stableAfterMs` may be over, if it began at that time. */
  private mayBeOver(sinceMs: number): boolean {
    const { nowMs, settings } = this.context
    return nowMs >= sinceMs - CONTACT_MARGIN_MS + CLOCK_RATE_SHARE * settings.downing.stableAfterMs
  }

  private mayTakePart(uid: Uid): boolean {
    const member = this.context.state.currentMember(uid)
    return member !== undefined && member.status !== 'down' && !this.context.voters.isOver(member)
  }

  private get memoryMs(): number {
    return Math.max(HEARD_AGAIN_AFTER_MS, this.context.settings.downing.stableAfterMs)
  }

  /** Continues the last period instead, if that has ended less than `gapMs` ago. */
  private begin(periods: Map<Uid, Period>, uid: Uid, sinceMs: number, gapMs: number): void {
    const last = periods.get(uid)
    if (last !== undefined && this.context.nowMs < last.endMs + gapMs) last.endMs = OPEN
    else periods.set(uid, { sinceMs, endMs: OPEN })
  }

  private end(period: Period | undefined): void {
    if (period?.endMs === OPEN) period.endMs = this.context.nowMs
  }
}

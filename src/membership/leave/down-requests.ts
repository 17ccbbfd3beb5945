/**
 * Ends a member after the `failAfterMs` of a death watch (`death-watch.ts`), if this side has a quorum.
 *
 * The watcher's own verdicts cannot show that: it may be the node that is cut off, and it detects a partition
 * and its end member by member. So it opens a roll call, and acts only if a quorum answers and the member does
 * not. It withdraws the request if the member answers or is reachable again.
 *
 * The watcher then quarantines the member, and downs it. Under a strategy without a quorum rule, nothing would
 * stop a member behind a partition. So it is only quarantined, and its work stays until it is downed.
 */

import type { Uid } from '../../base/address.js'
import { type Context, earliest, nextAfter } from '../context/context.js'
import { isReached } from '../downing/quorum-observation.js'
import { isQuorumSide } from '../downing/side-quorum.js'
import type { StableAfterTimer } from '../downing/stable-after.js'
import type { MemberEntry, Row } from '../model/model.js'
import type { Quarantine } from '../reachability/quarantine.js'
import type { RollCall } from '../reachability/roll-call.js'
import { openRollCall } from '../reachability/roll-call-entries.js'
import { isDownable } from '../state/member-status.js'

interface Request {
  readonly failAfterMs: number
  /** The roll call that a quorum must answer. */
  rollCall: number | undefined
  /** This side has been without a quorum since the watch fired. */
  lackedQuorum: boolean
  /** When to open a deferred roll call. */
  openAtMs: number | undefined
  /** A quorum has answered, and the member may still answer until this time. */
  dueAtMs: number | undefined
}

export class DownRequests {
  private readonly requests = new Map<Uid, Request>()
  private readonly extraMargins = new Map<Uid, number>()
  private seenVersion = -1

  constructor(
    private readonly context: Context,
    private readonly quarantine: Quarantine,
    private readonly rollCall: Pick<RollCall, 'deferredUntilMs'>,
    private readonly timing: Pick<StableAfterTimer, 'absentSinceMs'>,
  ) {}

  add(uid: Uid, failAfterMs: number): void {
    if (this.requests.has(uid) || this.quarantine.has(uid)) return
    const unset = { rollCall: undefined, openAtMs: undefined, dueAtMs: undefined }
    this.requests.set(uid, { failAfterMs, lackedQuorum: false, ...unset })
  }

  evaluate(): void {
    const { context } = this
    for (const [uid, request] of this.requests) {
      const member = context.state.currentMember(uid)
      if (member === undefined || !isDownable(member) || context.selfEntry?.status === 'down')
        this.requests.delete(uid)
      else if (this.quarantine.has(uid)) this.down(uid)
      else if (this.hasRecovered(uid, request)) this.requests.delete(uid)
      else if (this.confirmByRollCall(request)) this.quarantine.add(member, 'deathWatch')
    }
    this.noteEarlyDowns()
  }

  /**
   * The time to add to the removal margin of a member that a watch has downed. A member behind a partition
   * stops only after `stableAfterMs`, however early it is removed.
   */
  extraMarginMs(uid: Uid): number {
    return this.extraMargins.get(uid) ?? 0
  }

  /** Answers from before a local pause say nothing about the present. */
  discountPause(gapMs: number): void {
    for (const request of this.requests.values()) {
      if (gapMs >= this.context.settings.fenceAfterMs) request.rollCall = request.dueAtMs = undefined
      else if (request.dueAtMs !== undefined) request.dueAtMs += gapMs
    }
  }

  nextDeadline(): number | undefined {
    let deadline: number | undefined
    for (const { openAtMs, dueAtMs } of this.requests.values())
      deadline = earliest(deadline, nextAfter(this.context.nowMs, openAtMs, dueAtMs))
    return deadline
  }

  private hasRecovered(uid: Uid, { rollCall }: Request): boolean {
    const { context } = this
    return (
      !context.isUnreachable(uid) || (rollCall !== undefined && context.state.answeredBy(uid) >= rollCall)
    )
  }

  /** Opens the request's roll call. True once a quorum has answered it and the member's own time is up. */
  private confirmByRollCall(request: Request): boolean {
    const { context } = this
    const { state, nowMs, settings } = context
    request.rollCall ??= state.newest.rollCall + 1
    const { rollCall } = request
    request.openAtMs = state.newest.rollCall < rollCall ? this.rollCall.deferredUntilMs() : undefined
    if (state.newest.rollCall < rollCall && request.openAtMs === undefined) openRollCall(context, rollCall)
    const isHere = (uid: Uid) => isReached(context, state.currentMember(uid) as MemberEntry)
    request.lackedQuorum ||= !isQuorumSide(context, isHere)
    if (!isQuorumSide(context, (uid) => isHere(uid) && state.answeredBy(uid) >= rollCall)) {
      request.dueAtMs = undefined
      return false
    }
    // Links return one by one after a partition, so the member gets its full time again.
    const waitMs = Math.max(settings.rollCallTimeoutMs, request.lackedQuorum ? request.failAfterMs : 0)
    request.dueAtMs ??= nowMs + waitMs
    return nowMs >= request.dueAtMs
  }

  /**
   * Waits until this node's row has the quarantine. Every member then knows the cause when it sees the
   * `down`.
   */
  private down(uid: Uid): void {
    const { state, self, settings } = this.context
    const row = state.rows.get(self)?.rows.find(({ subject }) => subject === uid)
    if (row === undefined || row.quarantine === 'none') return
    this.requests.delete(uid)
    // This is a command: under a lease strategy, only the holder may down with the reason `strategy`.
    if (settings.downing.isEnough !== undefined)
      state.changeMember(uid, { status: 'down', downReason: 'operator' })
  }

  /** For each member that a watch has downed, records the part of `stableAfterMs` that had not yet passed. */
  private noteEarlyDowns(): void {
    const { context, extraMargins } = this
    const { state, nowMs, settings } = context
    if (state.membersVersion === this.seenVersion) return
    this.seenVersion = state.membersVersion
    for (const uid of extraMargins.keys()) if (state.isForgotten(uid)) extraMargins.delete(uid)
    if (context.count('down') === 0) return
    for (const { rows } of state.rows.values()) {
      for (const { subject } of rows.filter(isByWatch)) {
        if (extraMargins.has(subject) || state.currentMember(subject)?.status !== 'down') continue
        const absentMs = nowMs - (this.timing.absentSinceMs(subject) ?? nowMs)
        extraMargins.set(subject, Math.max(0, Math.ceil(settings.downing.stableAfterMs - absentMs)))
      }
    }
  }
}

function isByWatch({ quarantine }: Row): boolean {
  return quarantine === 'deathWatch'
}

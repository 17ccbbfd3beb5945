/**
 * Reliable delivery of system notices. They are numbered per pair of incarnations, resent until acknowledged,
 * and delivered once and in order.
 *
 * Notices are kept for as long as the peer is a member and not quarantined, however long it is unreachable.
 * Memory stays bounded because a new notice supersedes unsent ones of its kind. A sent notice may have been
 * delivered, so it keeps its number.
 *
 * The notices are those of death watches, and an operator's `down` and `leave` (`NOTICES` in
 * `model/model.ts`).
 */

import type { Uid, UniqueAddress } from '../../base/address.js'
import { type EffectContext, earliest } from '../context/context.js'
import { CORE_LIMITS } from '../model/limits.js'
import type { Notice, QuarantinedNode } from '../model/model.js'
import type { Quarantine } from '../reachability/quarantine.js'

interface Outbox {
  readonly peer: UniqueAddress
  /** The unacknowledged notices, oldest first. They are numbered from `first`. */
  notices: Notice[]
  first: number
  /** How many of `notices` have been sent. */
  sent: number
  resendAtMs: number
  /** This component has requested a link to the peer. */
  dialled: boolean
}

export interface SystemMessageHooks {
  isLinked(uid: Uid): boolean
  /** Called once for each notice, in order. */
  deliver(from: Uid, notice: Notice): void
}

export class SystemMessages {
  private readonly outboxes = new Map<Uid, Outbox>()
  /** The number of the last notice delivered from each peer. */
  private readonly delivered = new Map<Uid, number>()
  private seenVersion = -1
  private seenQuarantined: readonly QuarantinedNode[] = []

  constructor(
    private readonly context: EffectContext,
    private readonly quarantine: Quarantine,
    private readonly hooks: SystemMessageHooks,
  ) {}

  /** Queues a notice and sends it if possible. Does nothing if the peer is quarantined. */
  send(peer: UniqueAddress, notice: Notice): void {
    if (this.quarantine.has(peer.uid)) return
    const { nowMs, settings } = this.context
    let box = this.outboxes.get(peer.uid)
    if (box === undefined) {
      box = { peer, notices: [], first: 1, sent: 0, resendAtMs: nowMs, dialled: false }
      this.outboxes.set(peer.uid, box)
    }
    if (box.notices.length === 0) box.resendAtMs = nowMs + settings.systemResendMs
    const waiting = box.notices.splice(box.sent)
    box.notices.push(...waiting.filter((other) => !isSupersededBy(other, notice)), notice)
    if (this.ensureLink(box)) this.sendWaiting(box)
  }

  linkUp(uid: Uid): void {
    const box = this.outboxes.get(uid)
    if (box !== undefined) this.sendAgain(box)
  }

  receive(from: Uid, number: number, notice: Notice): void {
    const last = this.delivered.get(from) ?? 0
    const isNext = number === last + 1
    if (isNext) this.delivered.set(from, number)
    // Acks are cumulative. After a gap or a duplicate, repeat the last one; the sender resends the rest.
    const arrived = isNext ? number : last
    if (arrived > 0) this.context.send(from, { type: 'systemAck', number: arrived })
    if (isNext) this.hooks.deliver(from, notice)
  }

  acknowledge(from: Uid, number: number): void {
    const box = this.outboxes.get(from)
    if (box === undefined || number < box.first || number >= box.first + box.sent) return
    const acked = number - box.first + 1
    box.notices = box.notices.slice(acked)
    box.first = number + 1
    box.sent -= acked
    if (box.notices.length === 0) this.release(box)
    else if (this.ensureLink(box)) this.sendWaiting(box)
  }

  /** Resends overdue notices, and drops the state of removed and quarantined peers. */
  evaluate(): void {
    this.forgetGone()
    for (const box of this.outboxes.values())
      if (this.needsResend(box) && this.context.nowMs >= box.resendAtMs) this.sendAgain(box)
  }

  nextDeadline(): number | undefined {
    let deadline: number | undefined
    for (const box of this.outboxes.values())
      if (this.needsResend(box)) deadline = earliest(deadline, box.resendAtMs)
    return deadline
  }

  /** Whether to resend. Not to an unreachable peer: its link may stay open and would buffer every copy. */
  private needsResend({ notices, peer }: Outbox): boolean {
    return notices.length > 0 && !this.context.isUnreachable(peer.uid)
  }

  private forgetGone(): void {
    const { membersVersion } = this.context.state
    const quarantined = this.quarantine.all()
    if (membersVersion === this.seenVersion && quarantined === this.seenQuarantined) return
    this.seenVersion = membersVersion
    this.seenQuarantined = quarantined
    for (const box of this.outboxes.values()) {
      if (!this.isGone(box.peer.uid)) continue
      this.outboxes.delete(box.peer.uid)
      this.release(box)
    }
    for (const uid of this.delivered.keys()) if (this.isGone(uid)) this.delivered.delete(uid)
  }

  private isGone(uid: Uid): boolean {
    return this.context.state.currentMember(uid) === undefined || this.quarantine.has(uid)
  }

  /** Returns true if the peer is linked. Otherwise requests a link. */
  private ensureLink(box: Outbox): boolean {
    const { uid, address } = box.peer
    if (this.hooks.isLinked(uid)) return true
    if (!box.dialled) this.context.dialTargets.connect('messages', address, uid)
    box.dialled = true
    return false
  }

  private release(box: Outbox): void {
    if (box.dialled) this.context.dialTargets.disconnect('messages', box.peer.address)
    box.dialled = false
  }

  private sendAgain(box: Outbox): void {
    box.resendAtMs = this.context.nowMs + this.context.settings.systemResendMs
    if (!this.ensureLink(box)) return
    box.sent = 0
    this.sendWaiting(box)
  }

  /** Sends unsent notices, up to `systemMessagesMax` in flight. */
  private sendWaiting(box: Outbox): void {
    const { uid } = box.peer
    for (; box.sent < Math.min(box.notices.length, CORE_LIMITS.systemMessagesMax); box.sent++)
      this.context.send(uid, {
        type: 'system',
        number: box.first + box.sent,
        notice: box.notices[box.sent] as Notice,
      })
  }
}

const WATCH_NOTICES: ReadonlySet<Notice> = new Set(['watch', 'unwatch'])

/** Whether `later` makes an unsent `notice` unnecessary. */
function isSupersededBy(notice: Notice, later: Notice): boolean {
  return notice === later || (WATCH_NOTICES.has(notice) && WATCH_NOTICES.has(later))
}

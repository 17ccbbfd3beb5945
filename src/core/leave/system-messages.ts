/**
 * Notices that must arrive: numbered per pair of incarnations, acknowledged, sent again until they are, delivered once and in
 * order. However long a peer cannot be reached, it is owed them while it is a member, and gets them when it can: a cut is no fault of its own,
 * and nothing that was owed is worth its membership.
 *
 * That costs no memory, for only the last word of each kind matters: what has never left gives way to what comes after it. What has left may
 * have been taken, and keeps its number.
 */

import { type Env, earliest } from '../context/context.js'
import type { Uid, UniqueAddress } from '../model/address.js'
import { CORE_LIMITS } from '../model/limits.js'
import type { Notice, QuarantinedNode } from '../model/model.js'
import type { Quarantine } from './quarantine.js'

interface Outbox {
  readonly peer: UniqueAddress
  /** Unacknowledged, oldest first; the first one has the number `first`. */
  notices: Notice[]
  first: number
  /** How many of them have left. */
  sent: number
  resendAtMs: number
  /** A link to the peer is wished for, since there was none. */
  dialled: boolean
}

export interface SystemMessageHooks {
  isLinked(uid: Uid): boolean
  /** A notice, once. */
  deliver(from: Uid, notice: Notice): void
}

export class SystemMessages {
  private readonly env: Env
  private readonly quarantine: Quarantine
  private readonly hooks: SystemMessageHooks
  private readonly outboxes = new Map<Uid, Outbox>()
  /** Number of the last notice taken from each peer. */
  private readonly taken = new Map<Uid, number>()
  private seenVersion = -1
  private seenQuarantined: readonly QuarantinedNode[] = []

  constructor(env: Env, quarantine: Quarantine, hooks: SystemMessageHooks) {
    this.env = env
    this.quarantine = quarantine
    this.hooks = hooks
  }

  /** Without effect for a peer that is quarantined: it is told of that, and of nothing else. */
  send(peer: UniqueAddress, notice: Notice): void {
    if (this.quarantine.has(peer.uid)) return
    const { nowMs, settings } = this.env
    let box = this.outboxes.get(peer.uid)
    if (box === undefined) {
      box = { peer, notices: [], first: 1, sent: 0, resendAtMs: nowMs, dialled: false }
      this.outboxes.set(peer.uid, box)
    }
    if (box.notices.length === 0) box.resendAtMs = nowMs + settings.systemResendMs
    const waiting = box.notices.splice(box.sent)
    box.notices.push(...waiting.filter((other) => !isSettledBy(other, notice)), notice)
    if (this.reaches(box)) this.sendWaiting(box)
  }

  linkUp(uid: Uid): void {
    const box = this.outboxes.get(uid)
    if (box !== undefined) this.sendAgain(box)
  }

  receive(from: Uid, number: number, notice: Notice): void {
    const last = this.taken.get(from) ?? 0
    const isNext = number === last + 1
    if (isNext) this.taken.set(from, number)
    // A gap is answered like a repetition, by what has arrived: the rest comes again.
    const arrived = isNext ? number : last
    if (arrived > 0) this.env.send(from, { type: 'systemAck', number: arrived })
    if (isNext) this.hooks.deliver(from, notice)
  }

  acknowledge(from: Uid, number: number): void {
    const box = this.outboxes.get(from)
    if (box === undefined || number < box.first || number >= box.first + box.sent) return
    const taken = number - box.first + 1
    box.notices = box.notices.slice(taken)
    box.first = number + 1
    box.sent -= taken
    if (box.notices.length === 0) this.release(box)
    else if (this.reaches(box)) this.sendWaiting(box)
  }

  /** Sends again what is due, and forgets whoever is gone. */
  settle(): void {
    this.forgetGone()
    for (const box of this.outboxes.values())
      if (this.isWaiting(box) && this.env.nowMs >= box.resendAtMs) this.sendAgain(box)
  }

  nextDeadline(): number | undefined {
    let deadline: number | undefined
    for (const box of this.outboxes.values())
      if (this.isWaiting(box)) deadline = earliest(deadline, box.resendAtMs)
    return deadline
  }

  /** Behind a cut a link may stand for long, and would gather all that is repeated. */
  private isWaiting({ notices, peer }: Outbox): boolean {
    return notices.length > 0 && !this.env.isUnreachable(peer.uid)
  }

  private forgetGone(): void {
    const { membersVersion } = this.env.state
    const quarantined = this.quarantine.all()
    if (membersVersion === this.seenVersion && quarantined === this.seenQuarantined) return
    this.seenVersion = membersVersion
    this.seenQuarantined = quarantined
    for (const box of this.outboxes.values()) {
      if (!this.isGone(box.peer.uid)) continue
      this.outboxes.delete(box.peer.uid)
      this.release(box)
    }
    for (const uid of this.taken.keys()) if (this.isGone(uid)) this.taken.delete(uid)
  }

  private isGone(uid: Uid): boolean {
    return this.env.state.living(uid) === undefined || this.quarantine.has(uid)
  }

  /** True when there is a link; else one is asked for. */
  private reaches(box: Outbox): boolean {
    const { uid, address } = box.peer
    if (this.hooks.isLinked(uid)) return true
    if (!box.dialled) this.env.calls.connect('messages', address, uid)
    box.dialled = true
    return false
  }

  private release(box: Outbox): void {
    if (box.dialled) this.env.calls.disconnect('messages', box.peer.address)
    box.dialled = false
  }

  private sendAgain(box: Outbox): void {
    box.resendAtMs = this.env.nowMs + this.env.settings.systemResendMs
    if (!this.reaches(box)) return
    box.sent = 0
    this.sendWaiting(box)
  }

  /** As many as may be under way. */
  private sendWaiting(box: Outbox): void {
    const { uid } = box.peer
    for (; box.sent < Math.min(box.notices.length, CORE_LIMITS.systemMessagesMax); box.sent++)
      this.env.send(uid, {
        type: 'system',
        number: box.first + box.sent,
        notice: box.notices[box.sent] as Notice,
      })
  }
}

const OF_WATCHES: ReadonlySet<Notice> = new Set(['watch', 'unwatch'])

/** Whether a notice need not be told any more once the later one is. */
function isSettledBy(notice: Notice, later: Notice): boolean {
  return notice === later || (OF_WATCHES.has(notice) && OF_WATCHES.has(later))
}

/**
 * Self-fencing: for safety, a node suspends its work while it may have been removed without knowing it. It
 * publishes `selfFenced` and later `selfConfirmed`. There are three triggers:
 * - a process pause or blocked event loop of `fenceAfterMs` or more;
 * - too long without a quorum (`minority-timer.ts`);
 * - a partition while it is leaving (`isolated-leaver.ts`).
 *
 * To resume, the node needs a neighbour's answer to a question asked after the pause (`membership-check.ts`).
 * Messages queued during the pause prove nothing. The check is small and not gossiped, because all nodes on
 * an overloaded host pause repeatedly.
 *
 * After a pause as long as `stableAfterMs` or the removal margin, and after the other two triggers, the
 * neighbour may have been removed too. A quorum must then also answer a new roll call.
 */

import { type Env, earliest, nextAfter } from '../context/context.js'
import type { Links } from '../gossip/gossip-links.js'
import type { MemberMessage } from '../input-kinds.js'
import { sameAddress, type Uid } from '../model/address.js'
import type { RollCall } from '../reachability/roll-call.js'
import { LeftBehind } from './isolated-leaver.js'
import { Minority } from './minority-timer.js'

/**
 * How long a fenced sole member searches for a cluster that others formed during its pause. It dials as soon
 * as it resumes.
 */
const LOOKS_MS = 2000

type Cause = 'stoodStill' | 'tooFew'

export class Fence {
  private readonly env: Env
  private readonly links: Links
  /** The number of the current membership check. */
  private questions = 0
  private up = false
  /**
   * With members of 0.1.0, which answer no questions: a stamp of this node that a neighbour's vector must
   * contain.
   */
  private stamp: number | undefined
  private answered = false
  private isNew = false
  /** The `membersVersion` at the last question. */
  private askedVersion = -1
  /** When the search for another cluster ends. */
  private looksUntilMs: number | undefined
  /**
   * Set if a quorum must confirm the membership. Holds the roll call to be answered, and when this node may
   * open it.
   */
  private longGap: { rollCall?: number; callMs?: number | undefined } | undefined
  /** A long pause before the welcome arrived. This node may have been a member throughout it. */
  private earlyGapMs: number | undefined
  private readonly minority: Minority
  private readonly leftBehind: LeftBehind
  private wasTooFew = false
  /** The published reason for suspending work. */
  private cause: Cause | undefined

  constructor(
    env: Env,
    links: Links,
    private readonly rollCall: Pick<RollCall, 'putOffMs' | 'owed'>,
  ) {
    this.env = env
    this.links = links
    this.minority = new Minority(env, rollCall)
    this.leftBehind = new LeftBehind(env)
  }

  /** True from `selfFenced` to `selfConfirmed`. */
  get holdsWork(): boolean {
    return this.cause !== undefined
  }

  /** True while this node waits for its membership to be confirmed. */
  get isUp(): boolean {
    return this.up
  }

  /** True while this node has no member to ask, and searches for a cluster that others may have formed. */
  get isLooking(): boolean {
    return this.up && !this.hasOthers()
  }

  /** True if the rules must run at once, because this node was just fenced or a neighbour has answered. */
  get isUrgent(): boolean {
    return (this.answered && this.longGap?.rollCall === undefined) || this.isNew
  }

  /**
   * Handles an event loop that was blocked for between `lateMs` and `atMostMs`. As after a process pause,
   * this node may have been removed meanwhile.
   */
  late(lateMs: number, atMostMs = lateMs): void {
    const waitsForEnough = lateMs >= this.env.settings.fenceAfterMs && this.isLong(lateMs)
    if (!waitsForEnough) this.minority.late(lateMs, atMostMs)
    if (!this.isUp || this.isLong(lateMs)) this.paused(lateMs)
  }

  paused(gapMs: number): void {
    const { settings } = this.env
    if (!this.env.isMember && this.isLong(gapMs)) this.earlyGapMs = gapMs
    if (!this.env.isMember || gapMs < settings.fenceAfterMs) return
    if (!this.hasOthers() && !this.mayMeetOthers()) return
    this.hold('stoodStill', gapMs)
    if (this.isLong(gapMs)) this.longGap = {}
    this.raise()
  }

  private raise(): void {
    this.up = true
    this.isNew = true
    this.answered = false
    this.questions++
    this.stamp = undefined
    this.looksUntilMs = undefined
    this.ask()
  }

  /**
   * Checks whether a neighbour's message answers the membership check. The neighbour has sent its updates
   * before it.
   */
  hear(from: Uid, message: MemberMessage): void {
    const { state, self, formed } = this.env
    const status = state.living(from)?.status
    if (!this.isUp || status === undefined || status === 'down') return
    // A joiner cannot confirm anything: it may know only what this node told it.
    if (formed && status !== 'up' && status !== 'leaving') return
    if (message.type === 'digest') this.answered ||= message.answers === this.questions
    if (message.type !== 'vector' || this.stamp === undefined) return
    const known = message.vector.find(([origin]) => origin === self)?.[1] ?? 0
    this.answered ||= known >= this.stamp
  }

  settle(): void {
    this.heedEarlyGap()
    this.isNew = false
    if (this.isUp) this.confirm()
    const leftBehindMs = this.leftBehind.overdueMs()
    const overdueMs = this.minority.overdueMs() ?? leftBehindMs
    // Verify a regained quorum. The messages that restored it may predate the partition, and their senders
    // may be gone.
    if (this.wasTooFew && overdueMs === undefined && this.hasOthers()) {
      this.longGap = {}
      this.raise()
    }
    this.wasTooFew = overdueMs !== undefined
    if (overdueMs !== undefined) this.hold('tooFew', overdueMs)
    else if (this.holdsWork && !this.isUp && this.env.selfEntry?.status !== 'down') {
      this.cause = undefined
      this.env.publish({ type: 'selfConfirmed' })
    }
  }

  /**
   * Fences for a pause before the welcome, if this node is already up. A promotion still to come needs a new
   * epoch anyway.
   */
  private heedEarlyGap(): void {
    const { earlyGapMs, env } = this
    if (earlyGapMs === undefined || !env.isMember) return
    this.earlyGapMs = undefined
    if (env.selfEntry?.status === 'up' && this.hasOthers()) this.paused(earlyGapMs)
  }

  private hold(cause: Cause, gapMs: number): void {
    if (this.cause === cause || this.cause === 'tooFew') return
    this.cause = cause
    this.env.publish({ type: 'selfFenced', gapMs, cause })
  }

  /** Whether the pause was long enough for the other members to down and replace this node. */
  private isLong(gapMs: number): boolean {
    const { stableAfterMs, downRemovalMarginMs = stableAfterMs, isEnough } = this.env.settings.downing
    return (
      isEnough !== undefined && stableAfterMs > 0 && gapMs >= Math.min(stableAfterMs, downRemovalMarginMs)
    )
  }

  private haveEnoughAnswered(): boolean {
    const { state, agreement, formed } = this.env
    const { longGap } = this
    if (longGap === undefined || !formed) return true
    if (longGap.rollCall === undefined) {
      longGap.rollCall = state.newest.rollCall + 1
      this.links.inquire(undefined)
    }
    const { rollCall } = longGap
    // Share one roll call among paused nodes. On overloaded hosts, one from each would prolong the overload.
    longGap.callMs = state.newest.rollCall < rollCall ? this.rollCall.putOffMs() : undefined
    if (longGap.callMs !== undefined) return false
    if (state.newest.rollCall < rollCall) state.putPresence({ ...state.ownPresence, rollCall })
    return agreement.isEnough((uid) => (state.presences.get(uid)?.rollCall ?? 0) >= rollCall)
  }

  /** Ends the check if it has been answered, or if there is no member left to ask. */
  private confirm(): void {
    if (this.answered && !this.haveEnoughAnswered()) return
    if (!this.answered && this.hasOthers()) return this.askAgain()
    if (!this.answered && this.mayMeetOthers()) {
      this.looksUntilMs ??= this.env.nowMs + LOOKS_MS
      if (this.env.nowMs < this.looksUntilMs) return
    }
    this.looksUntilMs = undefined
    this.up = false
    this.stamp = undefined
    this.answered = false
    this.longGap = undefined
    this.links.inquire(undefined)
  }

  nextDeadline(): number | undefined {
    return earliest(
      nextAfter(this.env.nowMs, this.looksUntilMs, this.longGap?.callMs),
      this.minority.nextDeadline(),
      this.leftBehind.nextDeadline(),
    )
  }

  /** Asks again after a membership change, since an answer given before its sender was up did not count. */
  private askAgain(): void {
    const isSame = this.askedVersion === this.env.state.membersVersion
    if (!isSame || (this.stamp === undefined && this.isBesideOld())) this.ask()
  }

  private ask(): void {
    const { state, self } = this.env
    this.askedVersion = state.membersVersion
    // Use one stamp per pause. A newer one would invalidate the answers in flight.
    if (this.stamp === undefined && this.isBesideOld()) {
      state.putPresence(state.ownPresence)
      this.stamp = state.vector.get(self)
    }
    this.links.inquire({ number: this.questions, byVector: this.stamp !== undefined })
  }

  private isBesideOld(): boolean {
    return !this.env.agreement.asksSettled()
  }

  /** Whether this sole member knows of other nodes. They may have formed a new cluster during its pause. */
  private mayMeetOthers(): boolean {
    const { settings, seeds, calls } = this.env
    const { nodeId, address } = settings.self
    // A sole seed has no configured peers. It knows of others only if it lost them, or just learned that they
    // are down.
    const hasLostSome = calls.isCalling('search') || (this.isUp && this.env.count('down') > 0)
    return (
      hasLostSome ||
      seeds.some((seed) => !sameAddress(seed, address)) ||
      settings.lastMembers.some((member) => member.nodeId !== nodeId)
    )
  }

  private hasOthers(): boolean {
    const { agreement, self } = this.env
    return this.env
      .living()
      .some((m) => m.uid !== self && ((m.status !== 'down' && m.status !== 'exiting') || agreement.counts(m)))
  }
}

/**
 * A node that stood still for long may have been removed without knowing it. Until a neighbour has told it what the others know,
 * this node's own removal included, its work waits. What was said during the pause and is only read now proves nothing: the
 * neighbour must answer a question that was asked after it.
 *
 * Where a machine has too much to do all its nodes stand still, again and again. So a question is a few bytes, and nobody else hears of it. But after a standstill
 * as long as the quiet time, or the margin, the neighbour may have been removed with this node: then enough members have to answer a roll call.
 *
 * Work waits, too, where those in reach have been too few for too long (`minority.ts`), and where a node is cut off while it leaves (`left-behind.ts`).
 */

import { type Env, earliest, nextAfter } from '../context/context.js'
import type { Links } from '../gossip/gossip-links.js'
import type { MemberMessage } from '../input-kinds.js'
import { sameAddress, type Uid } from '../model/address.js'
import type { RollCall } from '../reachability/roll-call.js'
import { LeftBehind } from './isolated-leaver.js'
import { Minority } from './minority-timer.js'

/** Whoever has founded a cluster meanwhile is found within this time: addresses are called as soon as a node goes on. */
const LOOKS_MS = 2000

type Cause = 'stoodStill' | 'tooFew'

export class Fence {
  private readonly env: Env
  private readonly links: Links
  /** How many have been asked. */
  private questions = 0
  private up = false
  /** Beside nodes of 9bb8f11, which answer no question: own stamp that a neighbour must know. */
  private stamp: number | undefined
  private answered = false
  private isNew = false
  /** Of the members that were asked. */
  private askedVersion = -1
  /** Until when others may be found that are no members here. */
  private looksUntilMs: number | undefined
  /** The standstill was long enough for a removal; the first roll call that is opened since, and when this node may open it. */
  private longGap: { rollCall?: number; callMs?: number | undefined } | undefined
  /** A long standstill before this node knew itself a member: it may have been one all that time. */
  private earlyGapMs: number | undefined
  private readonly minority: Minority
  private readonly leftBehind: LeftBehind
  private wasTooFew = false
  /** Why work waits, as users were told. */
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

  get holdsWork(): boolean {
    return this.cause !== undefined
  }

  /** This node stood still, and does not know yet what it has missed. */
  get isUp(): boolean {
    return this.up
  }

  /** It has nobody to ask, and waits a moment for a cluster that others may have founded meanwhile. */
  get isLooking(): boolean {
    return this.up && !this.hasOthers()
  }

  /** It has just gone up, and work must stop, or a neighbour has answered: the rules are to be applied at once. */
  get isUrgent(): boolean {
    return (this.answered && this.longGap?.rollCall === undefined) || this.isNew
  }

  /**
   * The loop did not turn, for `lateMs` at least and `atMostMs` at most: others may have ended this membership as well. What they say of it may wait to
   * be read.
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

  /** What a neighbour says after it has sent what this node lacked. */
  hear(from: Uid, message: MemberMessage): void {
    const { state, self, formed } = this.env
    const status = state.living(from)?.status
    if (!this.isUp || status === undefined || status === 'down') return
    // Whoever has come since knows nothing but what it was told here.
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
    // What makes others seem reachable again may have been said before the cut, by processes that have ended.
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

  /** Who is welcomed as `joining` comes up by an agreement that is still to be made. */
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
    // Where all stand still for lack of time, a call of its own from each would keep them so: one serves all that wait for it.
    longGap.callMs = state.newest.rollCall < rollCall ? this.rollCall.putOffMs() : undefined
    if (longGap.callMs !== undefined) return false
    if (state.newest.rollCall < rollCall) state.putPresence({ ...state.ownPresence, rollCall })
    return agreement.isEnough((uid) => (state.presences.get(uid)?.rollCall ?? 0) >= rollCall)
  }

  /** Where others have answered, or nobody is left who could know better. */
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

  /** Whoever was asked before it came up has said nothing that counts. */
  private askAgain(): void {
    const isSame = this.askedVersion === this.env.state.membersVersion
    if (!isSame || (this.stamp === undefined && this.isBesideOld())) this.ask()
  }

  private ask(): void {
    const { state, self } = this.env
    this.askedVersion = state.membersVersion
    // One for each standstill: with a newer one the answers under way would count for nothing.
    if (this.stamp === undefined && this.isBesideOld()) {
      state.putPresence(state.ownPresence)
      this.stamp = state.vector.get(self)
    }
    this.links.inquire({ number: this.questions, byVector: this.stamp !== undefined })
  }

  private isBesideOld(): boolean {
    return !this.env.agreement.asksSettled()
  }

  /** All others have left, or ended: they may be in the next cluster, which did not wait for a member that stood still. */
  private mayMeetOthers(): boolean {
    const { settings, seeds, calls } = this.env
    const { nodeId, address } = settings.self
    // The only seed knows of no others when it first starts: it has lost them since, or hears only now that the last has ended.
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

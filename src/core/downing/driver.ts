/**
 * The split brain resolver: runs the downing strategy when it is due and applies the decision.
 *
 * If the strategy has a quorum rule (`isEnough`) and aggregation is `quorum`, every node evaluates its own
 * side. The winning side's leader downs the others. On a losing side each node downs only itself, so that no
 * decision of that side can spread to the winner. Otherwise, each side's leader decides for the whole side.
 *
 * A node that holds the lease keeps deciding even if another becomes leader. The new leader would find the
 * lease taken, and down its own side.
 */

import { type Env, earliest, nextAfter } from '../context/context.js'
import type { Epochs } from '../convergence/epochs.js'
import { type Address, compareAddress, type Uid } from '../model/address.js'
import type { LeaseAnswer } from '../model/machine-io.js'
import type { MemberEntry, MemberStatus } from '../model/model.js'
import type { Verdicts } from '../reachability/aggregate.js'
import { isEntitled, standingOf } from '../state/member-status.js'
import { memberView } from '../view/published-view.js'
import { cautionOf, type Decided, decide, decideDownAll, reverse } from './decide.js'
import { HeadStart } from './lease/acquire-delay.js'
import { LeaseHold } from './lease/holder.js'
import { whyNotToAsk } from './lease/noteless-lease.js'
import { DoubtedNewcomers } from './lease/possibly-up-joiners.js'
import { Attendance } from './lease/side-confirmation.js'
import { observe, observedMembers } from './observation.js'
import { hasOnlyNewcomers, isReached, shownMembers, timedMembers } from './quorum-observation.js'
import { DowningTiming, type TimedMember } from './stable-after.js'
import type { LeaseTerms, Observation } from './strategy.js'
import { isAllowed, judge } from './verdict-checks.js'

/** The down-all deadlines of the members of one side differ by at most this. */
const PATIENCE_DIFFERS_MS = 2000

export class DowningDriver {
  private readonly env: Env
  private readonly epochs: Epochs
  readonly timing: DowningTiming
  private readonly lease: LeaseHold
  private readonly headStart: HeadStart
  private readonly attendance: Attendance
  private readonly doubted: DoubtedNewcomers
  private observedMembers: readonly MemberEntry[] | undefined
  private observedStatus: Verdicts['status'] | undefined
  private observedCount = 0
  private warned: string | undefined
  /** The last published decision. One that downs no member is published only once. */
  private told: string | undefined
  /** This node found that its side survives, and nothing has changed since. */
  private isOnRightSide = false
  /** The number of members downed by another member's strategy or by an operator, at the last check. */
  private marked = 0
  /** This process was paused while a decision was pending. */
  private stoodStill = false
  /** A decision that takes effect once the lease has recorded its targets. */
  private unwritten: Decided | undefined
  /** The already downed members for which the lease has been requested. */
  private readonly served = new Set<Uid>()

  /** `isFenced` returns true while this node's membership is unconfirmed after a pause. */
  constructor(
    env: Env,
    epochs: Epochs,
    private readonly isFenced: () => boolean,
  ) {
    this.env = env
    this.epochs = epochs
    this.timing = new DowningTiming(env.settings.downing)
    this.lease = new LeaseHold(env)
    this.doubted = new DoubtedNewcomers(env)
    this.headStart = new HeadStart(env, epochs, this.timing, this.lease)
    this.attendance = new Attendance(env, epochs, this.timing, this.lease)
  }

  /** Restarts `stableAfterMs` after a process pause, during which this node could observe no changes. */
  restart(gapMs: number): void {
    this.timing.restart(this.env.nowMs)
    this.noteGap(gapMs)
  }

  /** Excludes event loop lag from the downing timers. */
  excuse(gapMs: number): void {
    this.timing.excuse(gapMs, this.env.nowMs)
    this.noteGap(gapMs)
  }

  private noteGap(gapMs: number): void {
    if (gapMs >= this.env.settings.fenceAfterMs && this.timing.decideAtMs() !== undefined)
      this.stoodStill = true
  }

  dialFailed(address: Address, isRefused: boolean): void {
    this.headStart.dialFailed(address, isRefused)
  }

  /** Returns the strategy's current input. See `observedMembers` for `isAbsent`. */
  observation(isAbsent?: (uid: Uid) => boolean): Observation {
    const { env } = this
    const seen = this.epochs.seenSince(this.timing.quietSinceMs)
    if (!this.saysWhoIsEnough) return observe(env, seen, observedMembers(env, isAbsent))
    const { members, silent } = shownMembers(env, isAbsent)
    // If each node decides for itself, `decideForSide` adds the unreachable joiners to the targets instead.
    const others = this.eachForItself ? [] : silent.map((m) => ({ ...m, reachable: false }))
    const all = [...members, ...others].sort((a, b) => compareAddress(a.address, b.address))
    return observe(env, seen, all)
  }

  private get saysWhoIsEnough(): boolean {
    return this.env.settings.downing.isEnough !== undefined
  }

  /** Feeds changes in membership and reachability to the timers. */
  observe(): void {
    const { env } = this
    this.headStart.observe()
    this.doubted.observe()
    const { status: reachability } = env.verdicts
    const living = env.living()
    const { version } = env.agreement
    const isSame = living === this.observedMembers && reachability === this.observedStatus
    if (isSame && version === this.observedCount) return
    this.observedMembers = living
    this.observedStatus = reachability
    this.observedCount = version
    this.isOnRightSide = false
    let isWhole = true
    const areMarked = env.count('down') > 0
    const isReachable = ({ uid }: TimedMember): boolean => {
      const reachable = areMarked
        ? isReached(env, env.state.members.get(uid) as MemberEntry)
        : !env.isUnreachable(uid)
      isWhole &&= reachable
      return reachable
    }
    const members = this.saysWhoIsEnough ? timedMembers(env) : living
    const areFew = !areMarked && members === living && reachability.size < living.length / 8
    const suspects = areFew
      ? [...reachability.keys()].flatMap((uid) => env.state.living(uid) ?? [])
      : undefined
    this.timing.observe(members, isReachable, env.nowMs, suspects)
    this.noteMarks()
    if (this.timing.decideAtMs() === undefined) this.attendance.forget()
    if (isWhole) {
      this.told = undefined
      this.stoodStill = false
    }
    this.warn()
  }

  /** Stops the down-all timer when this side's leader or an operator has downed a member. */
  private noteMarks(): void {
    const { env } = this
    // A member that downs itself has not decided for the side.
    const isMarked = ({ uid, origin, status, downReason }: MemberEntry) =>
      status === 'down' && (downReason === 'strategy' || downReason === 'operator') && origin !== uid
    const marked = env.count('down') === 0 ? 0 : env.living().filter(isMarked).length
    if (marked > this.marked && this.saysWhoIsEnough) this.timing.decided()
    this.marked = marked
  }

  /** Runs the strategy if a decision is due and this node is responsible for it. */
  decideIfDue(): void {
    const { env, timing, lease } = this
    lease.tick(this.needsLease || this.attendance.isOpen)
    if (lease.isPending) return
    if (this.holdsLease && lease.purpose !== 'order' && hasOnlyNewcomers(env)) lease.release()
    if (this.eachForItself) return this.judgeIfDue()
    const due = timing.due(env.nowMs, this.ownStatus, this.leads, this.holdsLease)
    if (due === undefined) return this.bideTime()
    const observation = this.observation((uid) => timing.isOverdue(uid, env.nowMs))
    if (due === 'downAll') return this.losePatience(decideDownAll(observation))
    const decided = decide(env.settings.downing, observation)
    this.actOrAsk(isAllowed(env, observation, decided) ? decided : reverse(decided, observation))
  }

  /**
   * Applies the down-all decision. With a lease strategy, this node downs only itself: the lease holder
   * survives, and would mistake other `down` entries for removals that the lease has recorded.
   */
  private losePatience(all: Decided): void {
    const mayOneStay = this.env.settings.downing.decidesByLease === true
    if (mayOneStay) this.endOneself(all)
    else this.act(all)
  }

  /** While this is true, no other side can decide. */
  private get holdsLease(): boolean {
    return this.lease.token !== undefined && this.env.settings.downing.decidesByLease === true
  }

  private get isPatienceEnding(): boolean {
    return this.env.nowMs + PATIENCE_DIFFERS_MS > (this.timing.patienceEndsMs() ?? Number.POSITIVE_INFINITY)
  }

  /** True if the lease is held for a decision that is still pending. */
  private get needsLease(): boolean {
    if (!this.holdsLease || this.timing.patienceEndsMs() === undefined) return false
    return this.lease.purpose === 'headStart' || this.isPatienceEnding
  }

  /** Does the work that precedes a decision, while `stableAfterMs` is running. */
  private bideTime(): void {
    this.serveOrders()
    this.leaveLeaseToMost()
    if (!this.stoodStill && !this.isFenced()) this.headStart.takeIfDue(() => this.observation())
    this.proveAlive()
  }

  /**
   * Whether every node evaluates its own side. Under `any`, only the leader knows which members are
   * indirectly connected.
   */
  private get eachForItself(): boolean {
    return this.saysWhoIsEnough && this.env.settings.aggregation === 'quorum'
  }

  /**
   * Evaluates this node's side. On a losing side the node downs itself; on the winning side the leader acts.
   */
  private judgeIfDue(): void {
    const { env, timing } = this
    if (!env.formed) return
    const status = this.ownStatus
    // A joiner evaluates too, so that it does not outlive its side.
    const due = timing.due(env.nowMs, status === 'joining' ? 'weaklyUp' : status, true, this.holdsLease)
    if (due === undefined) return this.bideTime()
    if (due === 'downAll' && this.attendance.takesBack()) return
    if (due === 'downAll') return this.endOneself(decideDownAll(this.observation()))
    if (this.isOnRightSide && !this.leads) return
    const isAbsent = (uid: Uid): boolean => timing.isOverdue(uid, env.nowMs)
    const { silent } = shownMembers(env, isAbsent)
    const observation = this.observation(isAbsent)
    const verdict = judge(env, observation, silent, this.lease.token !== undefined)
    if (this.attendance.holdsUp(verdict, observation)) return
    this.isOnRightSide = !verdict.isOver
    if (verdict.isOver) this.endOneself(verdict)
    else if (this.leads) this.actOrAsk(this.doubted.withLease(verdict))
  }

  /**
   * Releases a lease left from an earlier partition if this node is now in the minority, so that the majority
   * can get it.
   */
  private leaveLeaseToMost(): void {
    const { env, lease, timing } = this
    if (!lease.isSpare || timing.decideAtMs() === undefined) return
    // Keep it near the down-all deadline: both sides are then shrinking because their members down
    // themselves.
    if (this.holdsLease && this.isPatienceEnding && !this.attendance.isOpen) return
    const { lease: terms } = decide(env.settings.downing, this.observation())
    if (terms === undefined || this.headStart.withRestarted(terms).acquireDelayMs === 0) return
    if (this.attendance.isOpen) this.attendance.giveBackIfDue()
    else lease.release()
  }

  /** Applies a decision. If it needs the lease, first acquires the lease and records the targets in it. */
  private actOrAsk(decided: Decided): void {
    const { lease } = this
    const uids = decided.down.map((m) => m.uid)
    if (decided.lease === undefined || uids.length === 0) return this.act(decided)
    if (hasOnlyNewcomers(this.env)) return this.forgoLease()
    if (lease.token === undefined) return this.ask(decided, this.termsFor(uids, decided.lease))
    const verdict = withToken(decided, lease.token)
    if (lease.notes(uids)) this.act(verdict)
    else this.unwritten = verdict
  }

  /**
   * Gives up on a side that has only joiners. A `joining` node has run nothing, and soon rejoins
   * (`join/orphaned-joiner.ts`).
   */
  private forgoLease(): void {
    if (this.ownStatus === 'joining') return this.timing.asked(this.env.nowMs, false)
    const why = 'this side has only joining members, and only members that are up may use the lease'
    this.endOneself({ decision: 'downReachable', evidence: { why } })
  }

  /**
   * Returns the terms for a lease request. If all targets are already down and not all members have
   * acknowledged that, more members may be behind the partition. This side may then be the minority, so it
   * uses the full delay.
   */
  private termsFor(down: readonly Uid[], terms: LeaseTerms): LeaseTerms {
    const { state, settings } = this.env
    if (down.some((uid) => state.living(uid)?.status !== 'down') || this.isKnownToAll(down))
      return this.headStart.withRestarted(terms)
    const { acquireDelayMs = terms.acquireDelayMs } = settings.downing as Partial<LeaseTerms>
    return { ...terms, acquireDelayMs }
  }

  private ask(decided: Decided, terms: LeaseTerms): void {
    const why = whyNotToAsk(this.env, this.timing, decided, this.stoodStill || this.isFenced())
    if (why === undefined) return this.lease.request(terms, 'verdict')
    this.endOneself({ ...decided, decision: 'downReachable', evidence: { ...decided.evidence, why } })
  }

  /**
   * With a lease strategy, removes unreachable members that were downed by command. That needs the lease, but
   * not `stableAfterMs`.
   *
   * The lease is requested once, after all other members have acknowledged the `down`. Otherwise a minority
   * could take it from the majority. If the request fails, the strategy handles these members after
   * `stableAfterMs`.
   */
  private serveOrders(): void {
    const { env, lease } = this
    const { downing } = env.settings
    if (downing.decidesByLease !== true || !this.leads || env.count('down') === 0) return
    const isOrdered = (m: MemberEntry) => m.status === 'down' && env.isUnreachable(m.uid)
    const uids = env.living().flatMap((m) => (isOrdered(m) && this.mayHoldUp(m) ? [m.uid] : []))
    if (uids.length === 0) return this.served.clear()
    // A holder that is no longer the leader receives no acks. It needs none, since no other node can have the
    // lease.
    if (this.epochs.isLeader && !this.isKnownToAll(uids)) return
    if (lease.token !== undefined) {
      if (lease.notes(uids)) this.ruleOut(uids)
    } else if (!uids.every((uid) => this.served.has(uid))) {
      for (const uid of uids) this.served.add(uid)
      const { releaseAfterMs = 0 } = downing as Partial<LeaseTerms>
      lease.request({ acquireDelayMs: 0, releaseAfterMs }, 'order')
    }
  }

  /**
   * Whether the downed member may block the leader. A restart that this node detected is unknown to another
   * leader.
   */
  private mayHoldUp(member: MemberEntry): boolean {
    const { agreement } = this.env
    return agreement.counts(member) || (!this.epochs.isLeader && agreement.isRestarted(member.uid))
  }

  private isKnownToAll(marked: readonly Uid[]): boolean {
    const { env, epochs } = this
    return (
      marked.every((uid) => epochs.covers(env.state.living(uid) as MemberEntry)) &&
      env.living().every((member) => !epochs.isAwaited(member) || epochs.hasReported(member.uid))
    )
  }

  /** Handles the result of a lease request, or the loss of the lease. */
  leaseAnswered(answer: LeaseAnswer): void {
    const { env, lease } = this
    lease.answered(answer)
    const { unwritten } = this
    this.unwritten = undefined
    if (answer.outcome === 'noted' && unwritten !== undefined) this.act(unwritten)
    // After a grant, `decideIfDue` runs in this same step, on a fresh observation.
    if (answer.outcome === 'granted' || answer.outcome === 'noted') return this.heedNote(answer.removed ?? [])
    const { name } = env.settings.downing
    if (answer.outcome === 'lost') {
      env.publish({ type: 'downingWarning', strategy: name, warning: `the lease was lost: ${answer.detail}` })
      return
    }
    // If leadership has moved, the new leader makes its own request.
    if (!this.leads || !isEntitled(this.ownStatus) || lease.purpose !== 'verdict') return
    const observation = this.observation()
    const holder = observation.members.find((m) => m.uid === answer.holder)
    // A holder on this side decides for this side.
    if (holder?.reachable) return this.timing.asked(env.nowMs, false)
    // If only joiners are unreachable, retry after `stableAfterMs`. The exception is a joiner that may be up
    // and hold the lease, since it would remove this side.
    const areAllHere = observation.members.every((m) => m.reachable)
    if (areAllHere && !this.doubted.mayInclude(answer.holder)) return this.timing.asked(env.nowMs, false)
    const decided = decide(env.settings.downing, observation)
    const evidence = { ...decided.evidence, lease: 'refused', why: `without the lease: ${answer.detail}` }
    // Down only this node. The holder would mistake other `down` entries for recorded removals, and a member
    // unaware of its own could acquire the lease later.
    this.endOneself({ ...reverse(decided, observation), evidence })
  }

  /** Applies the removals recorded in the lease. If they include this node, it downs itself. */
  private heedNote(removed: readonly Uid[]): void {
    const { env } = this
    if (removed.includes(env.self)) {
      const why = 'the lease records that another side has removed this node'
      return this.endOneself({ decision: 'downReachable', evidence: { lease: 'removed', why } })
    }
    // An earlier holder may have failed before it gossiped its decision.
    const unmarked = removed.filter((uid) => (env.state.living(uid)?.status ?? 'down') !== 'down')
    this.ruleOut(removed)
    const why = 'the lease records that an earlier holder has removed these members'
    if (unmarked.length > 0)
      this.tell({ decision: 'downUnreachable', evidence: { lease: 'removed', why } }, unmarked)
  }

  /** Downs the members, or removes those already downed by command. A lease, if used, has recorded them. */
  private ruleOut(uids: readonly Uid[]): void {
    const { state } = this.env
    for (const uid of uids) {
      const { status, downReason } = state.living(uid) ?? {}
      const isMarked = status === 'down'
      // Leave this removal to the leader, so that all members learn of the `down` first.
      if (isMarked && downReason === 'strategy') continue
      state.changeMember(
        uid,
        isMarked ? { status: 'removed', cause: 'downed' } : { status: 'down', downReason: 'strategy' },
      )
    }
    this.lease.used(uids)
  }

  nextDeadline(): number | undefined {
    const { nowMs } = this.env
    return earliest(
      this.lease.isPending ? undefined : this.timing.nextDeadline(nowMs),
      nextAfter(nowMs, this.proofDueAtMs(), this.headStart.dueAtMs()),
      this.attendance.nextDeadline(),
      this.lease.nextDeadline(),
    )
  }

  /** Returns what a decision is waiting for. A time is undefined if its timer is not running. */
  waitsFor(): {
    readonly decideAtMs: number | undefined
    readonly downAllAtMs: number | undefined
    readonly lease: boolean
  } {
    return {
      decideAtMs: this.timing.decideAtMs(),
      downAllAtMs: this.holdsLease ? undefined : this.timing.patienceEndsMs(),
      lease: this.lease.isPending,
    }
  }

  /** When `stableAfterMs` began, or undefined if no decision is pending. */
  get quietSinceMs(): number | undefined {
    const decideAtMs = this.timing.decideAtMs()
    return decideAtMs === undefined ? undefined : decideAtMs - this.env.settings.downing.stableAfterMs
  }

  get isDue(): boolean {
    return this.timing.due(this.env.nowMs, 'up', true, this.holdsLease) !== undefined
  }

  private get ownStatus(): MemberStatus | undefined {
    const { selfEntry } = this.env
    return selfEntry && standingOf(selfEntry)
  }

  private get leads(): boolean {
    return this.epochs.isLeader || this.lease.token !== undefined
  }

  /**
   * Under `any`, starts an epoch halfway through `stableAfterMs`. Its acks reveal the indirectly connected
   * members.
   */
  private proveAlive(): void {
    const dueAtMs = this.proofDueAtMs()
    if (dueAtMs !== undefined && this.env.nowMs >= dueAtMs) this.epochs.cutAfter(this.timing.quietSinceMs)
  }

  private proofDueAtMs(): number | undefined {
    const { aggregation, downing } = this.env.settings
    const decideAtMs = aggregation === 'any' ? this.timing.decideAtMs() : undefined
    return decideAtMs === undefined ? undefined : decideAtMs - downing.stableAfterMs / 2
  }

  private warn(): void {
    const { downing } = this.env.settings
    const warning = cautionOf(downing, () => observedMembers(this.env))
    if (warning !== undefined && warning !== this.warned) {
      this.env.publish({ type: 'downingWarning', strategy: downing.name, warning })
    }
    this.warned = warning
  }

  /** Downs the decision's targets, this node last, and publishes the decision. */
  private act({ decision, evidence, ...decided }: Decided): void {
    const { env } = this
    const { decidesByLease = false } = env.settings.downing
    const isMarked = (uid: Uid): boolean => env.state.members.get(uid)?.status === 'down'
    const down = decided.down.filter((m) => decidesByLease || !isMarked(m.uid))
    this.timing.asked(env.nowMs, down.length > 0)
    this.attendance.forget()
    // With a quorum rule, an empty list means that the targets are already down and await convergence.
    const isAwaited = this.saysWhoIsEnough && decision !== 'downNothing'
    if (down.length === 0 && (isAwaited || this.told === decision)) return
    this.told = decision
    const isSelf = (uid: Uid): number => (uid === env.self ? 1 : 0)
    const targets = down.toSorted((a, b) => isSelf(a.uid) - isSelf(b.uid)).map((m) => m.uid)
    this.ruleOut(targets)
    this.tell({ decision, evidence }, targets)
  }

  /** Downs only this node. The other members of its side reach the same decision by themselves. */
  private endOneself(verdict: Pick<Decided, 'decision' | 'evidence'>): void {
    const { env } = this
    env.state.changeMember(env.self, { status: 'down', downReason: 'strategy' })
    this.tell(verdict, [env.self])
  }

  private tell({ decision, evidence }: Pick<Decided, 'decision' | 'evidence'>, uids: readonly Uid[]): void {
    const { env } = this
    env.publish({
      type: 'downingDecision',
      strategy: env.settings.downing.name,
      decision,
      down: uids.map((uid) => memberView(env.state.members.get(uid) as MemberEntry, env)),
      evidence,
    })
  }
}

function withToken(decided: Decided, token: number): Decided {
  return { ...decided, evidence: { ...decided.evidence, leaseToken: token } }
}

/**
 * Asks the downing strategy when it is time, and draws the consequences. Where the strategy says who is enough, a side that is enough has its
 * leader mark the others as down; on any other side each node ends itself, and nobody is marked: what a losing side says must not reach the
 * other one. Of a strategy that does not say it, the leader of a side decides for all of it. So does whoever holds the strategy's lease, though
 * another may lead by then: that one would find the lease taken, by its own side, and down it.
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

/** Members of one side miss the others, and so lose patience, within this time of each other. */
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
  /** A decision to do nothing is told once, not after each quiet time. */
  private told: string | undefined
  /** This node, which does not lead its side, has seen that the side goes on, and nothing has changed since. */
  private isOnRightSide = false
  /** How many members were seen marked by a strategy. */
  private marked = 0
  /** This process stood still while others were missing. */
  private stoodStill = false
  /** A verdict that takes effect once the lease has noted whom it hits. */
  private unwritten: Decided | undefined
  /** Members marked by order for which the lease has been asked. */
  private readonly served = new Set<Uid>()

  /** `isFenced`: this process stood still, and nobody has confirmed its membership since. */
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

  /** A pause of our own is not stability: the time starts over. */
  restart(gapMs: number): void {
    this.timing.restart(this.env.nowMs)
    this.noteGap(gapMs)
  }

  /** Time that was not ours is not quiet time. */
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

  /** What a strategy would be shown now; `isAbsent` as in `observedMembers`. */
  observation(isAbsent?: (uid: Uid) => boolean): Observation {
    const { env } = this
    const seen = this.epochs.seenSince(this.timing.quietSinceMs)
    if (!this.saysWhoIsEnough) return observe(env, seen, observedMembers(env, isAbsent))
    const { members, silent } = shownMembers(env, isAbsent)
    // Where each node judges for itself those are added to whom its leader downs.
    const others = this.eachForItself ? [] : silent.map((m) => ({ ...m, reachable: false }))
    const all = [...members, ...others].sort((a, b) => compareAddress(a.address, b.address))
    return observe(env, seen, all)
  }

  private get saysWhoIsEnough(): boolean {
    return this.env.settings.downing.isEnough !== undefined
  }

  /** Notes changes of what the strategy depends on. */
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

  /** Whoever leads this side has decided, or an operator: nobody else need lose patience. */
  private noteMarks(): void {
    const { env } = this
    // Who ends by itself decides for nobody else.
    const isMarked = ({ uid, origin, status, downReason }: MemberEntry) =>
      status === 'down' && (downReason === 'strategy' || downReason === 'operator') && origin !== uid
    const marked = env.count('down') === 0 ? 0 : env.living().filter(isMarked).length
    if (marked > this.marked && this.saysWhoIsEnough) this.timing.decided()
    this.marked = marked
  }

  /** Decides, if it is time and this node is responsible. */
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

  /** Under a lease nobody else is marked: any member may be its holder, which goes on and would take the mark for a noted removal. */
  private losePatience(all: Decided): void {
    const mayOneStay = this.env.settings.downing.decidesByLease === true
    if (mayOneStay) this.endOneself(all)
    else this.act(all)
  }

  /** No other side can decide anything meanwhile. */
  private get holdsLease(): boolean {
    return this.lease.token !== undefined && this.env.settings.downing.decidesByLease === true
  }

  private get isPatienceEnding(): boolean {
    return this.env.nowMs + PATIENCE_DIFFERS_MS > (this.timing.patienceEndsMs() ?? Number.POSITIVE_INFINITY)
  }

  /** The decision that it is held for has still to come. */
  private get needsLease(): boolean {
    if (!this.holdsLease || this.timing.patienceEndsMs() === undefined) return false
    return this.lease.purpose === 'headStart' || this.isPatienceEnding
  }

  /** Before the quiet time is over. */
  private bideTime(): void {
    this.serveOrders()
    this.leaveLeaseToMost()
    if (!this.stoodStill && !this.isFenced()) this.headStart.takeIfDue(() => this.observation())
    this.proveAlive()
  }

  /** Under `any` only the leader of a side knows who is alive through others. */
  private get eachForItself(): boolean {
    return this.saysWhoIsEnough && this.env.settings.aggregation === 'quorum'
  }

  /** Every node judges the side that it is on, and those of the wrong one end. */
  private judgeIfDue(): void {
    const { env, timing } = this
    if (!env.formed) return
    const status = this.ownStatus
    // A newcomer decides for nobody else, and must not be left behind where its side has ended.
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

  /** Whoever still has the lease from the last cut, and is on the smaller side of the next one, leaves it to the other side. */
  private leaveLeaseToMost(): void {
    const { env, lease, timing } = this
    if (!lease.isSpare || timing.decideAtMs() === undefined) return
    // This side shrinks because its members lose patience, and so do those of the other one.
    if (this.holdsLease && this.isPatienceEnding && !this.attendance.isOpen) return
    const { lease: terms } = decide(env.settings.downing, this.observation())
    if (terms === undefined || this.headStart.withRestarted(terms).acquireDelayMs === 0) return
    if (this.attendance.isOpen) this.attendance.giveBackIfDue()
    else lease.release()
  }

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

  /** One that is still joining has run nothing, and starts over in a moment (`stranding.ts`). */
  private forgoLease(): void {
    if (this.ownStatus === 'joining') return this.timing.asked(this.env.nowMs, false)
    const why = 'only newcomers are on this side, and the lease is for members that are up'
    this.endOneself({ decision: 'downReachable', evidence: { why } })
  }

  /** A mark may be older than the quiet time before those are missed who were cut off with it: then this side is not known to be the larger one. */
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
   * Under a lease a member that was marked by order, and cannot hear of it, is only removed with the lease. That need not wait for the quiet
   * time. It is asked for once, and only when all others know of the order: else this may be the smaller side of a cut, and take the lease from the
   * larger one. After the quiet time the strategy decides on them as on everybody who is missing.
   */
  private serveOrders(): void {
    const { env, lease } = this
    const { downing } = env.settings
    if (downing.decidesByLease !== true || !this.leads || env.count('down') === 0) return
    const isOrdered = (m: MemberEntry) => m.status === 'down' && env.isUnreachable(m.uid)
    const uids = env.living().flatMap((m) => (isOrdered(m) && this.mayHoldUp(m) ? [m.uid] : []))
    if (uids.length === 0) return this.served.clear()
    // A holder that leads no more gets no reports, and nobody else can have the lease meanwhile.
    if (this.epochs.isLeader && !this.isKnownToAll(uids)) return
    if (lease.token !== undefined) {
      if (lease.notes(uids)) this.ruleOut(uids)
    } else if (!uids.every((uid) => this.served.has(uid))) {
      for (const uid of uids) this.served.add(uid)
      const { releaseAfterMs = 0 } = downing as Partial<LeaseTerms>
      lease.request({ acquireDelayMs: 0, releaseAfterMs }, 'order')
    }
  }

  /** Of a restart only this node knows: to the leader the old process still counts. */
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

  /** The end of a request to the lease, or of the lease. */
  leaseAnswered(answer: LeaseAnswer): void {
    const { env, lease } = this
    lease.answered(answer)
    const { unwritten } = this
    this.unwritten = undefined
    if (answer.outcome === 'noted' && unwritten !== undefined) this.act(unwritten)
    // With the lease the decision is taken in this same step, from what is seen now.
    if (answer.outcome === 'granted' || answer.outcome === 'noted') return this.heedNote(answer.removed ?? [])
    const { name } = env.settings.downing
    if (answer.outcome === 'lost') {
      env.publish({ type: 'downingWarning', strategy: name, warning: `the lease was lost: ${answer.detail}` })
      return
    }
    // Whoever leads by now will ask for itself.
    if (!this.leads || !isEntitled(this.ownStatus) || lease.purpose !== 'verdict') return
    const observation = this.observation()
    const holder = observation.members.find((m) => m.uid === answer.holder)
    // Whoever holds it on this side decides for this side.
    if (holder?.reachable) return this.timing.asked(env.nowMs, false)
    // Where only newcomers are missing nobody ends for want of the lease: it is asked for again after a quiet time.
    // But one of them that may be up, and may hold it, would remove this side.
    const areAllHere = observation.members.every((m) => m.reachable)
    if (areAllHere && !this.doubted.mayInclude(answer.holder)) return this.timing.asked(env.nowMs, false)
    const decided = decide(env.settings.downing, observation)
    const evidence = { ...decided.evidence, lease: 'refused', why: `without the lease: ${answer.detail}` }
    // Nobody else is marked: the holder would take the mark for a noted removal, and whoever has not heard of it could get the lease later.
    this.endOneself({ ...reverse(decided, observation), evidence })
  }

  /** Whoever finds itself in the note was removed by another side, and whoever else is in it is out here as well. */
  private heedNote(removed: readonly Uid[]): void {
    const { env } = this
    if (removed.includes(env.self)) {
      const why = 'others have removed this node, by the note that the lease keeps'
      return this.endOneself({ decision: 'downReachable', evidence: { lease: 'removed', why } })
    }
    // Whoever wrote the note may have ended before it told anybody of its decision.
    const unmarked = removed.filter((uid) => (env.state.living(uid)?.status ?? 'down') !== 'down')
    this.ruleOut(removed)
    const why = 'an earlier holder has removed them, by the note that the lease keeps'
    if (unmarked.length > 0)
      this.tell({ decision: 'downUnreachable', evidence: { lease: 'removed', why } }, unmarked)
  }

  /** The lease has noted that they are removed. */
  private ruleOut(uids: readonly Uid[]): void {
    const { state } = this.env
    for (const uid of uids) {
      const { status, downReason } = state.living(uid) ?? {}
      const isMarked = status === 'down'
      // The others have to hear of it before its leader removes it.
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

  /** What has to come to pass before anybody goes down; moments that are undefined do not come. */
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

  /** When the time began after which the strategy is asked; undefined while there is nobody to decide on. */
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

  /** Under `any` a strategy must know who is alive through others: everybody is asked while there is time to answer. */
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

  /** This node goes down last. */
  private act({ decision, evidence, ...decided }: Decided): void {
    const { env } = this
    const { decidesByLease = false } = env.settings.downing
    const isMarked = (uid: Uid): boolean => env.state.members.get(uid)?.status === 'down'
    const down = decided.down.filter((m) => decidesByLease || !isMarked(m.uid))
    this.timing.asked(env.nowMs, down.length > 0)
    this.attendance.forget()
    // Whom the others have to agree on has been marked before.
    const isAwaited = this.saysWhoIsEnough && decision !== 'downNothing'
    if (down.length === 0 && (isAwaited || this.told === decision)) return
    this.told = decision
    const isSelf = (uid: Uid): number => (uid === env.self ? 1 : 0)
    const targets = down.toSorted((a, b) => isSelf(a.uid) - isSelf(b.uid)).map((m) => m.uid)
    this.ruleOut(targets)
    this.tell({ decision, evidence }, targets)
  }

  /** This side does not go on. Others see it for themselves, at the same time. */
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

/**
 * A roll call is a cluster-wide liveness probe. It finds members that no observer on this side suspects,
 * because all their observers are behind the same partition.
 *
 * A new suspicion opens one by raising a counter in the replicated state, unless such members are improbable
 * (`mayHaveUndetectedFailures`). Each member answers with that number (`roll-call-entries.ts`). A member's
 * timeout runs from the oldest roll call that it owes, so new ones do not extend it. A roll call continues if
 * its opener fails.
 *
 * Every answer reaches every member, so roll calls are rate-limited, and one serves all waiting suspicions.
 * The roll call for a single process that its host reports gone is delayed too, so that the answers do not
 * hold up the verdict.
 *
 * Roll calls also detect one-way partitions. A suspected node opens a *challenge*: a roll call with a number
 * that the other side cannot reach by counting. An observer that answers hears the node by some path, so only
 * a link is bad. One that does not becomes unreachable, and both sides see the same partition.
 */

import type { Uid } from '../../base/address.js'
import { type Context, earliest, nextAfter } from '../context/context.js'
import type { MemberEntry } from '../model/model.js'
import { PACE } from '../model/pacing.js'
import { needsRollCall } from './aggregate.js'
import { answerRollCall, openRollCall } from './roll-call-entries.js'
import { RollCallTimeout } from './roll-call-timeout.js'
import type { StaleObservers } from './stale-observers.js'
import { SuspicionsBySubject } from './suspicions-by-subject.js'
import {
  ANSWERS_WITHIN_MS,
  ASK_DIRECTLY_SHARE,
  CHALLENGE_DELAY_MS,
  GONE_WAIT_MS,
  LAG_PULSE_MS,
  RECHECK_MS,
  RECHECK_MS_MAX,
  ROLL_CALL_SPREAD_MS,
  ROUND_TRIP_HOPS,
  UNSUSPECTED_TIMEOUT_FACTOR,
} from './timing.js'

interface PendingAnswer {
  readonly uid: Uid
  /** The oldest roll call that the member has not answered. */
  readonly call: number
  /** When the member's timeout started, moved forward by local pauses. */
  sinceMs: number
  /** When this node learned of the roll call, not adjusted for pauses. */
  readonly heardMs: number
  /** The member has been asked directly. */
  asked: boolean
  /**
   * The answer has timed out. In a large cluster this is sticky, although lag may lengthen the timeout later.
   */
  isOverdue: boolean
}

export interface RollCallPorts {
  isLinked(uid: Uid): boolean
  /** The watched peers whose heartbeats are missing. */
  silentPeers?(): readonly Uid[]
  /** Gossip has not delivered this linked member's answer in time. */
  answerIsSlow?(uid: Uid): void
  readonly staleObservers: Pick<StaleObservers, 'all' | 'isPartitionHealing' | 'noteLate'>
}

/** One silent link may be a crash or a starved process. This many indicate a partition. */
const SILENT_LINKS_MIN = 2

/** How far a challenge raises the roll call number: more than the other side can open before it times out. */
const CHALLENGE_STEP = 256

export class RollCall {
  private readonly context: Context
  private readonly ports: RollCallPorts
  private readonly timeout: RollCallTimeout
  private newestSinceMs = Number.NEGATIVE_INFINITY
  /** The oldest local suspicion that still needs a roll call, and when one may be opened. */
  private deferred: { readonly sinceMs: number; openAtMs: number } | undefined
  /** No roll call has been opened since this node's last suspicion. */
  private hasUncoveredSuspicion = false
  private readonly pending = new Map<Uid, PendingAnswer>()
  /** Members that answered late since the last evaluation. */
  private readonly answeredLate: Uid[] = []
  private memberSinceMs: number | undefined
  private callAtAdmission = 0
  private trackedVersion = -1
  private notedCall = 0
  private trackedCall = 0
  private trackedMembers: readonly MemberEntry[] = []
  private timedOutSet: ReadonlySet<Uid> = new Set()
  private cachedSuspicions: SuspicionsBySubject | undefined
  /** The observers suspecting this node that were already challenged, and when the next challenge is due. */
  private challenged: ReadonlySet<Uid> = new Set()
  private challengeMs: number | undefined
  /**
   * Members that this node suspects but that pass for alive, with the time and back-off of the next roll
   * call.
   */
  private recheck: { readonly subjects: ReadonlySet<Uid>; dueMs: number; waitMs: number } | undefined

  constructor(context: Context, ports: RollCallPorts) {
    this.context = context
    this.ports = ports
    this.timeout = new RollCallTimeout(context, this.pending)
  }

  /**
   * Requests a roll call for a new local suspicion. Returns the number to write in this node's rows: a new
   * one, or the current one if the roll call is deferred or unnecessary.
   *
   * `cause` is the most severe new suspicion. `suspectCount` is the number of peers that this node suspects.
   */
  open(cause: 'silence' | 'gone' | 'stall', suspectCount: number): number {
    const { state, nowMs } = this.context
    // Stalls in a large cluster suggest overload. The stalled members' subjects are checked once those
    // members resume or become unreachable.
    if (cause === 'stall' && this.context.isLarge) return state.newest.rollCall
    this.noteCallIfLarge()
    this.hasUncoveredSuspicion = true
    if (!this.mayHaveUndetectedFailures(suspectCount)) return state.newest.rollCall
    const intervalMs = cause === 'stall' ? this.context.scaledDelayMs(PACE.stallUpdateMs) : this.intervalMs()
    // Of two members, one suspicion is a verdict. After a join, it stands only if the suspect owes an answer.
    const waitsForOthers =
      cause === 'gone' && this.suspects().size <= 1 && this.context.currentMembers().length > 2
    const openAtMs = waitsForOthers ? nowMs + GONE_WAIT_MS : this.newestSinceMs + intervalMs
    if (nowMs >= openAtMs) return state.newest.rollCall + 1
    if (this.deferred === undefined) this.deferred = { sinceMs: nowMs, openAtMs }
    else this.deferred.openAtMs = Math.min(this.deferred.openAtMs, openAtMs)
    return state.newest.rollCall
  }

  /** Whether a member may have failed together with all its observers, which only a roll call detects. */
  private mayHaveUndetectedFailures(suspectCount: number): boolean {
    const { observersMax } = this.context.settings
    const members = this.context.currentMembers().length
    if (this.hasJustJoined()) return false
    // Failures within a zone are correlated, so the estimate does not apply.
    if (this.context.memberCounts().zones > 1 && Math.max(suspectCount, this.suspicions().bySuspect.size) > 1)
      return true
    // This node's subjects are a small sample. Use it only if half are suspected, which suggests a minority
    // side.
    const own = suspectCount / observersMax
    const share = Math.max(own < 0.5 ? 0 : own, this.suspicions().bySuspect.size / members)
    return needsRollCall(members, share, observersMax)
  }

  /**
   * Whether this node joined so recently that its links may still be opening. In a mass join that takes
   * seconds. But a slow start does not explain links that have opened and then fallen silent.
   */
  private hasJustJoined(): boolean {
    const { nowMs, settings } = this.context
    const members = this.context.currentMembers().length
    if (members <= settings.observersMax + 1) return false
    if (nowMs >= (this.memberSinceMs ?? nowMs) + members * PACE.justJoinedMs) return false
    const silent = this.ports.silentPeers?.() ?? []
    return silent.filter((uid) => this.ports.isLinked(uid)).length < SILENT_LINKS_MIN
  }

  /** Opens the roll calls that are due, answers the newest one, and tracks which members owe an answer. */
  evaluate(): void {
    const { state, nowMs } = this.context
    if (this.memberSinceMs === undefined && this.context.selfEntry?.upNumber === 0)
      this.callAtAdmission = state.newest.rollCall
    this.memberSinceMs ??= nowMs
    this.noteCallIfLarge()
    this.noteLateMembers()
    if (this.deferred !== undefined && this.suspects().size > 1)
      this.deferred.openAtMs = Math.min(this.deferred.openAtMs, this.newestSinceMs + this.intervalMs())
    if (this.deferred !== undefined && nowMs >= this.deferred.openAtMs) {
      // Skip the deferred roll call if no suspect needs it any more. Beyond a full mesh it is expensive.
      const isSparse = this.context.currentMembers().length > this.context.settings.observersMax + 1
      if (isSparse && !this.doesAnySuspectNeedCall()) this.deferred = undefined
      else this.openNext()
    }
    this.challengeObservers()
    this.recheckAnswers()
    this.answer()
    this.track(state.newest.rollCall)
    if (this.pending.size === 0) return
    const askedSinceMs = nowMs - ASK_DIRECTLY_SHARE * this.timeout.timeoutMs()
    for (const { uid, asked, sinceMs } of this.pending.values())
      if (!asked && sinceMs < askedSinceMs + 1) this.ask(uid)
  }

  /**
   * Passes late members to `StaleObservers`: their suspicions may date from a time when they were
   * partitioned.
   */
  private noteLateMembers(): void {
    const { context, pending, answeredLate } = this
    if (!context.isLarge || pending.size + answeredLate.length === 0)
      return this.ports.staleObservers.noteLate([], [], this.timedOutSet)
    this.track(context.state.newest.rollCall)
    const { bySuspect } = this.suspicions()
    const owing = [...bySuspect.keys()].filter((uid) => this.isLate(pending.get(uid)))
    this.ports.staleObservers.noteLate(owing, answeredLate.splice(0), bySuspect)
  }

  get isOwed(): boolean {
    return this.pending.size > 0
  }

  /** Returns the members that owe an answer, and since when. */
  owed(): Iterable<Pick<PendingAnswer, 'uid' | 'heardMs' | 'sinceMs'>> {
    return this.pending.values()
  }

  owes(uid: Uid): boolean {
    return this.pending.has(uid)
  }

  private isLate(answer: PendingAnswer | undefined): boolean {
    const { nowMs, settings, isLarge } = this.context
    return answer !== undefined && isLarge && nowMs >= answer.heardMs + settings.rollCallTimeoutMs
  }

  private doesAnySuspectNeedCall(): boolean {
    const suspects = [...this.suspects().keys()]
    return this.context.isLarge ? suspects.some((uid) => this.mayHaveAnswered(uid)) : suspects.length > 0
  }

  /**
   * Answers the newest roll call. This also runs while rule evaluation is deferred, because other members'
   * timeouts are running.
   */
  answer(): void {
    const { state } = this.context
    const { rollCall } = state.newest
    this.noteCall()
    answerRollCall(this.context)
    if (rollCall !== this.trackedCall) this.track(rollCall)
  }

  /** Opens a challenge if an observer that this node hears has begun to suspect this node. */
  private challengeObservers(): void {
    const { context } = this
    const { status, confirmed } = context.verdicts
    const { suspectingSelf, own } = this.suspicions()
    if (suspectingSelf.length === 0 && this.challenged.size === 0 && this.challengeMs === undefined) return
    // An observer that cannot be reached at all is challenged only once it is heard again.
    const isHeard = (uid: Uid): boolean => !own.has(uid) && (!status.has(uid) || confirmed.has(uid))
    // In a large cluster, skip observers that just recovered: they are about to withdraw their suspicions.
    const justRecovered = context.isLarge ? this.ports.staleObservers.all() : undefined
    const heard = suspectingSelf.filter((uid) => isHeard(uid) && justRecovered?.has(uid) !== true)
    const known = heard.filter((uid) => this.challenged.has(uid))
    if (known.length === heard.length || !this.mayHaveUndetectedFailures(0)) {
      this.challenged = new Set(known)
      this.challengeMs = undefined
      return
    }
    this.challengeMs ??= Math.max(context.nowMs + CHALLENGE_DELAY_MS, this.newestSinceMs + this.intervalMs())
    if (context.nowMs >= this.challengeMs) this.challengeMs = this.deferredUntilMs() ?? this.challengeMs
    if (context.nowMs < this.challengeMs) return
    this.challenged = new Set(heard)
    this.challengeMs = undefined
    this.openNext(CHALLENGE_STEP)
  }

  /**
   * Repeats the roll call while this node suspects a member that has answered the newest one. Both sides of a
   * partition use the same numbers, so the answer may predate the suspicion. With few observers, it would
   * hide the failure forever.
   */
  private recheckAnswers(): void {
    const { context } = this
    const { own } = this.suspicions()
    const subjects = [...own].filter((uid) => this.mayHaveAnswered(uid) && this.passesForAlive(uid))
    const isSoleObserver = subjects.some((uid) => this.watchesAlone(uid))
    if (subjects.length === 0 || !(isSoleObserver || this.mayHaveUndetectedFailures(own.size))) {
      this.recheck = undefined
      return
    }
    const isKnown = subjects.every((uid) => this.recheck?.subjects.has(uid))
    if (this.recheck === undefined || !isKnown) {
      const waitMs = Math.max(RECHECK_MS, this.intervalMs())
      this.recheck = { subjects: new Set(subjects), dueMs: context.nowMs + waitMs, waitMs }
    }
    if (context.nowMs >= this.recheck.dueMs) this.recheck.dueMs = this.deferredUntilMs() ?? this.recheck.dueMs
    if (context.nowMs < this.recheck.dueMs) return
    this.recheck.waitMs = Math.min(RECHECK_MS_MAX, 2 * this.recheck.waitMs)
    this.recheck.dueMs = context.nowMs + this.recheck.waitMs
    this.openNext()
  }

  /**
   * False for removed members and, in a large cluster, for those that the open roll call will decide on
   * anyway.
   */
  private mayHaveAnswered(uid: Uid): boolean {
    return (
      this.context.state.currentMember(uid) !== undefined && !(this.context.isLarge && this.pending.has(uid))
    )
  }

  /**
   * Returns when to retry a low-priority roll call (about a link, or after a local pause), or undefined if it
   * may open now. A large cluster defers it during the rate limit and while a partition heals.
   */
  deferredUntilMs(): number | undefined {
    const { nowMs, isLarge } = this.context
    if (!isLarge) return undefined
    this.noteCall()
    const waits =
      nowMs < this.newestSinceMs + this.intervalMs() || this.ports.staleObservers.isPartitionHealing()
    return waits ? nowMs + RECHECK_MS : undefined
  }

  /**
   * Whether this node is the member's only healthy observer. A single suspicion never outweighs an answer to
   * the newest roll call, however old.
   */
  private watchesAlone(uid: Uid): boolean {
    const { overlay, verdicts, self } = this.context
    return overlay.observersOf(uid).every((observer) => observer === self || verdicts.status.has(observer))
  }

  /**
   * Whether an old answer keeps the member reachable. Under `any` that happens only indirectly: a node that
   * suspects two members that have answered is considered at fault, even if they crashed afterwards.
   */
  private passesForAlive(uid: Uid): boolean {
    const { settings, verdicts } = this.context
    if (settings.aggregation !== 'any') return !verdicts.status.has(uid)
    return this.hasUncoveredSuspicion && !this.pending.has(uid) && verdicts.faulty.has(this.context.self)
  }

  /**
   * Acts once if the answer of a linked member is slow. A digest starts a full sync with it. In a large
   * cluster, only directly probed members get one, and gossip may add a link to the others (rule D2 in
   * `docs/internals/membership-protocol.md`). Members published as unreachable are skipped: they all return
   * at once when a partition heals, and gossip reaches them.
   */
  ask(uid: Uid): void {
    const { context } = this
    const answer = this.pending.get(uid)
    if (answer === undefined || answer.asked || context.publishedStatus.get(uid) === 'unreachable') return
    if (!this.ports.isLinked(uid)) return
    if (context.nowMs < answer.sinceMs + ASK_DIRECTLY_SHARE * this.timeout.timeoutMs()) return
    answer.asked = true
    // Digests would wait in the links across a partition, and each would cost a full sync when it heals.
    const member = context.state.currentMember(uid)
    const isProbed = member !== undefined && context.dialTargets.isTarget('rollCall', member.address)
    if (context.isLarge && !isProbed) this.ports.answerIsSlow?.(uid)
    else context.send(uid, context.digestMessage())
  }

  /** Returns the members whose answer has timed out; the same set until it changes. */
  timedOut(): ReadonlySet<Uid> {
    const { nowMs } = this.context
    if (this.pending.size + this.timedOutSet.size === 0) return this.timedOutSet
    const dueMs = this.dueTimes()
    const timedOut: Uid[] = []
    const { isLarge } = this.context
    for (const answer of this.pending.values()) {
      answer.isOverdue = nowMs >= dueMs(answer) || (isLarge && answer.isOverdue)
      if (answer.isOverdue) timedOut.push(answer.uid)
    }
    if (timedOut.length !== this.timedOutSet.size || timedOut.some((uid) => !this.timedOutSet.has(uid)))
      this.timedOutSet = new Set(timedOut)
    return this.timedOutSet
  }

  /** Returns the members to dial before their answers time out, because no observer on this side watches them. */
  unobserved(): ReadonlySet<Uid> {
    return this.timeout.unobserved()
  }

  /**
   * Whether the member owes only a roll call that has just arrived. Without this grace period, each roll call
   * would briefly make it look silent. A roll call that came with this node's admission is not new.
   */
  isAnswering(uid: Uid): boolean {
    const answer = this.pending.get(uid)
    if (answer === undefined || answer.call <= this.callAtAdmission) return false
    return this.context.nowMs < answer.sinceMs + ANSWERS_WITHIN_MS
  }

  /** Whether any observer reports the member unreachable. */
  isSuspected(uid: Uid): boolean {
    return this.suspicions().bySuspect.has(uid)
  }

  /**
   * Returns a function that gives the deadline of a pending answer. A member gets longer if it is not
   * suspected and this node sees no sign of a partition: it is then probably on an overloaded host.
   */
  private dueTimes(): (answer: PendingAnswer) => number {
    const timeoutMs = this.timeout.timeoutMs()
    const { bySuspect } = this.suspicions()
    const inboundLost = this.suspicions().inboundLost()
    const unsuspectedTimeoutMs = this.unsuspectedTimeoutMs(inboundLost)
    const hasTwoTimeouts = bySuspect.size > 0 && unsuspectedTimeoutMs !== timeoutMs
    const dueMs = this.timeout.dueTimes()
    return ({ uid, sinceMs }) =>
      Math.max(
        dueMs(sinceMs),
        hasTwoTimeouts && (bySuspect.has(uid) || inboundLost.has(uid)) ? 0 : sinceMs + unsuspectedTimeoutMs,
      )
  }

  /** Returns the earliest deadline for answers to a roll call that started at `sinceMs`. */
  answersDueMs(sinceMs: number): number {
    return this.timeout.dueTimes()(sinceMs)
  }

  /** Returns the timeout for members that are not suspected. */
  private unsuspectedTimeoutMs(inboundLost: ReadonlySet<Uid>): number {
    const { nowMs, settings, isLarge, worstLagMs } = this.context
    const timeoutMs = this.timeout.timeoutMs()
    if (this.suspicions().mayBePartitioned && !this.hasJustJoined()) return timeoutMs
    for (const uid of inboundLost)
      if (nowMs >= (this.pending.get(uid)?.sinceMs ?? nowMs) + timeoutMs) return timeoutMs
    return Math.max(
      timeoutMs,
      settings.rollCallTimeoutMs * UNSUSPECTED_TIMEOUT_FACTOR + (isLarge ? worstLagMs * ROUND_TRIP_HOPS : 0),
    )
  }

  private suspicions(): SuspicionsBySubject {
    if (this.cachedSuspicions?.version !== this.context.state.rowsVersion)
      this.cachedSuspicions = new SuspicionsBySubject(this.context)
    return this.cachedSuspicions
  }

  /** Whether a member without a verdict still owes an answer and has time left. */
  isOpen(): boolean {
    const { nowMs, verdicts } = this.context
    if (this.pending.size === 0) return false
    const dueMs = this.timeout.dueTimes()
    for (const [uid, { sinceMs }] of this.pending) {
      if (!verdicts.status.has(uid) && nowMs < dueMs(sinceMs)) return true
    }
    return false
  }

  /**
   * Returns the suspects not yet published as unreachable, each with the number of observers that suspect it.
   */
  suspects(): ReadonlyMap<Uid, number> {
    return this.context.publishedStatus.size === 0
      ? this.context.state.suspicionCounts.bySuspect
      : this.suspicions().suspects()
  }

  /** Extends the timeouts by a local pause, so that no peer is blamed for it. */
  discountPause(gapMs: number): void {
    this.timeout.discountPause(gapMs)
    for (const answer of this.pending.values())
      answer.sinceMs = Math.min(this.context.nowMs, answer.sinceMs + gapMs)
  }

  nextDeadline(): number | undefined {
    let deadline = earliest(this.deferred?.openAtMs, this.challengeMs, this.recheck?.dueMs)
    const { nowMs } = this.context
    if (this.pending.size === 0) return deadline
    const baseDueMs = this.timeout.dueTimes()
    const timeoutMs = this.timeout.timeoutMs()
    const dueMs = this.dueTimes()
    for (const answer of this.pending.values()) {
      const { sinceMs, asked } = answer
      const askMs = asked ? undefined : sinceMs + ASK_DIRECTLY_SHARE * timeoutMs
      const atMs = nextAfter(nowMs, nextAfter(nowMs, askMs, baseDueMs(sinceMs)), dueMs(answer))
      if (atMs !== undefined && (deadline === undefined || atMs < deadline)) deadline = atMs
    }
    return deadline
  }

  /**
   * Schedules an idle step while a large cluster awaits answers. Only a missed deadline reveals event loop
   * lag. The interval must not grow with lag: the time before the deadline counts against the other members.
   */
  nextPulseMs(): number | undefined {
    const { nowMs, isLarge } = this.context
    return isLarge && this.pending.size > this.timedOutSet.size ? nowMs + LAG_PULSE_MS : undefined
  }

  private intervalMs(): number {
    return this.context.scaledDelayMs(PACE.rollCallMs)
  }

  /**
   * Registers an incoming roll call before deciding on a new one. On a busy node, both often fall in one
   * step, and every relaying node would otherwise raise the number again.
   */
  private noteCallIfLarge(): void {
    if (this.context.isLarge) this.noteCall()
  }

  private noteCall(): void {
    const { nowMs, state } = this.context
    if (state.newest.rollCall <= this.notedCall) return
    this.notedCall = state.newest.rollCall
    this.newestSinceMs = nowMs
    this.hasUncoveredSuspicion = false
    if (this.deferred === undefined) return
    if (nowMs >= this.deferred.sinceMs + ROLL_CALL_SPREAD_MS) this.deferred = undefined
    else this.deferred.openAtMs = Math.max(this.deferred.openAtMs, nowMs + this.intervalMs())
  }

  private openNext(step = 1): void {
    const { state } = this.context
    this.deferred = undefined
    openRollCall(this.context, state.newest.rollCall + step)
  }

  private track(newest: number): void {
    const { state } = this.context
    const members = this.context.currentMembers()
    // There has never been a roll call.
    if (newest === 0) return
    if (newest !== this.trackedCall || members !== this.trackedMembers) {
      for (const uid of this.pending.keys())
        if (state.currentMember(uid) === undefined) this.pending.delete(uid)
      for (const { uid } of members) this.trackMember(uid, newest)
    } else if (state.rollCallVersion !== this.trackedVersion) {
      for (const uid of this.pending.keys()) this.trackMember(uid, newest)
    }
    this.trackedCall = newest
    this.notedCall = newest
    this.trackedMembers = members
    this.trackedVersion = state.rollCallVersion
  }

  /** Creates, renews or clears the member's pending answer. */
  private trackMember(uid: Uid, newest: number): void {
    const { state, self, nowMs } = this.context
    const answered = state.answeredBy(uid)
    const answer = this.pending.get(uid)
    if (uid !== self && answered < (answer?.call ?? 0)) return
    if (this.isLate(answer)) this.answeredLate.push(uid)
    if (uid !== self && answered < newest)
      this.pending.set(uid, {
        uid,
        call: newest,
        sinceMs: nowMs,
        heardMs: nowMs,
        asked: false,
        isOverdue: false,
      })
    else if (this.pending.delete(uid)) this.timeout.answered()
  }
}

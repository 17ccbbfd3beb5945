/**
 * A roll call is a cluster-wide liveness probe. It finds members that no observer on this side suspects,
 * because all their observers are behind the same partition.
 *
 * A new suspicion opens one by raising a counter in the replicated state. Each member answers by copying the
 * number into its presence. A member's timeout runs from the oldest roll call that it owes, so new ones do
 * not extend it. A roll call continues if its opener fails.
 *
 * Every answer reaches every member, so roll calls are rate-limited, and one serves all waiting suspicions.
 * The roll call for a single process that its host reports gone is delayed too, so that the answers do not
 * hold up the verdict.
 *
 * Roll calls also detect one-way partitions. A suspected node opens a *challenge*: a roll call with a number
 * that the other side cannot reach by counting. An observer that answers hears the node by some path, so only
 * a link is bad. One that does not becomes unreachable, and both sides see the same partition.
 */

import { type Env, earliest, nextAfter } from '../context/context.js'
import type { Uid } from '../model/address.js'
import type { MemberEntry } from '../model/model.js'
import { PACE } from '../model/pacing.js'
import { AnswerTime, HOPS } from './roll-call-timeout.js'
import type { Returns } from './stale-observers.js'
import { Accusations } from './suspicions-by-subject.js'

interface Debt {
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
  readonly returns: Pick<Returns, 'unsettled' | 'areManyBack' | 'noteLate'>
}

/**
 * After this fraction of the roll call timeout, linked members that owe an answer are asked directly. A
 * partition may have broken every gossip path to them.
 */
const ASK_AT = 0.5

/**
 * The time a roll call takes to spread. One that arrives this long after a suspicion was opened after it, and
 * covers it.
 */
const SPREAD_MS = 100

/** Delay of the roll call for a single crashed process, so that one roll call serves all its observers. */
const GONE_WAIT_MS = 2 * SPREAD_MS

/**
 * Multiplies the roll call timeout for members that are not suspected. The result should stay below
 * `stableAfterMs`.
 */
const SLOW_TIMES = 3

/** Interval of the idle steps that measure event loop lag during a roll call in a large cluster. */
const PULSE_MS = 250

/** No roll call is opened if the expected number of undetected failures is at most this. */
const HIDDEN_MAX = 0.001

/** How far a challenge raises the roll call number: more than the other side can open before it times out. */
const CHALLENGE = 256

/**
 * Delay before a challenge. While a partition heals, stale suspicions arrive shortly before their withdrawal.
 */
const TAKEN_BACK_MS = 200

/** The time a roll call answer takes to arrive by gossip in a healthy cluster. */
export const ANSWERS_WITHIN_MS = 500

/**
 * Interval between roll calls for a member that this node suspects but that passes for alive. Doubles each
 * time, up to the maximum.
 */
const DOUBT_MS = 2000
const DOUBT_MS_MAX = 60_000

export class RollCall {
  private readonly env: Env
  private readonly ports: RollCallPorts
  private readonly answerTime: AnswerTime
  private newestSinceMs = Number.NEGATIVE_INFINITY
  /** The oldest local suspicion that still needs a roll call, and when one may be opened. */
  private awaited: { readonly sinceMs: number; callMs: number } | undefined
  /** No roll call has been opened since this node's last suspicion. */
  private isUncalled = false
  private readonly debts = new Map<Uid, Debt>()
  /** Members that answered late since the last evaluation. */
  private readonly latecomers: Uid[] = []
  private memberSinceMs: number | undefined
  private trackedVersion = -1
  private notedCall = 0
  private trackedCall = 0
  private trackedMembers: readonly MemberEntry[] = []
  private unheardSet: ReadonlySet<Uid> = new Set()
  private accused: Accusations | undefined
  /** The observers suspecting this node that were already challenged, and when the next challenge is due. */
  private challenged: ReadonlySet<Uid> = new Set()
  private challengeMs: number | undefined
  /**
   * Members that this node suspects but that pass for alive, with the time and back-off of the next roll
   * call.
   */
  private doubt: { readonly subjects: ReadonlySet<Uid>; dueMs: number; waitMs: number } | undefined

  constructor(env: Env, ports: RollCallPorts) {
    this.env = env
    this.ports = ports
    this.answerTime = new AnswerTime(env, this.debts)
  }

  /**
   * Requests a roll call for a new local suspicion. Returns the number to write in this node's rows: a new
   * one, or the current one if the roll call is deferred or unnecessary.
   *
   * `cause` is the most severe new suspicion. `suspectCount` is the number of peers that this node suspects.
   */
  open(cause: 'silence' | 'gone' | 'stall', accused: number): number {
    const { state, nowMs } = this.env
    // Stalls in a large cluster suggest overload. The stalled members' subjects are checked once those
    // members resume or become unreachable.
    if (cause === 'stall' && this.env.isLarge) return state.newest.rollCall
    this.noteCallIfLarge()
    this.isUncalled = true
    if (!this.mayHideOthers(accused)) return state.newest.rollCall
    const intervalMs = cause === 'stall' ? this.env.pauseMs(PACE.stallTellMs) : this.intervalMs()
    const callMs =
      cause === 'gone' && this.suspects().size <= 1 ? nowMs + GONE_WAIT_MS : this.newestSinceMs + intervalMs
    if (nowMs >= callMs) return state.newest.rollCall + 1
    if (this.awaited === undefined) this.awaited = { sinceMs: nowMs, callMs }
    else this.awaited.callMs = Math.min(this.awaited.callMs, callMs)
    return state.newest.rollCall
  }

  /**
   * Whether a member may have failed together with all its observers, which only a roll call detects. If a
   * fraction g of N members is missing, the expected number of such members is N * g^(K + 1).
   */
  private mayHideOthers(accused: number): boolean {
    const { observersMax } = this.env.settings
    const members = this.env.living().length
    if (members <= observersMax + 1) return true
    if (this.isNew()) return false
    // Failures within a zone are correlated, so the estimate does not apply.
    if (this.env.census().zones > 1 && Math.max(accused, this.accusations().silent.size) > 1) return true
    // This node's subjects are a small sample. Use it only if half are suspected, which suggests a minority
    // side.
    const own = accused / observersMax
    const share = Math.max(own < 0.5 ? 0 : own, this.accusations().silent.size / members)
    return members * share ** (observersMax + 1) > HIDDEN_MAX
  }

  /**
   * Whether this node joined so recently that its links may still be opening. In a mass join that takes
   * seconds.
   */
  private isNew(): boolean {
    const { nowMs, settings } = this.env
    const members = this.env.living().length
    return members > settings.observersMax + 1 && nowMs < (this.memberSinceMs ?? nowMs) + members * PACE.newMs
  }

  /** Opens the roll calls that are due, answers the newest one, and tracks which members owe an answer. */
  attend(): void {
    const { state, nowMs } = this.env
    this.memberSinceMs ??= nowMs
    this.noteCallIfLarge()
    this.tellOfLate()
    if (this.awaited !== undefined && this.suspects().size > 1)
      this.awaited.callMs = Math.min(this.awaited.callMs, this.newestSinceMs + this.intervalMs())
    if (this.awaited !== undefined && nowMs >= this.awaited.callMs) {
      // Skip the deferred roll call if no suspect needs it any more. Beyond a full mesh it is expensive.
      const isSparse = this.env.living().length > this.env.settings.observersMax + 1
      if (isSparse && !this.isAnySuspectUncalled()) this.awaited = undefined
      else this.callAgain()
    }
    this.challengeAccusers()
    this.doubtAnswers()
    this.answer()
    this.track(state.newest.rollCall)
    if (this.debts.size === 0) return
    const askedSinceMs = nowMs - ASK_AT * this.answerTime.timeoutMs()
    for (const { uid, asked, sinceMs } of this.debts.values())
      if (!asked && sinceMs < askedSinceMs + 1) this.ask(uid)
  }

  /**
   * Passes late members to `StaleObservers`: their suspicions may date from a time when they were
   * partitioned.
   */
  private tellOfLate(): void {
    const { env, debts, latecomers } = this
    if (!env.isLarge || debts.size + latecomers.length === 0)
      return this.ports.returns.noteLate([], [], this.unheardSet)
    this.track(env.state.newest.rollCall)
    const { silent } = this.accusations()
    const owing = [...silent.keys()].filter((uid) => this.isLate(debts.get(uid)))
    this.ports.returns.noteLate(owing, latecomers.splice(0), silent)
  }

  get isOwed(): boolean {
    return this.debts.size > 0
  }

  /** Returns the members that owe an answer, and since when. */
  owed(): Iterable<Pick<Debt, 'uid' | 'heardMs' | 'sinceMs'>> {
    return this.debts.values()
  }

  owes(uid: Uid): boolean {
    return this.debts.has(uid)
  }

  private isLate(debt: Debt | undefined): boolean {
    const { nowMs, settings, isLarge } = this.env
    return debt !== undefined && isLarge && nowMs >= debt.heardMs + settings.rollCallTimeoutMs
  }

  private isAnySuspectUncalled(): boolean {
    const suspects = [...this.suspects().keys()]
    return this.env.isLarge ? suspects.some((uid) => this.mayHaveAnswered(uid)) : suspects.length > 0
  }

  /**
   * Answers the newest roll call. This also runs while rule evaluation is deferred, because other members'
   * timeouts are running.
   */
  answer(): void {
    const { state } = this.env
    const { rollCall } = state.newest
    this.noteCall()
    const own = state.ownPresence
    if (own.rollCall < rollCall) state.putPresence({ ...own, rollCall })
    if (rollCall !== this.trackedCall) this.track(rollCall)
  }

  /** Opens a challenge if an observer that this node hears has begun to suspect this node. */
  private challengeAccusers(): void {
    const { env } = this
    const { status, confirmed } = env.verdicts
    const { accusers, own } = this.accusations()
    if (accusers.length === 0 && this.challenged.size === 0 && this.challengeMs === undefined) return
    // An observer that cannot be reached at all is challenged only once it is heard again.
    const isHeard = (uid: Uid): boolean => !own.has(uid) && (!status.has(uid) || confirmed.has(uid))
    // In a large cluster, skip observers that just recovered: they are about to withdraw their suspicions.
    const justBack = env.isLarge ? this.ports.returns.unsettled() : undefined
    const heard = accusers.filter((uid) => isHeard(uid) && justBack?.has(uid) !== true)
    const known = heard.filter((uid) => this.challenged.has(uid))
    if (known.length === heard.length || !this.mayHideOthers(0)) {
      this.challenged = new Set(known)
      this.challengeMs = undefined
      return
    }
    this.challengeMs ??= Math.max(env.nowMs + TAKEN_BACK_MS, this.newestSinceMs + this.intervalMs())
    if (env.nowMs >= this.challengeMs) this.challengeMs = this.putOffMs() ?? this.challengeMs
    if (env.nowMs < this.challengeMs) return
    this.challenged = new Set(heard)
    this.challengeMs = undefined
    this.callAgain(CHALLENGE)
  }

  /**
   * Repeats the roll call while this node suspects a member that has answered the newest one. Both sides of a
   * partition use the same numbers, so the answer may predate the suspicion. With few observers, it would
   * hide the failure forever.
   */
  private doubtAnswers(): void {
    const { env } = this
    const { own } = this.accusations()
    const subjects = [...own].filter((uid) => this.mayHaveAnswered(uid) && this.passesForAlive(uid))
    const isLeftToThis = subjects.some((uid) => this.watchesAlone(uid))
    if (subjects.length === 0 || !(isLeftToThis || this.mayHideOthers(own.size))) {
      this.doubt = undefined
      return
    }
    const isKnown = subjects.every((uid) => this.doubt?.subjects.has(uid))
    if (this.doubt === undefined || !isKnown) {
      const waitMs = Math.max(DOUBT_MS, this.intervalMs())
      this.doubt = { subjects: new Set(subjects), dueMs: env.nowMs + waitMs, waitMs }
    }
    if (env.nowMs >= this.doubt.dueMs) this.doubt.dueMs = this.putOffMs() ?? this.doubt.dueMs
    if (env.nowMs < this.doubt.dueMs) return
    this.doubt.waitMs = Math.min(DOUBT_MS_MAX, 2 * this.doubt.waitMs)
    this.doubt.dueMs = env.nowMs + this.doubt.waitMs
    this.callAgain()
  }

  /**
   * False for removed members and, in a large cluster, for those that the open roll call will decide on
   * anyway.
   */
  private mayHaveAnswered(uid: Uid): boolean {
    return this.env.state.living(uid) !== undefined && !(this.env.isLarge && this.debts.has(uid))
  }

  /**
   * Returns when to retry a low-priority roll call (about a link, or after a local pause), or undefined if it
   * may open now. A large cluster defers it during the rate limit and while a partition heals.
   */
  putOffMs(): number | undefined {
    const { nowMs, isLarge } = this.env
    if (!isLarge) return undefined
    this.noteCall()
    const waits = nowMs < this.newestSinceMs + this.intervalMs() || this.ports.returns.areManyBack()
    return waits ? nowMs + DOUBT_MS : undefined
  }

  /**
   * Whether this node is the member's only healthy observer. A single suspicion never outweighs an answer to
   * the newest roll call, however old.
   */
  private watchesAlone(uid: Uid): boolean {
    const { overlay, verdicts, self } = this.env
    return overlay.observersOf(uid).every((observer) => observer === self || verdicts.status.has(observer))
  }

  /**
   * Whether an old answer keeps the member reachable. Under `any` that happens only indirectly: a node that
   * suspects two members that have answered is considered at fault, even if they crashed afterwards.
   */
  private passesForAlive(uid: Uid): boolean {
    const { settings, verdicts } = this.env
    if (settings.aggregation !== 'any') return !verdicts.status.has(uid)
    return this.isUncalled && !this.debts.has(uid) && verdicts.culprits.has(this.env.self)
  }

  /**
   * Asks a linked member directly, once, if its answer is slow. The digest mismatch starts a full sync.
   * Members published as unreachable are skipped: they all return at once when a partition heals, and gossip
   * reaches them.
   */
  ask(uid: Uid): void {
    const { env } = this
    const debt = this.debts.get(uid)
    if (debt === undefined || debt.asked || env.told.get(uid) === 'unreachable') return
    if (env.nowMs < debt.sinceMs + ASK_AT * this.answerTime.timeoutMs() || !this.ports.isLinked(uid)) return
    debt.asked = true
    const { high, low } = env.state.digest
    env.send(uid, { type: 'digest', high, low })
  }

  /** Returns the members whose answer has timed out; the same set until it changes. */
  unheard(): ReadonlySet<Uid> {
    const { nowMs } = this.env
    if (this.debts.size + this.unheardSet.size === 0) return this.unheardSet
    const dueMs = this.dueTimes()
    const unheard: Uid[] = []
    const { isLarge } = this.env
    for (const debt of this.debts.values()) {
      debt.isOverdue = nowMs >= dueMs(debt) || (isLarge && debt.isOverdue)
      if (debt.isOverdue) unheard.push(debt.uid)
    }
    if (unheard.length !== this.unheardSet.size || unheard.some((uid) => !this.unheardSet.has(uid)))
      this.unheardSet = new Set(unheard)
    return this.unheardSet
  }

  /**
   * Whether the member owes only a roll call that has just arrived. Without this grace period, each roll call
   * would briefly make it look silent.
   */
  isAnswering(uid: Uid): boolean {
    const debt = this.debts.get(uid)
    return debt !== undefined && this.env.nowMs < debt.sinceMs + ANSWERS_WITHIN_MS
  }

  /** Whether any observer reports the member unreachable. */
  isAccused(uid: Uid): boolean {
    return this.accusations().silent.has(uid)
  }

  /**
   * Returns a function that gives the deadline of a pending answer. A member gets longer if it is not
   * suspected and this node sees no sign of a partition: it is then probably on an overloaded host.
   */
  private dueTimes(): (debt: Debt) => number {
    const timeoutMs = this.answerTime.timeoutMs()
    const { silent } = this.accusations()
    const deaf = this.accusations().deaf()
    const slowMs = this.slowMs(deaf)
    const hasDoubts = silent.size > 0 && slowMs !== timeoutMs
    const dueMs = this.answerTime.dueTimes()
    return ({ uid, sinceMs }) =>
      Math.max(dueMs(sinceMs), hasDoubts && (silent.has(uid) || deaf.has(uid)) ? 0 : sinceMs + slowMs)
  }

  /** Returns the earliest deadline for answers to a roll call that started at `sinceMs`. */
  answersDueMs(sinceMs: number): number {
    return this.answerTime.dueTimes()(sinceMs)
  }

  /** Returns the timeout for members that are not suspected. */
  private slowMs(deaf: ReadonlySet<Uid>): number {
    const { nowMs, settings, isLarge, worstLagMs } = this.env
    const patienceMs = this.answerTime.timeoutMs()
    if (this.accusations().isCutOff && !this.isNew()) return patienceMs
    for (const uid of deaf)
      if (nowMs >= (this.debts.get(uid)?.sinceMs ?? nowMs) + patienceMs) return patienceMs
    return Math.max(patienceMs, settings.rollCallTimeoutMs * SLOW_TIMES + (isLarge ? worstLagMs * HOPS : 0))
  }

  private accusations(): Accusations {
    if (this.accused?.version !== this.env.state.rowsVersion) this.accused = new Accusations(this.env)
    return this.accused
  }

  /** Whether a member without a verdict still owes an answer and has time left. */
  isOpen(): boolean {
    const { nowMs, verdicts } = this.env
    if (this.debts.size === 0) return false
    const dueMs = this.answerTime.dueTimes()
    for (const [uid, { sinceMs }] of this.debts) {
      if (!verdicts.status.has(uid) && nowMs < dueMs(sinceMs)) return true
    }
    return false
  }

  /**
   * Returns the suspects not yet published as unreachable, each with the number of observers that suspect it.
   */
  suspects(): ReadonlyMap<Uid, number> {
    return this.env.told.size === 0 ? this.env.state.tally.silent : this.accusations().suspects()
  }

  /** Extends the timeouts by a local pause, so that no peer is blamed for it. */
  excuse(gapMs: number): void {
    this.answerTime.excuse(gapMs)
    for (const debt of this.debts.values()) debt.sinceMs = Math.min(this.env.nowMs, debt.sinceMs + gapMs)
  }

  nextDeadline(): number | undefined {
    let deadline = earliest(this.awaited?.callMs, this.challengeMs, this.doubt?.dueMs)
    const { nowMs } = this.env
    if (this.debts.size === 0) return deadline
    const openMs = this.answerTime.dueTimes()
    const timeoutMs = this.answerTime.timeoutMs()
    const dueMs = this.dueTimes()
    for (const debt of this.debts.values()) {
      const { sinceMs, asked } = debt
      const askMs = asked ? undefined : sinceMs + ASK_AT * timeoutMs
      const atMs = nextAfter(nowMs, nextAfter(nowMs, askMs, openMs(sinceMs)), dueMs(debt))
      if (atMs !== undefined && (deadline === undefined || atMs < deadline)) deadline = atMs
    }
    return deadline
  }

  /**
   * Schedules an idle step while a large cluster awaits answers. Only a missed deadline reveals event loop
   * lag.
   */
  nextPulseMs(): number | undefined {
    const { nowMs, isLarge } = this.env
    return isLarge && this.debts.size > this.unheardSet.size ? nowMs + PULSE_MS : undefined
  }

  private intervalMs(): number {
    return this.env.pauseMs(PACE.rollCallMs)
  }

  /**
   * Registers an incoming roll call before deciding on a new one. On a busy node, both often fall in one
   * step, and every relaying node would otherwise raise the number again.
   */
  private noteCallIfLarge(): void {
    if (this.env.isLarge) this.noteCall()
  }

  private noteCall(): void {
    const { nowMs, state } = this.env
    if (state.newest.rollCall <= this.notedCall) return
    this.notedCall = state.newest.rollCall
    this.newestSinceMs = nowMs
    this.isUncalled = false
    if (this.awaited === undefined) return
    if (nowMs >= this.awaited.sinceMs + SPREAD_MS) this.awaited = undefined
    else this.awaited.callMs = Math.max(this.awaited.callMs, nowMs + this.intervalMs())
  }

  private callAgain(step = 1): void {
    const { state } = this.env
    this.awaited = undefined
    state.putPresence({ ...state.ownPresence, rollCall: state.newest.rollCall + step })
  }

  private track(newest: number): void {
    const { state } = this.env
    const living = this.env.living()
    // There has never been a roll call.
    if (newest === 0) return
    if (newest !== this.trackedCall || living !== this.trackedMembers) {
      for (const uid of this.debts.keys()) if (state.living(uid) === undefined) this.debts.delete(uid)
      for (const { uid } of living) this.reckon(uid, newest)
    } else if (state.rollCallVersion !== this.trackedVersion) {
      for (const uid of this.debts.keys()) this.reckon(uid, newest)
    }
    this.trackedCall = newest
    this.notedCall = newest
    this.trackedMembers = living
    this.trackedVersion = state.rollCallVersion
  }

  /** Creates, renews or clears the member's pending answer. */
  private reckon(uid: Uid, newest: number): void {
    const { state, self, nowMs } = this.env
    const answered = state.presences.get(uid)?.rollCall ?? 0
    const debt = this.debts.get(uid)
    if (uid !== self && answered < (debt?.call ?? 0)) return
    if (this.isLate(debt)) this.latecomers.push(uid)
    if (uid !== self && answered < newest)
      this.debts.set(uid, {
        uid,
        call: newest,
        sinceMs: nowMs,
        heardMs: nowMs,
        asked: false,
        isOverdue: false,
      })
    else if (this.debts.delete(uid)) this.answerTime.answered()
  }
}

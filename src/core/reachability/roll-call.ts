/**
 * Roll calls: a new suspicion opens one, whoever learns of it answers by stamping its presence, and who has left one
 * unanswered for its whole time is unheard. The time runs per member from the oldest call it owes, so that new calls, however
 * many, do not put it off. A call outlives whoever has opened it.
 *
 * In a call everybody hears of everybody, and a cut raises thousands of suspicions: a suspicion that comes soon after a call
 * waits, and one more call is for all that have come meanwhile. So does the suspicion of a single process that is gone by the word of
 * its own machine: most likely nobody else is missing, and the verdict must not stand in line behind all those answers.
 *
 * A call also finds out who is deaf: whoever is accused, and lives, calls for itself, by a number that those who do not hear it cannot reach
 * by counting on. Who answers hears it, by whatever way, and the accusation is about a link. Who does not is taken for what it takes others
 * for: a way that is open in one direction only is a cut, and both its sides see the same one.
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
  /** The oldest call left unanswered. */
  readonly call: number
  sinceMs: number
  /** The same, whatever time was not ours. */
  readonly heardMs: number
  /** It has been asked itself. */
  asked: boolean
  /** Its time is up. In a large cluster it stays so, though that time grows when turns come late. */
  isOverdue: boolean
}

export interface RollCallPorts {
  isLinked(uid: Uid): boolean
  readonly returns: Pick<Returns, 'unsettled' | 'areManyBack' | 'noteLate'>
}

/** Part of its time after which a call is put to those themselves who have not answered and are linked: behind a cut news may have no other way. */
const ASK_AT = 0.5

/** A call that is heard so long after a suspicion was opened by somebody after it, and serves it too. */
const SPREAD_MS = 100

/** So that the first call after a death serves all who suspect it. */
const GONE_WAIT_MS = 2 * SPREAD_MS

/** Whoever is not accused by anybody has so many times as long to answer: less than strategies wait before they decide. */
const SLOW_TIMES = 3

const PULSE_MS = 250

/** So many members may stay hidden in the mean. */
const HIDDEN_MAX = 0.001

/** By so many a call runs ahead that is to find out who is deaf; more than suspicions on the other side open while it waits for answers. */
const CHALLENGE = 256

/** While a cut heals, each side hears of what the other has held against it until a moment ago. */
const TAKEN_BACK_MS = 200

/** Through gossip, where nothing is in the way. */
export const ANSWERS_WITHIN_MS = 500

/** Between calls for whoever this node does not hear, and others take for alive: less each time. */
const DOUBT_MS = 2000
const DOUBT_MS_MAX = 60_000

export class RollCall {
  private readonly env: Env
  private readonly ports: RollCallPorts
  private readonly answerTime: AnswerTime
  private newestSinceMs = Number.NEGATIVE_INFINITY
  /** The oldest suspicion of this node that no call has followed yet, and when one may. */
  private awaited: { readonly sinceMs: number; callMs: number } | undefined
  /** No call has followed the last suspicion of this node. */
  private isUncalled = false
  private readonly debts = new Map<Uid, Debt>()
  /** Those that have answered late, since the rules were last applied. */
  private readonly latecomers: Uid[] = []
  private memberSinceMs: number | undefined
  private trackedVersion = -1
  private notedCall = 0
  private trackedCall = 0
  private trackedMembers: readonly MemberEntry[] = []
  private unheardSet: ReadonlySet<Uid> = new Set()
  private accused: Accusations | undefined
  /** Accusers of this node that were called upon to answer, and when others are to be. */
  private challenged: ReadonlySet<Uid> = new Set()
  private challengeMs: number | undefined
  /** Whom this node does not hear, and takes for alive by what others say; when that is to be asked anew, and after how long. */
  private doubt: { readonly subjects: ReadonlySet<Uid>; dueMs: number; waitMs: number } | undefined

  constructor(env: Env, ports: RollCallPorts) {
    this.env = env
    this.ports = ports
    this.answerTime = new AnswerTime(env, this.debts)
  }

  /**
   * For a new suspicion of this node: the number of a new call, or of the newest one where another has to wait. `cause`: the gravest
   * that is new. `gone`: nobody is silent, only processes are gone; `stall`: loops do not turn, and no more. `accused`: how many peers
   * this node has something against.
   */
  open(cause: 'silence' | 'gone' | 'stall', accused: number): number {
    const { state, nowMs } = this.env
    // Where many stall, machines are short of time. Whom these watch is found out when they go on, or are given up.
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
   * Whether somebody may be missing whom nobody accuses, since all who watch it are missing too. Only such a member needs a roll call to be
   * found out, and it is as unlikely as its observers are many: of N members, a share g of them missing, N * g^(K + 1).
   */
  private mayHideOthers(accused: number): boolean {
    const { observersMax } = this.env.settings
    const members = this.env.living().length
    if (members <= observersMax + 1) return true
    if (this.isNew()) return false
    // Members of one zone go together, however small a share they are.
    if (this.env.census().zones > 1 && Math.max(accused, this.accusations().silent.size) > 1) return true
    // Of a few peers three may die by chance; half of them do so where this node is on the smaller side.
    const own = accused / observersMax
    const share = Math.max(own < 0.5 ? 0 : own, this.accusations().silent.size / members)
    return members * share ** (observersMax + 1) > HIDDEN_MAX
  }

  /** A newcomer hears few, since its links are still being made: where a thousand come at once, for seconds. */
  private isNew(): boolean {
    const { nowMs, settings } = this.env
    const members = this.env.living().length
    return members > settings.observersMax + 1 && nowMs < (this.memberSinceMs ?? nowMs) + members * PACE.newMs
  }

  /** Says that this node is there, and notes who has not yet. */
  attend(): void {
    const { state, nowMs } = this.env
    this.memberSinceMs ??= nowMs
    this.noteCallIfLarge()
    this.tellOfLate()
    if (this.awaited !== undefined && this.suspects().size > 1)
      this.awaited.callMs = Math.min(this.awaited.callMs, this.newestSinceMs + this.intervalMs())
    if (this.awaited !== undefined && nowMs >= this.awaited.callMs) {
      // It is known by now who is missing, or that nobody is, and where there are many a call is dear.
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

  /** What they say of others may be of a time when they were cut off. */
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

  /** Who has yet to answer, and since when. */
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

  /** That alone does not wait for a look at all accusations: the time of others runs. */
  answer(): void {
    const { state } = this.env
    const { rollCall } = state.newest
    this.noteCall()
    const own = state.ownPresence
    if (own.rollCall < rollCall) state.putPresence({ ...own, rollCall })
    if (rollCall !== this.trackedCall) this.track(rollCall)
  }

  /** Whom this node hears, and who says that it does not hear this node, has to answer a call. */
  private challengeAccusers(): void {
    const { env } = this
    const { status, confirmed } = env.verdicts
    const { accusers, own } = this.accusations()
    if (accusers.length === 0 && this.challenged.size === 0 && this.challengeMs === undefined) return
    // What cannot be reached at all has nothing to answer, until it is heard again.
    const isHeard = (uid: Uid): boolean => !own.has(uid) && (!status.has(uid) || confirmed.has(uid))
    // Those that are just back take their words back, and where there are many each call is dear.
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
   * Whoever has answered the newest call is alive, and an accusation of it is about a link. But the calls of both sides of a cut have the same
   * numbers, so that an answer may be older than the accusation. Where few watch each member that would hide a silent one for good.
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

  /** Whoever has yet to answer is found out by the call that is open; where there are many another one is too dear for it. */
  private mayHaveAnswered(uid: Uid): boolean {
    return this.env.state.living(uid) !== undefined && !(this.env.isLarge && this.debts.has(uid))
  }

  /**
   * Until when a call that is about links, or about a standstill of this node, waits in a large cluster: for the pause after the last one, by how late turns are now, and for a cut to heal.
   * Undefined when it need not.
   */
  putOffMs(): number | undefined {
    const { nowMs, isLarge } = this.env
    if (!isLarge) return undefined
    this.noteCall()
    const waits = nowMs < this.newestSinceMs + this.intervalMs() || this.ports.returns.areManyBack()
    return waits ? nowMs + DOUBT_MS : undefined
  }

  /** Rings may give a member one observer only. Its word alone convicts nobody who has answered the newest call, however old that is. */
  private watchesAlone(uid: Uid): boolean {
    const { overlay, verdicts, self } = this.env
    return overlay.observersOf(uid).every((observer) => observer === self || verdicts.status.has(observer))
  }

  /** Under `any` an answer clears nobody, but whoever accuses two that have answered passes for deaf: also where they died after the last call. */
  private passesForAlive(uid: Uid): boolean {
    const { settings, verdicts } = this.env
    if (settings.aggregation !== 'any') return !verdicts.status.has(uid)
    return this.isUncalled && !this.debts.has(uid) && verdicts.culprits.has(this.env.self)
  }

  /**
   * Puts the call to a member itself, once, if it owes an answer for long and is linked: digests that differ lead to an exchange of all
   * that is known. Not to those told unreachable: when a large cut heals all of them come back at once, and news finds its way.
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

  /** Members that owe an answer for too long; the same set until it changes. */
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

  /** It has answered all calls before, and this one was hardly heard: each call would else make it pass for silent for a moment. */
  isAnswering(uid: Uid): boolean {
    const debt = this.debts.get(uid)
    return debt !== undefined && this.env.nowMs < debt.sinceMs + ANSWERS_WITHIN_MS
  }

  /** Somebody says that it is silent. */
  isAccused(uid: Uid): boolean {
    return this.accusations().silent.has(uid)
  }

  /**
   * Until when an answer is waited for. Longer where nobody accuses the member and this node hears those that it watches: then it is
   * not behind a cut, by all that is known, but slow, as everybody is on machines that have too much to do.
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

  /** Until when answers to a call of this time are waited for at least. */
  answersDueMs(sinceMs: number): number {
    return this.answerTime.dueTimes()(sinceMs)
  }

  /** For members that nothing speaks against. */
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

  /** True while somebody who can be reached, and whose loop turns, has still to answer, and time to do so. */
  isOpen(): boolean {
    const { nowMs, verdicts } = this.env
    if (this.debts.size === 0) return false
    const dueMs = this.answerTime.dueTimes()
    for (const [uid, { sinceMs }] of this.debts) {
      if (!verdicts.status.has(uid) && nowMs < dueMs(sinceMs)) return true
    }
    return false
  }

  /** Members that are suspected and of whom users have not been told, with the number of those who say so. */
  suspects(): ReadonlyMap<Uid, number> {
    return this.env.told.size === 0 ? this.env.state.tally.silent : this.accusations().suspects()
  }

  /** Time that was not ours is not time that others were silent. */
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

  /** A turn with nothing to do, while many have yet to answer: only a deadline shows that this loop is late. */
  nextPulseMs(): number | undefined {
    const { nowMs, isLarge } = this.env
    return isLarge && this.debts.size > this.unheardSet.size ? nowMs + PULSE_MS : undefined
  }

  private intervalMs(): number {
    return this.env.pauseMs(PACE.rollCallMs)
  }

  /** Where turns are rare, a call and a reason for the next one come in the same turn as a rule: each node on its way would raise it. */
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
    // Nobody was ever suspected.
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

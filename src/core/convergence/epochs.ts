/**
 * Convergence by epochs. The leader cuts an epoch by stamping its own presence; whoever knows that stamp knows
 * all the leader knew, and reports it. When all members that count have reported it in the leader's view, and they are enough
 * (`agreement.ts`), the leader acts on the entries that the cut covers, and only on those: a stream of joins after the cut cannot starve it.
 */

import { type Env, nextAfter } from '../context/context.js'
import { compareAddress, type Uid } from '../model/address.js'
import type { Blocker, Digest, MemberEntry, MemberStatus, PresenceEntry } from '../model/model.js'
import { PACE } from '../model/pacing.js'
import { sameView } from '../quorum/voting-members.js'
import type { Verdicts } from '../reachability/aggregate.js'
import { compareEpochs, type Epoch, NO_EPOCH, reportOf } from '../state/high-water-marks.js'
import { standingOf } from '../state/member-status.js'
import type { ReplicatedState } from '../state/replicated-state.js'
import { isOneOf, type Reports } from './epoch-acks.js'

interface Cut {
  readonly number: number
  readonly atMs: number
  /** How many other members there were to report it. */
  readonly reporters: number
  /** All of them have. */
  isDone: boolean
  /** The leader's knowledge when it cut. */
  readonly vector: ReadonlyMap<Uid, number>
  /** The living members then; as a set once that is asked for. */
  readonly living: readonly MemberEntry[]
  entries?: ReadonlySet<MemberEntry>
  readonly membersVersion: number
  readonly rowsVersion: number
  /**
   * The leader's views since, the newest last. Whoever reports in one of them knew nothing then that the leader does not know now; whoever
   * knows more tells the leader, which cuts anew.
   */
  readonly views: Digest[]
}

/** More changes of the view than that lead to a new cut in any case. */
const VIEWS_MAX = 32

/** Two nodes that both take themselves for the leader must not outbid each other at the speed of the network. */
const OUTBID_INTERVAL_MS = 100

/** Time for gossip to even out two views. */
const ASK_AGAIN_MS = 1000

const NEWCOMERS: ReadonlySet<MemberStatus> = new Set(['joining', 'weaklyUp'])

/** Who leads before whom. */
const PRECEDENCE: Readonly<Partial<Record<MemberStatus, number>>> = {
  up: 0,
  leaving: 0,
  weaklyUp: 1,
  joining: 2,
  exiting: 3,
}

export class Epochs {
  private readonly env: Env
  private readonly reports: Reports
  /** The highest epoch that this node has reported in one way or the other. */
  private heeded = NO_EPOCH
  private cut: Cut | undefined
  /** Among the living: who was found in the way last. */
  private lastObstacle = 0
  /** Who kept this node's own cut from converging when it last looked. */
  private dissenter: MemberEntry | undefined
  private lastOutbidMs = Number.NEGATIVE_INFINITY
  private agreed: { readonly basis: readonly unknown[]; readonly isSo: boolean } | undefined
  private led:
    | {
        readonly living: readonly MemberEntry[]
        readonly status: Verdicts['status']
        readonly leader: MemberEntry | undefined
      }
    | undefined
  /** When a cut that is needed may be made. */
  private cutDueMs: number | undefined

  constructor(env: Env, reports: Reports) {
    this.env = env
    this.reports = reports
  }

  /**
   * The lowest address among reachable, unstalled members that are up or leaving; if there is none, the founder, then the lowest among those on
   * their way in, then on their way out. Every node computes it for itself: there is no election. Who has yet to answer a roll call stays: within
   * its time it is confirmed, or unreachable. Deposed meanwhile, it would leave the lead to a newcomer that watches nobody but the dead, and decides
   * on them too early.
   */
  leader(): MemberEntry | undefined {
    const { status } = this.env.verdicts
    const living = this.env.living()
    const { lowestUp } = this.env.census()
    if (lowestUp !== undefined && !status.has(lowestUp.uid)) return lowestUp
    if (this.led?.living !== living || this.led.status !== status) {
      this.led = { living, status, leader: this.leaderAmong(() => true) }
    }
    return this.led.leader
  }

  /** Who would lead if only these were members. */
  leaderAmong(counts: (member: MemberEntry) => boolean): MemberEntry | undefined {
    const { status: bad } = this.env.verdicts
    let first: MemberEntry | undefined
    for (const member of this.env.living()) {
      if (PRECEDENCE[standingOf(member)] === undefined || bad.has(member.uid) || !counts(member)) continue
      if (first === undefined || leadsBefore(member, first, this.env.state)) first = member
    }
    return first
  }

  get isLeader(): boolean {
    return this.leader()?.uid === this.env.self
  }

  /** The highest epoch any living member has cut. */
  highest(): Epoch {
    return this.env.state.newest.cut
  }

  /** Reports the highest epoch known: this node knows all that its leader knew when it cut. */
  report(): void {
    this.heed()
    const { state, self } = this.env
    const highest = this.highest()
    const own = state.ownPresence
    if (highest.leader === self || compareEpochs(highest, reportOf(own)) <= 0) return
    // While somebody is missing nobody can say that all have reported, and there is nothing to make up for.
    const isAwaited = !this.reports.isOverdue || this.needsNoReports(highest) || this.isAnybodyMissing()
    if (this.goesByTree() && isAwaited) return
    const view = this.env.agreement.view()
    state.putPresence({ ...own, reportNumber: highest.number, reportLeader: highest.leader, view })
  }

  /** Takes note of a new epoch, before others report it here. True where it is new. */
  heed(): boolean {
    const highest = this.highest()
    if (highest.number === 0 || compareEpochs(highest, this.heeded) === 0) return false
    this.heeded = highest
    this.reports.begin(highest, this.env.state.newestCutFrom, this.goesByTree())
    return true
  }

  /** What was reported to this neighbour may be lost. */
  lost(peer: Uid): void {
    this.reports.lost(peer, (epoch) => !this.needsNoReports(epoch))
  }

  /** The leader's word that all have reported its cut, which it then need not ask for again; and so who is settled. */
  conclude(): void {
    const { state, self, agreement } = this.env
    const own = state.ownPresence
    if (this.cut === undefined || own.reportNumber === this.cut.number) return
    const isNew = (m: MemberEntry): boolean =>
      m.status !== 'down' && !state.settled.has(m.uid) && this.covers(m)
    state.settle(
      agreement
        .counted()
        .filter(isNew)
        .map((m) => m.uid),
    )
    state.putPresence({
      ...own,
      reportNumber: this.cut.number,
      reportLeader: self,
      view: agreement.view(),
    })
  }

  /** A leader may cut a while after it has removed somebody: until then the last epoch is the highest, and says nothing of who knows. */
  areRemovalsKnown(): boolean {
    const { agreement, state } = this.env
    if (agreement.recentlyRemoved().length === 0 || !agreement.asksSettled()) return true
    const epoch = this.highest()
    const view = state.presences.get(epoch.leader)?.view
    return this.isConcluded(epoch) && (view === undefined || sameView(view, agreement.view()))
  }

  /** A founder concludes alone, and still needs those of the first members to bring them up. */
  private needsNoReports(epoch: Epoch): boolean {
    const { env } = this
    return this.isConcluded(epoch) && (env.formed || !env.isEnough(env.living()))
  }

  private isConcluded(epoch: Epoch): boolean {
    return isReported(this.env.state.presences.get(epoch.leader), epoch)
  }

  /** In a small cluster gossip is as cheap. Under `any` a strategy asks every member whom it has heard. */
  private goesByTree(): boolean {
    return this.env.settings.aggregation === 'quorum' && this.env.isLarge
  }

  /** Who stands in the way of convergence on `epoch`, tested now; ordered by uid. */
  blockers(epoch: Epoch): Blocker[] {
    return [...this.obstacles(epoch)]
  }

  /** True when nobody does. Whoever did the last time is asked first: most of the time it still does. */
  isClear(epoch: Epoch): boolean {
    const living = this.env.living()
    const isConcluded = this.isConcluded(epoch)
    // Where no roll was ever called all are confirmed, so that only the unreachable are left to ask about.
    if (isConcluded && this.env.state.newest.rollCall === 0) return !this.isAnybodyMissing()
    for (let asked = 0; asked < living.length; asked++, this.lastObstacle++) {
      if (this.lastObstacle >= living.length) this.lastObstacle = 0
      const member = living[this.lastObstacle] as MemberEntry
      if (this.reasonAgainst(member, epoch, isConcluded) !== undefined) return false
    }
    return true
  }

  private isAnybodyMissing(): boolean {
    for (const [uid, verdict] of this.env.verdicts.status) {
      const member = this.env.state.living(uid)
      if (verdict === 'unreachable' && member !== undefined && this.isAwaited(member)) return true
    }
    return false
  }

  /**
   * Reports are awaited of all that count, but not of who is marked as down, nor of who is on its way out and cannot be reached. Newcomers
   * keep nobody from agreeing; only where nobody counts any more they have to agree among themselves.
   */
  isAwaited(member: MemberEntry): boolean {
    const { agreement } = this.env
    if (member.status === 'down') return false
    if (member.status === 'exiting' && (agreement.isOver(member) || this.env.isUnreachable(member.uid)))
      return false
    return agreement.counted().length > 0 ? agreement.counts(member) : NEWCOMERS.has(member.status)
  }

  private *obstacles(epoch: Epoch): Generator<Blocker, undefined> {
    const isConcluded = this.isConcluded(epoch)
    for (const member of this.env.living()) {
      const reason = this.reasonAgainst(member, epoch, isConcluded)
      const { uid, nodeId, address } = member
      if (reason !== undefined) yield { uid, nodeId, address, reason }
    }
    return undefined
  }

  /** Why this member stands in the way. `isConcluded`: of the epoch, since it is the same for all. `views`: only a report in one of them counts. */
  private reasonAgainst(
    member: MemberEntry,
    epoch: Epoch,
    isConcluded: boolean,
    views?: readonly Digest[],
  ): Blocker['reason'] | undefined {
    if (!this.isAwaited(member)) return undefined
    const { uid } = member
    const { verdicts, state, self } = this.env
    const verdict = uid === self ? undefined : verdicts.status.get(uid)
    if (verdict === 'unreachable') return 'unreachable'
    if (!verdicts.confirmed.has(uid)) return 'unconfirmed'
    const isSeen = isConcluded || uid === epoch.leader || this.reports.has(uid, epoch, views)
    const presence = state.presences.get(uid)
    return isSeen || (isReported(presence, epoch) && isOneOf(presence?.view, views))
      ? undefined
      : (verdict ?? 'unseen')
  }

  /**
   * True when this node's own newest cut is the highest epoch, everybody who counts has reported it in the same view, and these are enough:
   * then this node may act.
   */
  get hasConverged(): boolean {
    const highest = this.highest()
    const { cut } = this
    if (cut === undefined || highest.leader !== this.env.self || highest.number !== cut.number) return false
    this.noteView(cut)
    const { agreement, state, verdicts } = this.env
    const basis = [cut, state.version, agreement.version, verdicts, this.reports.version]
    if (this.agreed === undefined || basis.some((value, i) => value !== this.agreed?.basis[i]))
      this.agreed = { basis, isSo: this.isAgreed(cut, highest) }
    if (this.agreed.isSo) cut.isDone = true
    return this.agreed.isSo
  }

  private isAgreed(cut: Cut, epoch: Epoch): boolean {
    const { agreement, state } = this.env
    const living = this.env.living()
    for (let asked = 0; asked < living.length; asked++, this.lastObstacle++) {
      if (this.lastObstacle >= living.length) this.lastObstacle = 0
      const member = living[this.lastObstacle] as MemberEntry
      if (this.reasonAgainst(member, epoch, false, cut.views) === undefined) continue
      this.dissenter = member
      return false
    }
    this.dissenter = undefined
    return agreement.isEnough((uid) => this.isAwaited(state.members.get(uid) as MemberEntry))
  }

  private noteView({ views }: Cut): void {
    const view = this.env.agreement.view()
    if (view !== views.at(-1) && views.length < VIEWS_MAX) views.push(view)
  }

  /** True when every member that may still speak has reported this node's own cut, unreachable ones included. */
  isKnownToAll(): boolean {
    if (this.cut === undefined) return false
    return this.env.living().every(({ uid, status }) => status === 'down' || this.hasReported(uid))
  }

  /** It has reported this node's own cut, and so was alive after it. */
  hasReported(uid: Uid): boolean {
    if (this.cut === undefined) return false
    const epoch = { number: this.cut.number, leader: this.env.self }
    return (
      uid === this.env.self ||
      this.reports.has(uid, epoch) ||
      isReported(this.env.state.presences.get(uid), epoch)
    )
  }

  /** True for an entry that everybody knew when the cut converged. */
  covers(entry: MemberEntry): boolean {
    const { cut } = this
    if (cut === undefined) return false
    const known = cut.vector.get(entry.origin)
    if (known !== undefined) return known >= entry.seq
    // A member that was removed and forgotten may have let somebody in behind a cut, of whom word comes only now.
    cut.entries ??= new Set(cut.living)
    return cut.entries.has(entry)
  }

  /** Cuts a new epoch when there is something that the last one, now done or outbid, does not cover. */
  cutIfNeeded(): void {
    this.cutDueMs = undefined
    if (!this.isLeader) return
    const { state, nowMs } = this.env
    const own = state.ownPresence
    const ceiling = this.ceiling()
    const current = this.cut !== undefined && own.cut === this.cut.number ? this.cut : undefined
    const outbid =
      current !== undefined && compareEpochs(ceiling, { number: current.number, leader: this.env.self }) > 0
    if (outbid && nowMs < this.lastOutbidMs + OUTBID_INTERVAL_MS) return
    if (outbid) this.lastOutbidMs = nowMs
    if (current !== undefined && !outbid) {
      const waitMs = this.nextCutAfterMs(current)
      if (waitMs === undefined) return
      const dueMs = current.atMs + waitMs + current.reporters * PACE.cutMs
      if (nowMs < dueMs) {
        this.cutDueMs = dueMs
        return
      }
    }
    this.cutAbove(ceiling, own)
  }

  /**
   * Has everybody who is alive say so: a leader cuts anew, although its last epoch may not have converged. Nothing converges while somebody is
   * unreachable, so no cut follows by itself then; and one for each decision costs less than one for each change.
   */
  cutAfter(sinceMs: number): void {
    const own = this.env.state.ownPresence
    if (!this.isLeader || (this.cut?.atMs ?? Number.NEGATIVE_INFINITY) >= sinceMs) return
    this.cutAbove(this.ceiling(), own)
  }

  /**
   * Members heard of, directly or through others, since this node cut an epoch after `sinceMs`: the numbers they report were not
   * known when it cut. This node alone where it has not.
   */
  seenSince(sinceMs: number): ReadonlySet<Uid> {
    const { cut } = this
    const seen = new Set([this.env.self])
    if (cut === undefined || cut.atMs < sinceMs) return seen
    for (const { uid } of this.env.living()) {
      if ((this.env.state.presences.get(uid)?.reportNumber ?? 0) >= cut.number) seen.add(uid)
    }
    return seen
  }

  nextDeadline(): number | undefined {
    const { nowMs } = this.env
    // What is due already waits for something else.
    return nextAfter(nowMs, this.lastOutbidMs + OUTBID_INTERVAL_MS, this.cutDueMs)
  }

  /** Undefined where this one will do. */
  private nextCutAfterMs(cut: Cut): number | undefined {
    // Whoever came up by the last one need not report it: the next one is for them too.
    if (cut.isDone || this.hasConverged) return this.isStale(cut) ? 0 : undefined
    // Somebody may have reported in a view that was never the leader's.
    if (cut.views.length > 1) return OUTBID_INTERVAL_MS
    return this.isReportedInOtherView(cut) ? ASK_AGAIN_MS : undefined
  }

  /** By whoever is in the way. An epoch is reported once, also by a member that knew less than the leader then, and has caught up since. */
  private isReportedInOtherView({ number, views }: Cut): boolean {
    const member = this.dissenter
    if (member === undefined || !this.hasReported(member.uid)) return false
    // Nothing could converge then, and a strategy may be counting the reports of this cut.
    if (this.isAnybodyMissing()) return false
    return this.reasonAgainst(member, { number, leader: this.env.self }, false, views) === 'unseen'
  }

  private cutAbove(ceiling: Epoch, own: ReplicatedState['ownPresence']): void {
    const { state, nowMs } = this.env
    const number = ceiling.number + 1
    state.putPresence({ ...own, cut: number })
    this.cut = {
      number,
      atMs: nowMs,
      reporters: Math.max(0, this.env.count('up', 'leaving') - 1),
      isDone: false,
      vector: new Map(state.vector),
      living: this.env.living(),
      membersVersion: state.membersVersion,
      rowsVersion: state.rowsVersion,
      views: [this.env.agreement.view()],
    }
  }

  private isStale(cut: Cut): boolean {
    const { state, settings } = this.env
    if (cut.membersVersion !== state.membersVersion) return true
    // Under `any` a strategy asks who has been heard since reachability changed.
    return settings.aggregation === 'any' && cut.rowsVersion !== state.rowsVersion
  }

  /** The highest epoch that anybody has cut or reported, those of removed leaders included. */
  private ceiling(): Epoch {
    const { cut, reported } = this.env.state.newest
    return compareEpochs(reported, cut) > 0 ? reported : cut
  }
}

function isReported(presence: PresenceEntry | undefined, epoch: Epoch): boolean {
  return presence?.reportNumber === epoch.number && presence.reportLeader === epoch.leader
}

function leadsBefore(a: MemberEntry, b: MemberEntry, { settled }: ReplicatedState): boolean {
  const standing = standingOf(a)
  const rank = (PRECEDENCE[standing] as number) - (PRECEDENCE[standingOf(b)] as number)
  if (rank !== 0) return rank < 0
  // Before anybody is up the founder alone counts: who else decided would do so without the others.
  if (standing === 'joining' && settled.has(a.uid) !== settled.has(b.uid)) return settled.has(a.uid)
  const order = compareAddress(a.address, b.address)
  return order < 0 || (order === 0 && a.uid < b.uid)
}

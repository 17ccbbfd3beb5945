/**
 * Leader selection and convergence. Epochs take the place of Akka's "seen" set.
 *
 * The leader starts an epoch by writing a new number to its presence. Gossip is causal, so a member that sees
 * the number knows everything the leader knew, and acknowledges it. The epoch has converged when all voting
 * members have acknowledged it in the leader's view and form a quorum (`quorum/voting-members.ts`).
 *
 * The leader then acts only on the entries that the epoch covers: those it knew at the start. Later changes
 * do not reset the epoch, so a stream of joins cannot starve it.
 */

import { type Env, nextAfter } from '../context/context.js'
import { compareAddress, type Uid } from '../model/address.js'
import type { Blocker, Digest, MemberEntry, MemberStatus, PresenceEntry } from '../model/model.js'
import { PACE } from '../model/pacing.js'
import type { Verdicts } from '../reachability/aggregate.js'
import { compareEpochs, type Epoch, NO_EPOCH, reportOf } from '../state/high-water-marks.js'
import { standingOf } from '../state/member-status.js'
import type { ReplicatedState } from '../state/replicated-state.js'
import { isOneOf, type Reports } from './epoch-acks.js'

/** An epoch that this node started as leader. */
interface Cut {
  readonly number: number
  readonly atMs: number
  /** The number of other members that had to acknowledge it. */
  readonly reporters: number
  /** The epoch has converged at least once. */
  isDone: boolean
  /** The leader's version vector at the start. */
  readonly vector: ReadonlyMap<Uid, number>
  /** The members at the start. `entries` holds them as a set, built on demand. */
  readonly living: readonly MemberEntry[]
  entries?: ReadonlySet<MemberEntry>
  readonly membersVersion: number
  readonly rowsVersion: number
  /**
   * The leader's view digests since the start, oldest first. A member that acknowledges in one of them knew
   * nothing that the leader does not know now. A member that knows more gossips it, and the leader starts a
   * new epoch.
   */
  readonly views: Digest[]
}

/** Limit on the views remembered per epoch. More changes than this lead to a new epoch anyway. */
const VIEWS_MAX = 32

/**
 * Minimum interval between competing epochs, so that two nodes that both act as leader do not outbid each
 * other at network speed.
 */
const OUTBID_INTERVAL_MS = 100

/**
 * Delay before a new epoch if a member acknowledged in another view. Gossip reconciles the views meanwhile.
 */
const ASK_AGAIN_MS = 1000

const NEWCOMERS: ReadonlySet<MemberStatus> = new Set(['joining', 'weaklyUp'])

/** Rank of each status in leader selection. The lowest leads. */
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
  /** The epoch for which acks are being collected. */
  private heeded = NO_EPOCH
  private cut: Cut | undefined
  /** Index of the member that last blocked convergence. The next scan starts there. */
  private lastObstacle = 0
  /** The member that blocked this node's own epoch at the last check. */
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
  /** When a needed but rate-limited epoch may start. */
  private cutDueMs: number | undefined

  constructor(env: Env, reports: Reports) {
    this.env = env
    this.reports = reports
  }

  /**
   * Returns the leader. There is no election: each node picks the lowest address among the reachable,
   * unstalled members of the best `PRECEDENCE`. Among joining members, the founder comes first.
   *
   * A member that merely owes a roll call answer remains eligible. Otherwise leadership could pass to a
   * joiner that watches only failed members, and would decide on them too early.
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

  /** Returns the leader among the members that satisfy `counts`. */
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

  /** Returns the highest epoch that a current member has started. */
  highest(): Epoch {
    return this.env.state.newest.cut
  }

  /** Acknowledges the highest known epoch, over the ack tree or by gossip. */
  report(): void {
    this.heed()
    const { state, self } = this.env
    const highest = this.highest()
    const own = state.ownPresence
    if (highest.leader === self || compareEpochs(highest, reportOf(own)) <= 0) return
    // While a member is unreachable, the epoch cannot converge, so falling back to gossip would not help.
    const isAwaited = !this.reports.isOverdue || this.needsNoReports(highest) || this.isAnybodyMissing()
    if (this.goesByTree() && isAwaited) return
    const view = this.env.agreement.view()
    state.putPresence({ ...own, reportNumber: highest.number, reportLeader: highest.leader, view })
  }

  /**
   * Starts collecting acks for the highest epoch. Call it before handling an ack. Returns true if the epoch
   * is new.
   */
  heed(): boolean {
    const highest = this.highest()
    if (highest.number === 0 || compareEpochs(highest, this.heeded) === 0) return false
    this.heeded = highest
    this.reports.begin(highest, this.env.state.newestCutFrom, this.goesByTree())
    return true
  }

  /** Handles the possible loss of acks sent to this neighbour. */
  lost(peer: Uid): void {
    this.reports.lost(peer, (epoch) => !this.needsNoReports(epoch))
  }

  /**
   * Announces that this node's epoch has converged, by acknowledging it last, and commits the voters that it
   * covers.
   */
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

  /**
   * Whether the leader needs no more acks. A founder concludes its epoch alone, but needs the acks of the
   * initial members to promote them.
   */
  private needsNoReports(epoch: Epoch): boolean {
    const { env } = this
    return this.isConcluded(epoch) && (env.formed || !env.isEnough(env.living()))
  }

  private isConcluded(epoch: Epoch): boolean {
    return isReported(this.env.state.presences.get(epoch.leader), epoch)
  }

  /**
   * Whether acks use the tree. In a small cluster gossip is as cheap, and under `any` downing reads the
   * gossiped acks.
   */
  private goesByTree(): boolean {
    return this.env.settings.aggregation === 'quorum' && this.env.isLarge
  }

  /** Returns the members that currently block convergence on `epoch`, in uid order. */
  blockers(epoch: Epoch): Blocker[] {
    return [...this.obstacles(epoch)]
  }

  /** Whether no member blocks `epoch`. It tests the previous blocker first, which usually still blocks. */
  isClear(epoch: Epoch): boolean {
    const living = this.env.living()
    const isConcluded = this.isConcluded(epoch)
    // Fast path: without a roll call all members are confirmed, so only unreachable ones can block.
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
   * Whether convergence needs this member's ack. It needs all voters, except those that are down, or exiting
   * and finished or unreachable. Joiners are needed only if no voter is left.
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

  /**
   * Returns why the member blocks convergence, if it does. If `views` is given, only an ack in one of them
   * counts.
   */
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
   * True if this node may act as leader: its own epoch is the highest, every awaited member has acknowledged
   * it in one of this node's views, and those members form a quorum.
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

  /**
   * Whether every member that is not down has acknowledged this node's epoch, including joiners and
   * unreachable members.
   */
  isKnownToAll(): boolean {
    if (this.cut === undefined) return false
    return this.env.living().every(({ uid, status }) => status === 'down' || this.hasReported(uid))
  }

  /** Whether the member has acknowledged this node's epoch, and so was alive after it started. */
  hasReported(uid: Uid): boolean {
    if (this.cut === undefined) return false
    const epoch = { number: this.cut.number, leader: this.env.self }
    return (
      uid === this.env.self ||
      this.reports.has(uid, epoch) ||
      isReported(this.env.state.presences.get(uid), epoch)
    )
  }

  /**
   * Whether this node knew the entry when it started its epoch. After convergence, every voter knows it too.
   */
  covers(entry: MemberEntry): boolean {
    const { cut } = this
    if (cut === undefined) return false
    const known = cut.vector.get(entry.origin)
    if (known !== undefined) return known >= entry.seq
    // The origin was pruned. It may have admitted a member behind a partition whose entry arrived only now,
    // so compare the entries themselves.
    cut.entries ??= new Set(cut.living)
    return cut.entries.has(entry)
  }

  /**
   * On the leader, starts an epoch if it has none, if its epoch was outbid, or if `nextEpochAfterMs` calls
   * for one.
   */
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
   * On the leader, starts an epoch unless one has started since `sinceMs`. Downing uses the acks as proof of
   * life. No epoch would start by itself then, because nothing converges while a member is unreachable.
   */
  cutAfter(sinceMs: number): void {
    const own = this.env.state.ownPresence
    if (!this.isLeader || (this.cut?.atMs ?? Number.NEGATIVE_INFINITY) >= sinceMs) return
    this.cutAbove(this.ceiling(), own)
  }

  /**
   * Returns this node, plus the members that acknowledged by gossip an epoch that it started at or after
   * `sinceMs`, or a later one.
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
    // A time that has already passed is waiting for another condition, not for a timer.
    return nextAfter(nowMs, this.lastOutbidMs + OUTBID_INTERVAL_MS, this.cutDueMs)
  }

  /** Returns the delay from this epoch to the next, or undefined if no new epoch is needed. */
  private nextCutAfterMs(cut: Cut): number | undefined {
    // Members promoted by this epoch need not acknowledge it: the next one includes them.
    if (cut.isDone || this.hasConverged) return this.isStale(cut) ? 0 : undefined
    // The view has changed, so a member may have acknowledged in a view that the leader never had.
    if (cut.views.length > 1) return OUTBID_INTERVAL_MS
    return this.isReportedInOtherView(cut) ? ASK_AGAIN_MS : undefined
  }

  /**
   * Whether the blocking member acknowledged in a different view. A member acknowledges each epoch only once,
   * so it needs a new epoch even if it has caught up since.
   */
  private isReportedInOtherView({ number, views }: Cut): boolean {
    const member = this.dissenter
    if (member === undefined || !this.hasReported(member.uid)) return false
    // A new epoch could not converge either, and downing may be counting the acks of this one.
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
    // Under `any`, downing needs to know which members were alive after reachability changed.
    return settings.aggregation === 'any' && cut.rowsVersion !== state.rowsVersion
  }

  /** Returns the highest epoch started or acknowledged, including those of removed leaders. */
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

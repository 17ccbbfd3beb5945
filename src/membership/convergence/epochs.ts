/**
 * Leader selection and convergence. Epochs take the place of Akka's "seen" set.
 *
 * The leader starts an epoch by writing a new number to its presence (its own `PresenceEntry`). Gossip is
 * causal, so a member that sees the number knows everything the leader knew, and acknowledges it. The epoch
 * has converged when all voting members have acknowledged it in the leader's view and form a quorum
 * (`quorum/voting-members.ts`). The leader's *step* is then *full*. A *partial* step leaves out the unreachable
 * voters (Q1 and M2 in `docs/internals/membership-protocol.md`).
 *
 * The leader then acts only on the entries that the epoch covers: those it knew at the start. Later changes
 * do not reset the epoch, so a stream of joins cannot starve it.
 */
import { compareAddress, type Uid } from '../../base/address.js'
import { type Context, nextAfter, type ReadonlyContext } from '../context/context.js'
import type { Verdicts } from '../context/verdicts.js'
import { memoized } from '../model/memoized.js'
import type { Blocker, Digest, MemberEntry, MemberStatus, PresenceEntry } from '../model/model.js'
import { PACE } from '../model/pacing.js'
import type { ViewDigests } from '../quorum/view-digest.js'
import { ackedEpochOf, compareEpochs, type Epoch, NO_EPOCH } from '../state/high-water-marks.js'
import { effectiveStatus } from '../state/member-status.js'
import type { ReplicatedState } from '../state/replicated-state.js'
import { type EpochAcks, isOneOf } from './epoch-acks.js'
import { OUTBID_INTERVAL_MS, VIEW_MISMATCH_RETRY_MS } from './timing.js'

/** An epoch that this node started as leader. */
interface OwnEpoch {
  readonly number: number
  readonly atMs: number
  /** The number of other members that had to acknowledge it. */
  readonly ackCount: number
  /** The epoch has converged at least once. */
  isDone: boolean
  /** When it last converged, it left out unreachable voters. */
  isPartial: boolean
  /** The leader's version vector at the start. */
  readonly vector: ReadonlyMap<Uid, number>
  /** The members at the start. `entries` holds them as a set, built on demand. */
  readonly members: readonly MemberEntry[]
  entries?: ReadonlySet<MemberEntry>
  readonly membersVersion: number
  readonly rowsVersion: number
  /**
   * The leader's view digests since the start, oldest first. A member that acknowledges in one of them knew
   * nothing that the leader does not know now. A member that knows more gossips it, and the leader starts a
   * new epoch.
   */
  readonly views: ViewDigests[]
}

/** Limit on the views remembered per epoch. More changes than this lead to a new epoch anyway. */
const VIEWS_MAX = 32

const JOINER_STATUSES: ReadonlySet<MemberStatus> = new Set(['joining', 'weaklyUp'])

/** Rank of each status in leader selection. The lowest leads. */
const PRECEDENCE: Readonly<Partial<Record<MemberStatus, number>>> = {
  up: 0,
  leaving: 0,
  weaklyUp: 1,
  joining: 2,
  exiting: 3,
}

export class Epochs {
  /** The epoch for which acks are being collected. */
  private tracked = NO_EPOCH
  /** This node has acknowledged over the tree, and the leader has yet to announce the result. */
  private awaitsConclusion = false
  private ownEpoch: OwnEpoch | undefined
  /** Index of the member that last blocked convergence. The next scan starts there. */
  private lastBlockerIndex = 0
  /** The member that blocked this node's own epoch at the last check. */
  private lastBlocker: MemberEntry | undefined
  private lastOutbidMs = Number.NEGATIVE_INFINITY
  private cachedConvergence: { readonly basis: readonly unknown[]; readonly value: boolean } | undefined
  private cachedLeader:
    | {
        readonly members: readonly MemberEntry[]
        readonly status: Verdicts['status']
        readonly leader: MemberEntry | undefined
      }
    | undefined
  /** When a needed but rate-limited epoch may start. */
  private nextEpochDueMs: number | undefined

  constructor(
    private readonly context: Context,
    private readonly acks: EpochAcks,
  ) {}

  /**
   * Returns the leader. There is no election: each node picks the lowest address among the reachable,
   * unstalled members of the best `PRECEDENCE`. Among joining members, the founder comes first.
   *
   * A member that merely owes a roll call answer remains eligible. Otherwise leadership could pass to a
   * joiner that watches only failed members, and would decide on them too early.
   */
  leader(): MemberEntry | undefined {
    const { status } = this.context.verdicts
    const members = this.context.currentMembers()
    const { lowestUp } = this.context.memberCounts()
    if (lowestUp !== undefined && !status.has(lowestUp.uid)) return lowestUp
    if (this.cachedLeader?.members !== members || this.cachedLeader.status !== status) {
      this.cachedLeader = { members, status, leader: this.leaderAmong(this.context.currentMembers()) }
    }
    return this.cachedLeader.leader
  }

  /** Returns the leader among these members. */
  leaderAmong(members: readonly MemberEntry[]): MemberEntry | undefined {
    const { status: bad } = this.context.verdicts
    let first: MemberEntry | undefined
    for (const member of members) {
      if (PRECEDENCE[effectiveStatus(member)] === undefined || bad.has(member.uid)) continue
      if (first === undefined || leadsBefore(member, first, this.context.state)) first = member
    }
    return first
  }

  get isLeader(): boolean {
    return this.leader()?.uid === this.context.self
  }

  /** Returns the highest epoch that a current member has started. */
  highest(): Epoch {
    return this.context.state.newest.startedEpoch
  }

  /** Acknowledges the highest known epoch, over the ack tree or by gossip. */
  acknowledge(): void {
    this.trackHighest()
    this.awaitsConclusion = false
    const { state, self } = this.context
    const highest = this.highest()
    const own = state.ownPresence
    if (highest.leader === self || compareEpochs(highest, ackedEpochOf(own)) <= 0) return
    if (this.usesAckTree()) {
      if (this.needsNoAcks(highest) || this.cannotConverge()) return
      this.acks.resendIfLate()
      this.awaitsConclusion = !this.acks.isOverdue
      if (this.awaitsConclusion) return
    }
    const view = this.context.voters.view()
    state.putPresence({ ...own, reportNumber: highest.number, reportLeader: highest.leader, view })
  }

  /**
   * Starts collecting acks for the highest epoch. Call it before handling an ack. Returns true if the epoch
   * is new.
   */
  trackHighest(): boolean {
    const highest = this.highest()
    if (highest.number === 0 || compareEpochs(highest, this.tracked) === 0) return false
    this.tracked = highest
    this.acks.begin(highest, this.context.state.newestEpochFrom, this.usesAckTree())
    return true
  }

  /** Handles the possible loss of acks sent to this neighbour. */
  lost(peer: Uid): void {
    this.acks.lost(peer, (epoch) => !this.needsNoAcks(epoch))
  }

  /**
   * Announces that this node's epoch has converged, by acknowledging it last, and commits the voters that it
   * covers.
   */
  conclude(): void {
    const { state, self, voters } = this.context
    const own = state.ownPresence
    if (this.ownEpoch === undefined || own.reportNumber === this.ownEpoch.number) return
    const isNew = (m: MemberEntry): boolean =>
      m.status !== 'down' && !state.committed.has(m.uid) && this.covers(m)
    state.commit(
      voters
        .counted()
        .filter(isNew)
        .map((m) => m.uid),
    )
    state.putPresence({
      ...own,
      reportNumber: this.ownEpoch.number,
      reportLeader: self,
      view: voters.view(),
    })
  }

  /**
   * Whether the leader needs no more acks. A founder concludes its epoch alone, but needs the acks of the
   * initial members to promote them.
   */
  private needsNoAcks(epoch: Epoch): boolean {
    const { context } = this
    return this.isConcluded(epoch) && (context.formed || !context.hasMinMembers(context.currentMembers()))
  }

  private isConcluded(epoch: Epoch): boolean {
    return isAcked(this.context.state.presences.get(epoch.leader), epoch)
  }

  /**
   * Whether acks use the tree. In a small cluster gossip is as cheap, and under `any` aggregation, downing
   * reads the gossiped acks.
   */
  private usesAckTree(): boolean {
    return this.context.settings.aggregation === 'quorum' && this.context.isLarge
  }

  /** Returns the members that currently block convergence on `epoch`, in uid order. */
  blockers(epoch: Epoch): Blocker[] {
    const isConcluded = this.isConcluded(epoch)
    const { state, verdicts, voters } = this.context
    const blockerAt = (member: MemberEntry): Blocker | undefined => {
      const reason = this.blockingReason(member, epoch, isConcluded)
      return reason && blockerOf(member, reason)
    }
    const counted = voters.counted()
    if (counted.length === 0 || !this.areAllConfirmed())
      return this.context
        .currentMembers()
        .map(blockerAt)
        .filter((one) => one !== undefined)
    // Speed: every snapshot lists the blockers. A voter of which nothing is known blocks until the conclusion.
    const { unseen, positions } = unseenOf(counted)
    const blockers: (Blocker | undefined)[] = isConcluded ? new Array(counted.length) : [...unseen]
    const known = [...this.context.memberCounts().notUp, ...state.presences.values()].map(({ uid }) => uid)
    for (const uid of [
      ...verdicts.status.keys(),
      ...(isConcluded ? [] : [epoch.leader, ...known, ...this.acks.all()]),
    ]) {
      const at = positions.get(uid)
      if (at !== undefined) blockers[at] = blockerAt(counted[at] as MemberEntry)
    }
    return blockers.filter((one) => one !== undefined)
  }

  /** Whether no member blocks `epoch`. It tests the previous blocker first, which usually still blocks. */
  isUnblocked(epoch: Epoch): boolean {
    const members = this.context.currentMembers()
    const isConcluded = this.isConcluded(epoch)
    // Fast path: if all members are confirmed, as they are without a roll call, only unreachable ones can block.
    if (isConcluded && (this.context.state.newest.rollCall === 0 || this.areAllConfirmed()))
      return !this.isAnyAwaitedUnreachable()
    for (let checked = 0; checked < members.length; checked++, this.lastBlockerIndex++) {
      if (this.lastBlockerIndex >= members.length) this.lastBlockerIndex = 0
      const member = members[this.lastBlockerIndex] as MemberEntry
      if (this.blockingReason(member, epoch, isConcluded) !== undefined) return false
    }
    return true
  }

  private areAllConfirmed(): boolean {
    return this.context.verdicts.confirmed.size === this.context.currentMembers().length
  }

  /** Whether a step may leave out the unreachable voters. */
  private get allowsPartialSteps(): boolean {
    const { voters } = this.context
    return voters.counted().length > 0 && (voters.hasQuorumSteps || voters.rules === 'manual')
  }

  /** Whether unreachable voters prevent any step, so that further acks and epochs would not help. */
  private cannotConverge(): boolean {
    if (!this.isAnyAwaitedUnreachable()) return false
    return !this.allowsPartialSteps || !this.context.hasPresentQuorum()
  }

  isAnyAwaitedUnreachable(): boolean {
    for (const [uid, verdict] of this.context.verdicts.status) {
      const member = this.context.state.currentMember(uid)
      if (verdict === 'unreachable' && member !== undefined && this.isAwaited(member)) return true
    }
    return false
  }

  /**
   * Whether convergence needs this member's ack. It needs all voters, except those that are down, or exiting
   * and finished or unreachable. Joiners are needed only if no voter is left.
   */
  isAwaited(member: MemberEntry): boolean {
    const { voters } = this.context
    if (member.status === 'down') return false
    if (member.status === 'exiting' && (voters.isOver(member) || this.context.isUnreachable(member.uid)))
      return false
    return voters.counted().length > 0 ? voters.counts(member) : JOINER_STATUSES.has(member.status)
  }

  /**
   * Returns why the member blocks convergence, if it does. If `views` is given, only an ack in one of them
   * counts.
   */
  private blockingReason(
    member: MemberEntry,
    epoch: Epoch,
    isConcluded: boolean,
    views?: readonly Digest[],
  ): Blocker['reason'] | undefined {
    if (!this.isAwaited(member)) return undefined
    const { uid } = member
    const { verdicts, self } = this.context
    const verdict = uid === self ? undefined : verdicts.status.get(uid)
    if (verdict === 'unreachable') return 'unreachable'
    if (!verdicts.confirmed.has(uid)) return 'unconfirmed'
    return isConcluded || this.hasAckedIn(uid, epoch, views) ? undefined : (verdict ?? 'unseen')
  }

  private hasAckedIn(uid: Uid, epoch: Epoch, views: readonly Digest[] | undefined): boolean {
    if (uid === epoch.leader) return true
    // Q2: the steps of a small cluster must bring the leader the state of every member that takes part.
    const countsTree = !this.context.voters.hasQuorumSteps || this.context.isLarge
    if (countsTree && this.acks.has(uid, epoch, views)) return true
    const presence = this.context.state.presences.get(uid)
    return isAcked(presence, epoch) && isOneOf(presence?.view, views)
  }

  /**
   * True if this node may act as leader: its own epoch is the highest, every awaited member has acknowledged
   * it in one of this node's views, and those members form a quorum. See also `isPartial`.
   */
  get hasConverged(): boolean {
    const highest = this.highest()
    const { ownEpoch } = this
    if (ownEpoch === undefined || highest.leader !== this.context.self || highest.number !== ownEpoch.number)
      return false
    this.noteView(ownEpoch)
    const { voters, state, verdicts } = this.context
    const basis = [ownEpoch, state.version, voters.version, verdicts, this.acks.version]
    if (
      this.cachedConvergence === undefined ||
      basis.some((value, i) => value !== this.cachedConvergence?.basis[i])
    )
      this.cachedConvergence = { basis, value: this.computeConverged(ownEpoch, highest) }
    if (this.cachedConvergence.value) ownEpoch.isDone = true
    return this.cachedConvergence.value
  }

  /** Whether the step of a converged epoch leaves out unreachable voters. */
  get isPartial(): boolean {
    return this.ownEpoch?.isPartial === true
  }

  private computeConverged(ownEpoch: OwnEpoch, epoch: Epoch): boolean {
    const { voters } = this.context
    const members = this.context.currentMembers()
    const accepted = acceptedDigests(ownEpoch.views)
    let isPartial = false
    for (let checked = 0; checked < members.length; checked++, this.lastBlockerIndex++) {
      if (this.lastBlockerIndex >= members.length) this.lastBlockerIndex = 0
      const member = members[this.lastBlockerIndex] as MemberEntry
      const reason = this.blockingReason(member, epoch, false, accepted)
      if (reason === 'unreachable' && this.allowsPartialSteps) isPartial = true
      else if (reason !== undefined) {
        this.lastBlocker = member
        return false
      }
    }
    this.lastBlocker = undefined
    if (voters.needsWitnesses && !this.beganAfterRestarts(ownEpoch)) return false
    // Q3: only exact digests count towards the quorum of a partial step. Under manual downing, any side has one.
    const views = isPartial ? ownEpoch.views.map(({ exact }) => exact) : accepted
    const takesPart = (uid: Uid): boolean => this.context.isPresent(uid) && this.hasAckedIn(uid, epoch, views)
    const knowsAllCommits = voters.hasQuorumSteps && hasAllLeaders(this.context, takesPart)
    if (!voters.hasQuorum(takesPart, knowsAllCommits)) return false
    ownEpoch.isPartial = isPartial
    return true
  }

  /**
   * Q4: whether every restarted member was marked when the epoch began. A witness that has acknowledged the mark
   * accepts no more promotions from that member. A later mark changes the view, which leads to a new epoch.
   */
  private beganAfterRestarts({ members }: OwnEpoch): boolean {
    const wasMarked = (uid: Uid) => members.some((m) => m.uid === uid && m.status === 'down')
    const { notUp } = this.context.memberCounts()
    return notUp.every(({ uid }) => !this.context.voters.isRestarted(uid) || wasMarked(uid))
  }

  private noteView({ views }: OwnEpoch): void {
    const view = this.context.voters.views()
    if (view !== views.at(-1) && views.length < VIEWS_MAX) views.push(view)
  }

  /**
   * Whether every member that is not down has acknowledged this node's epoch, including joiners and
   * unreachable members.
   */
  isKnownToAll(): boolean {
    if (this.ownEpoch === undefined) return false
    return this.context.currentMembers().every(({ uid, status }) => status === 'down' || this.hasAcked(uid))
  }

  /** Whether the member has acknowledged this node's epoch, and so was alive after it started. */
  hasAcked(uid: Uid): boolean {
    if (this.ownEpoch === undefined) return false
    const epoch = { number: this.ownEpoch.number, leader: this.context.self }
    return (
      uid === this.context.self ||
      this.acks.has(uid, epoch) ||
      isAcked(this.context.state.presences.get(uid), epoch)
    )
  }

  /**
   * Whether this node knew the entry when it started its epoch. After convergence, every voter knows it too.
   */
  covers(entry: MemberEntry): boolean {
    const { ownEpoch } = this
    if (ownEpoch === undefined) return false
    const known = ownEpoch.vector.get(entry.origin)
    if (known !== undefined) return known >= entry.seq
    // The origin was pruned. It may have admitted a member behind a partition whose entry arrived only now,
    // so compare the entries themselves.
    ownEpoch.entries ??= new Set(ownEpoch.members)
    return ownEpoch.entries.has(entry)
  }

  /**
   * On the leader, starts an epoch if it has none, if another node has started a higher one (outbid it), or
   * if `nextEpochAfterMs` calls for one. In a presence, `cut` is the number of the node's own last epoch.
   */
  startIfNeeded(): void {
    this.nextEpochDueMs = undefined
    if (!this.isLeader) return
    const { state, nowMs } = this.context
    const own = state.ownPresence
    const ceiling = this.highestEverSeen()
    const current =
      this.ownEpoch !== undefined && own.cut === this.ownEpoch.number ? this.ownEpoch : undefined
    const isOutbid =
      current !== undefined &&
      compareEpochs(ceiling, { number: current.number, leader: this.context.self }) > 0
    if (isOutbid && nowMs < this.lastOutbidMs + OUTBID_INTERVAL_MS) return
    if (isOutbid) this.lastOutbidMs = nowMs
    if (current !== undefined && !isOutbid) {
      const waitMs = this.nextEpochAfterMs(current)
      if (waitMs === undefined) return
      const dueMs = current.atMs + waitMs + current.ackCount * PACE.epochMs
      if (nowMs < dueMs) {
        this.nextEpochDueMs = dueMs
        return
      }
    }
    this.startAbove(ceiling, own)
  }

  /**
   * On the leader, starts an epoch unless one has started since `sinceMs`. Downing uses the acks as proof of
   * life. No epoch would start by itself then, because nothing converges while a member is unreachable.
   */
  ensureStartedSince(sinceMs: number): void {
    const own = this.context.state.ownPresence
    if (!this.isLeader || (this.ownEpoch?.atMs ?? Number.NEGATIVE_INFINITY) >= sinceMs) return
    this.startAbove(this.highestEverSeen(), own)
  }

  /**
   * Returns this node, plus the members that acknowledged by gossip an epoch that it started at or after
   * `sinceMs`, or a later one.
   */
  seenSince(sinceMs: number): ReadonlySet<Uid> {
    const { ownEpoch } = this
    const seen = new Set([this.context.self])
    if (ownEpoch === undefined || ownEpoch.atMs < sinceMs) return seen
    for (const { uid } of this.context.currentMembers()) {
      if ((this.context.state.presences.get(uid)?.reportNumber ?? 0) >= ownEpoch.number) seen.add(uid)
    }
    return seen
  }

  /** Returns when `acknowledge` must be called again. */
  ackDeadline(): number | undefined {
    return this.awaitsConclusion ? nextAfter(this.context.nowMs, this.acks.overdueMs()) : undefined
  }

  nextDeadline(): number | undefined {
    const { nowMs } = this.context
    // A time that has already passed is waiting for another condition, not for a timer.
    return nextAfter(nowMs, this.lastOutbidMs + OUTBID_INTERVAL_MS, this.nextEpochDueMs)
  }

  /** Returns the delay from this epoch to the next, or undefined if no new epoch is needed. */
  private nextEpochAfterMs(ownEpoch: OwnEpoch): number | undefined {
    // Members promoted by this epoch need not acknowledge it: the next one includes them.
    if (ownEpoch.isDone || this.hasConverged) return this.isStale(ownEpoch) ? 0 : undefined
    // The view has changed, so a member may have acknowledged in a view that the leader never had.
    if (ownEpoch.views.length > 1) return OUTBID_INTERVAL_MS
    return this.isAckedInOtherView(ownEpoch) ? VIEW_MISMATCH_RETRY_MS : undefined
  }

  /**
   * Whether the blocking member acknowledged in a different view. A member acknowledges each epoch only once,
   * so it needs a new epoch even if it has caught up since.
   */
  private isAckedInOtherView({ number, views }: OwnEpoch): boolean {
    const member = this.lastBlocker
    if (member === undefined || !this.hasAcked(member.uid)) return false
    // A new epoch could not converge either, and downing may be counting the acks of this one.
    if (this.cannotConverge()) return false
    const epoch = { number, leader: this.context.self }
    return this.blockingReason(member, epoch, false, acceptedDigests(views)) === 'unseen'
  }

  private startAbove(ceiling: Epoch, own: ReplicatedState['ownPresence']): void {
    const { state, nowMs } = this.context
    const number = ceiling.number + 1
    state.putPresence({ ...own, cut: number })
    this.ownEpoch = {
      number,
      atMs: nowMs,
      ackCount: Math.max(0, this.context.count('up', 'leaving') - 1),
      isDone: false,
      isPartial: false,
      vector: new Map(state.vector),
      members: this.context.currentMembers(),
      membersVersion: state.membersVersion,
      rowsVersion: state.rowsVersion,
      views: [this.context.voters.views()],
    }
  }

  private isStale(ownEpoch: OwnEpoch): boolean {
    const { state, settings } = this.context
    if (ownEpoch.membersVersion !== state.membersVersion) return true
    // A voter that was left out has returned. Its ack may be lost, or in a view that this node never had.
    if (ownEpoch.isPartial && !this.hasConverged && this.lastBlocker !== undefined) return true
    // Under `any`, downing needs to know which members were alive after reachability changed.
    return settings.aggregation === 'any' && ownEpoch.rowsVersion !== state.rowsVersion
  }

  /** Returns the highest epoch started or acknowledged, including those of removed leaders. */
  private highestEverSeen(): Epoch {
    const { startedEpoch, ackedEpoch } = this.context.state.newest
    return compareEpochs(ackedEpoch, startedEpoch) > 0 ? ackedEpoch : startedEpoch
  }
}

/** Members may learn of the last announcement at different times, so a full step accepts both formats. */
function acceptedDigests(views: readonly ViewDigests[]): readonly Digest[] {
  return views.flatMap(({ basic, exact }) => [exact, basic])
}

function blockerOf({ uid, nodeId, address }: MemberEntry, reason: Blocker['reason']): Blocker {
  return { uid, nodeId, address, reason }
}

const unseenOf = memoized((voters: readonly MemberEntry[]) => ({
  unseen: voters.map((member) => blockerOf(member, 'unseen')),
  positions: new Map(voters.map(({ uid }, at) => [uid, at])),
}))

/** In a presence, `reportNumber` and `reportLeader` name the last epoch acknowledged by gossip. */
function isAcked(presence: PresenceEntry | undefined, epoch: Epoch): boolean {
  return presence?.reportNumber === epoch.number && presence.reportLeader === epoch.leader
}

function leadsBefore(a: MemberEntry, b: MemberEntry, { committed }: ReplicatedState): boolean {
  const standing = effectiveStatus(a)
  const rank = (PRECEDENCE[standing] as number) - (PRECEDENCE[effectiveStatus(b)] as number)
  if (rank !== 0) return rank < 0
  // Until a member is up, only the founder is committed. Any other leader would decide without the rest.
  if (standing === 'joining' && committed.has(a.uid) !== committed.has(b.uid)) return committed.has(a.uid)
  const order = compareAddress(a.address, b.address)
  return order < 0 || (order === 0 && a.uid < b.uid)
}

// The second exception to Q2 (`docs/internals/membership-protocol.md`). It lets a side survive that loses several
// voters just after their promotion.
//
// Only a leader commits voters, and some member of every quorum has acknowledged the epoch in which it did. An
// ack by gossip brings its sender's state. So the leader of a small cluster knows every former leader. If all of
// them take part in its step, it also knows every commitment.

/** Whether every member that may have committed a voter `takesPart`, or has confirmed its exit. */
function hasAllLeaders(context: ReadonlyContext, takesPart: (uid: Uid) => boolean): boolean {
  const { state, voters } = context
  // The count includes tombstones, because earlier steps of a larger cluster took their acks over the tree.
  if (state.members.size >= state.largeFromMembers) return false
  // A tombstone does not say whether its member has led.
  if (state.tombstones().some(({ cause, downReason }) => cause !== 'left' || downReason !== 'none'))
    return false
  const hasLed = (uid: Uid) => (state.presences.get(uid)?.cut ?? 0) > 0
  return context.currentMembers().every((m) => !hasLed(m.uid) || voters.isOver(m) || takesPart(m.uid))
}

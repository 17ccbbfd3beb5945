/**
 * Decides which members vote on membership changes, and whether a set of them is a quorum.
 *
 * A member votes from when it is up until it is removed or confirms its exit, even while it is down or
 * unreachable. A proven restart, or downing by the lease holder, also ends its vote. A set may act without
 * the others if the downing strategy accepts it as a quorum both of all voters and of the committed ones
 * (`state/committed-members.ts`). With a quorum rule (`isEnough`), two such sets intersect, so two sides
 * cannot both remove the other. Without one, any set is accepted.
 *
 * Rule numbers such as Q2 refer to `docs/internals/membership-protocol.md`. `models/membership.cc` checks
 * those rules, so change both together.
 */

import { NO_UID, type Uid } from '../../base/address.js'
import type { DowningStrategy } from '../model/downing-strategy.js'
import { memoized } from '../model/memoized.js'
import type { Digest, MemberEntry } from '../model/model.js'
import type { ReplicatedState } from '../state/replicated-state.js'
import { type Counting, countingOf, countsDisks, insistsOnAll } from './disk-votes.js'
import { Quorum } from './quorum.js'
import type { StepRules } from './step-rules.js'
import { sameView, type ViewDigests, viewDigestsOf } from './view-digest.js'

type Reached = (uid: Uid) => boolean

/** Q9: a `late` restart ends a vote only on a side that has every other member. */
export type Restart = 'quick' | 'late'

interface Voters {
  readonly all: readonly MemberEntry[]
  readonly committedCount: number
  /** The members that would vote if this node had not found them to be restarted. */
  readonly restarted: readonly MemberEntry[]
  readonly haveAllAnnounced: boolean
}

/** The voters among the members of a list, by the uids of those that do not vote. */
const voterLists = memoized((_: readonly MemberEntry[]) => new Map<string, readonly MemberEntry[]>())

const haveAllAnnounced = memoized((members: readonly MemberEntry[]) =>
  members.every(({ knowsQuorumSteps }) => knowsQuorumSteps),
)

export class VotingMembers {
  /** The first exception or invalid result of a custom `isEnough`, with its consequence. */
  ruleError: string | undefined
  private cachedViews: { readonly version: number; readonly digests: ViewDigests } | undefined
  /** Members that this node has found to be restarted (`restart-detection.ts`). */
  private readonly restarted = new Map<Uid, Restart>()
  /** Incremented when `restarted` changes. */
  private restartsVersion = 0
  private count: { readonly version: number; readonly count: Voters } | undefined

  constructor(
    private readonly state: ReplicatedState,
    private readonly strategy: DowningStrategy,
    readonly rules: StepRules = 'full',
  ) {}

  /** Increases whenever the set of voters may have changed. */
  get version(): number {
    const { membersVersion, exitConfirmationsVersion, floorVersion, committed } = this.state
    const ofEntries = membersVersion + exitConfirmationsVersion + floorVersion
    return ofEntries + committed.version + this.restartsVersion
  }

  /** Whether a quorum may take steps without the unreachable voters (Q1). Every member must have announced it. */
  get hasQuorumSteps(): boolean {
    return this.rules === 'quorum' && this.currentVoters().haveAllAnnounced
  }

  /** Q8: among which voters a side needs a quorum. */
  get counting(): Counting {
    if (!countsDisks(this.strategy)) return 'all'
    const { members } = this.state.counted()
    const counting = countingOf(members)
    if (counting !== 'all' || this.restarted.size === 0) return counting
    // The other side may have removed a restarted member, with witnesses that have restarted too.
    return members.some((member) => insistsOnAll(member) && !this.isRestarted(member.uid)) ? 'all' : 'both'
  }

  /** Q8: those of these voters that the strategy counts. */
  countedAmong<T extends { readonly uid: Uid }>(voters: readonly T[]): readonly T[] {
    if (this.counting !== 'disks') return voters
    const disks = voters.filter(({ uid }) => this.state.members.get(uid)?.hasDisk)
    return disks.length === 0 ? voters : disks
  }

  /** Both digests of this node's view; the same object until the view changes. */
  views(): ViewDigests {
    const { version } = this
    if (this.cachedViews?.version === version) return this.cachedViews.digests
    const digests = viewDigestsOf(this.state, (member) => this.isOver(member))
    const before = this.cachedViews?.digests
    const isSame = before !== undefined && sameView(before.exact, digests.exact)
    this.cachedViews = { version, digests: isSame ? before : digests }
    return this.cachedViews.digests
  }

  /** The digest that this node puts in its acks. */
  view(): Digest {
    return this.hasQuorumSteps ? this.views().exact : this.views().basic
  }

  /** Whether the member has confirmed its exit. */
  isOver({ uid, status }: MemberEntry): boolean {
    return (
      (status === 'exiting' || status === 'down') && (this.state.presences.get(uid)?.exitConfirmed ?? false)
    )
  }

  /** Treats a restart as an exit confirmation. This is local knowledge, and not part of the view. */
  noteRestart(uid: Uid, restart: Restart = 'quick'): void {
    for (const known of this.restarted.keys())
      if (this.state.currentMember(known) === undefined) this.restarted.delete(known)
    if (this.restarted.get(uid) !== 'quick') this.restarted.set(uid, restart)
    this.restartsVersion++
  }

  forgetRestarts(): void {
    if (this.restarted.size > 0) this.restartsVersion++
    this.restarted.clear()
  }

  isRestarted(uid: Uid): boolean {
    return this.restarted.size > 0 && this.restarted.has(uid)
  }

  hasEnded(member: MemberEntry): boolean {
    return this.isOver(member) || this.isRestarted(member.uid)
  }

  /** Whether the member votes. */
  counts(member: MemberEntry): boolean {
    return this.hasVote(member) && !this.isRestarted(member.uid)
  }

  /** Whether the member votes, as far as the replicated state says. */
  private hasVote(member: MemberEntry): boolean {
    const { uid, status, upNumber } = member
    if (upNumber === 0 && !this.state.committed.has(uid)) return false
    return status !== 'removed' && !this.isOver(member) && !this.isDownedByLeaseHolder(member)
  }

  /** Whether all voters are committed. */
  get isSettled(): boolean {
    return this.currentVoters().committedCount === this.counted().length
  }

  counted(): readonly MemberEntry[] {
    return this.currentVoters().all
  }

  /** Q2: whether no member but the founder has ever been committed. There is then one batch of new voters. */
  get hasOnlyFounder(): boolean {
    const { state } = this
    const hasRemovedNone = state.tombstones().length === 0 && state.floor === NO_UID
    return this.rules === 'quorum' && state.committed.size === 1 && hasRemovedNone
  }

  /** Q4: whether a quorum of the voters is not enough, because a restart has ended a vote or none is committed. */
  get needsWitnesses(): boolean {
    if (this.rules !== 'quorum') return false
    const { all, restarted, committedCount } = this.currentVoters()
    return all.length > 0 && (restarted.length > 0 || committedCount === 0)
  }

  /**
   * Whether the `reached` members may remove the other voters. `reached` is also asked about members that do not
   * vote. `knowsAllCommits` says that no other leader can have committed a voter unnoticed (Q2).
   */
  hasQuorum(reached: Reached, knowsAllCommits = false): boolean {
    const { all, restarted } = this.currentVoters()
    if (!this.needsWitnesses) return this.isQuorumOf(all, reached, knowsAllCommits)
    // Q4: a restarted process has forgotten its acks. Only the members that acknowledged with it know of them.
    const lacking = this.state.counted().members.filter((m) => !this.hasEnded(m) && !reached(m.uid))
    if (lacking.length === 0) return true
    const before = [...all, ...restarted]
    if (this.committedOf(before).length === 0) return false
    if (this.isQuorumOf(before, (uid) => !this.isRestarted(uid) && reached(uid), knowsAllCommits)) return true
    return this.isQuorumOf(all, reached, knowsAllCommits) && this.mayEndVotes(before, lacking)
  }

  /**
   * Q4: whether restarts end votes although this side lacks members. The forgotten steps must have been harmless.
   * They needed all the lacking members, so they removed none of them. And they had no quorum with a joiner added,
   * so they committed none. A promotion that is not committed is covered by Q2.
   */
  private mayEndVotes(voters: readonly MemberEntry[], lacking: readonly MemberEntry[]): boolean {
    if ([...voters, ...lacking].some(({ uid }) => !this.state.committed.has(uid))) return false
    if (lacking.some(({ status }) => status === 'down')) return false
    const isLate = (uid: Uid) =>
      this.restarted.get(uid) === 'late' && this.state.currentMember(uid) !== undefined
    if ([...this.restarted.keys()].some(isLate)) return false
    const away = [...this.restarted.keys(), ...lacking.map(({ uid }) => uid)]
    const isQuorumWithout = ({ uid }: MemberEntry) =>
      this.mayBeQuorum(voters, new Set(away.filter((one) => one !== uid)))
    if (lacking.some(isQuorumWithout)) return false
    const joiners = this.state.counted().memberCounts.notUp.filter((m) => !this.hasVote(m) && !this.isOver(m))
    return !joiners.some((joiner) => this.mayBeQuorum([...voters, joiner], new Set(away)))
  }

  /** Q7: whether the `reached` members would be a quorum if exactly these members voted, and all were committed. */
  wouldHaveQuorum(voters: readonly MemberEntry[], reached: Reached): boolean {
    return this.isQuorum(voters, new Set(voters.map(({ uid }) => uid).filter(reached)))
  }

  private isQuorumOf(voters: readonly MemberEntry[], reached: Reached, knowsAllCommits: boolean): boolean {
    if (voters.every((m) => reached(m.uid))) return true
    // No member is up yet, and no strategy continues without the founder (`initial-members.ts`).
    if (voters.every((m) => m.upNumber === 0)) return false
    const here = new Set<Uid>()
    for (const { uid } of voters) if (reached(uid)) here.add(uid)
    if (!this.isQuorum(voters, here)) return false
    const committed = this.committedOf(voters)
    if (committed.length < voters.length) {
      if (!this.isQuorum(committed, here)) return false
      // Q2: another leader may have committed exactly those new voters that this side lacks.
      const worst = voters.filter(({ uid }) => this.state.committed.has(uid) || !here.has(uid))
      const isTested = this.rules === 'quorum' && !this.hasOnlyFounder && !knowsAllCommits
      if (isTested && !this.isQuorum(worst, here)) return false
    }
    return !this.mayOtherSideSurvive(voters, here)
  }

  /**
   * Without quorum steps, an exiting member can be removed on epoch acks from before a partition. The other
   * side may have removed those that exit `here`, and be a quorum of the rest. This test applies with quorum steps
   * too, because only the other side may list a member that has not announced them.
   */
  private mayOtherSideSurvive(all: readonly MemberEntry[], here: ReadonlySet<Uid>): boolean {
    const rest = all.filter(({ uid, status }) => status !== 'exiting' || !here.has(uid))
    if (rest.length === all.length) return false
    const others = rest.filter(({ uid }) => !here.has(uid))
    if (others.every(({ status }) => status === 'exiting')) return false
    // Without `isEnough`, both sides count as a quorum.
    return this.mayBeQuorum(rest, new Set(others.map(({ uid }) => uid))) && !this.isQuorum(rest, here)
  }

  /** The numbers of reached and of all voters, for diagnostics. */
  tally(reached: (uid: Uid) => boolean): { readonly reached: number; readonly counted: number } {
    const counted = this.countedAmong(this.counted())
    return { reached: counted.filter((m) => reached(m.uid)).length, counted: counted.length }
  }

  /** Q8: whether another side may take itself for a quorum. While this one needs both rules, one suffices there. */
  private mayBeQuorum(members: readonly MemberEntry[], there: ReadonlySet<Uid>): boolean {
    if (this.counting !== 'both') return this.isQuorum(members, there)
    return this.isQuorum(members, there, 'all') || this.isQuorum(members, there, 'disks')
  }

  private isQuorum(
    members: readonly MemberEntry[],
    here: ReadonlySet<Uid>,
    counting = this.counting,
  ): boolean {
    const onError = (text: string) => {
      this.ruleError ??= text
    }
    return new Quorum(members, this.strategy, counting, onError).isMetBy(here)
  }

  /** A member downed by the lease holder does not vote: the lease has one holder, and records removals. */
  private isDownedByLeaseHolder({ status, downReason }: MemberEntry): boolean {
    return this.strategy.decidesByLease === true && status === 'down' && downReason === 'strategy'
  }

  private currentVoters(): Voters {
    const { version } = this
    if (this.count?.version === version) return this.count.count
    const { state } = this
    const { members, memberCounts } = state.counted()
    const restarted = [...this.restarted.keys()].flatMap((uid) => state.currentMember(uid) ?? [])
    const others = new Set([...memberCounts.notUp, ...restarted].filter((member) => !this.counts(member)))
    const uids = [...others].map(({ uid }) => uid)
    const lists = voterLists(members)
    const key = uids.join()
    const all = lists.get(key) ?? members.filter((member) => !others.has(member))
    lists.set(key, all)
    const count = {
      all,
      committedCount: state.committed.size - uids.filter((uid) => state.committed.has(uid)).length,
      restarted: restarted.filter((member) => this.hasVote(member)),
      haveAllAnnounced: haveAllAnnounced(members),
    }
    this.count = { version, count }
    return count
  }

  private committedOf(members: readonly MemberEntry[]): readonly MemberEntry[] {
    return members.filter(({ uid }) => this.state.committed.has(uid))
  }
}

/**
 * Decides which members vote on membership changes, and whether a set of them is a quorum.
 *
 * A member votes from when it is up until it is removed or confirms its exit, even while it is down or
 * unreachable. A proven restart, or downing by the lease holder, also ends its vote. A set may act without
 * the others if the downing strategy accepts it as a quorum both of all voters and of the committed ones
 * (`state/committed-members.ts`). With a quorum rule (`isEnough`), two such sets intersect, so two sides
 * cannot both remove the other. Without one, any set is accepted.
 *
 * A node's *view* is which members are up, down or have confirmed their exit. Convergence needs equal views.
 */

import type { Uid } from '../model/address.js'
import type { DowningStrategy } from '../model/downing-strategy.js'
import { half, VectorDigest } from '../model/hash.js'
import { memoized } from '../model/memoized.js'
import type { Digest, MemberEntry } from '../model/model.js'
import type { ReplicatedState } from '../state/replicated-state.js'
import { Quorum } from './quorum.js'

/** The state of one member in a view. 0 means that it is not part of the view. */
const VIEW_STATE = { up: 1, exited: 2, down: 3, downAndExited: 4, removedAsDown: 5, left: 6 } as const

interface Voters {
  readonly all: readonly MemberEntry[]
  readonly areAllCommitted: boolean
}

/** The voters among the members of a list, by the uids of those that do not vote. */
const voterLists = memoized((_: readonly MemberEntry[]) => new Map<string, readonly MemberEntry[]>())

/** The part of a view that depends on the entries alone: it assumes no exit confirmations and no pruning. */
const baseView = memoized((entries: readonly MemberEntry[]) => {
  const digest = new VectorDigest()
  for (const entry of entries) toggle(digest, entry, false)
  return digest
})

/** Adds the member's state to the digest, or removes it if it is there: the digest is an XOR. */
function toggle(digest: VectorDigest, member: MemberEntry, isOver: boolean): void {
  const viewed = viewOf(member, isOver)
  if (viewed !== 0) digest.exchange(half(member.uid, 0), half(member.uid, 8), viewed, undefined)
}

export class VotingMembers {
  /** The first exception or invalid result of a custom `isEnough`, with its consequence. */
  ruleError: string | undefined
  private cachedView: { readonly version: number; readonly digest: Digest } | undefined
  /** Members that this node has found to be restarted (`restart-detection.ts`). */
  private readonly restarted = new Set<Uid>()
  /** Incremented when `restarted` changes. */
  private restartsVersion = 0
  private count: { readonly version: number; readonly count: Voters } | undefined

  constructor(
    private readonly state: ReplicatedState,
    private readonly strategy: DowningStrategy,
  ) {}

  /** Increases whenever the set of voters may have changed. */
  get version(): number {
    const { membersVersion, exitConfirmationsVersion, floorVersion, committed } = this.state
    return membersVersion + exitConfirmationsVersion + floorVersion + committed.version + this.restartsVersion
  }

  /** Digest of this node's view; the same object until the view changes. */
  view(): Digest {
    const { version } = this
    if (this.cachedView?.version === version) return this.cachedView.digest
    const digest = this.digest()
    const before = this.cachedView?.digest
    this.cachedView = { version, digest: before !== undefined && sameView(before, digest) ? before : digest }
    return this.cachedView.digest
  }

  /** Whether the member has confirmed its exit. */
  isOver({ uid, status }: MemberEntry): boolean {
    return (
      (status === 'exiting' || status === 'down') && (this.state.presences.get(uid)?.exitConfirmed ?? false)
    )
  }

  /** Treats a restart as an exit confirmation. This is local knowledge, and not part of the view. */
  noteRestart(uid: Uid): void {
    for (const known of this.restarted)
      if (this.state.currentMember(known) === undefined) this.restarted.delete(known)
    this.restarted.add(uid)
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
    const { uid, status, upNumber } = member
    if (upNumber === 0 && !this.state.committed.has(uid)) return false
    return status !== 'removed' && !this.hasEnded(member) && !this.isDownedByLeaseHolder(member)
  }

  /** Whether all voters are committed. Also true while a voter runs 0.1.0. */
  get isSettled(): boolean {
    return this.currentVoters().areAllCommitted || !this.hasNoLegacyVoter()
  }

  counted(): readonly MemberEntry[] {
    return this.currentVoters().all
  }

  /** Whether the `reached` members may remove the other voters. */
  hasQuorum(reached: (uid: Uid) => boolean): boolean {
    const { all } = this.currentVoters()
    if (all.every((m) => reached(m.uid))) return true
    // No member is up yet, and no strategy continues without the founder (`initial-members.ts`).
    if (all.every((m) => m.upNumber === 0)) return false
    const here = new Set<Uid>()
    for (const { uid } of all) if (reached(uid)) here.add(uid)
    if (!this.isQuorum(all, here) || (!this.isSettled && !this.isQuorum(this.committedOf(all), here)))
      return false
    return !this.mayOtherSideSurvive(all, here)
  }

  /**
   * An exiting member can be removed on epoch acks from before a partition. The other side may have removed
   * those that exit `here`, and be a quorum of the rest.
   */
  private mayOtherSideSurvive(all: readonly MemberEntry[], here: ReadonlySet<Uid>): boolean {
    const rest = all.filter(({ uid, status }) => status !== 'exiting' || !here.has(uid))
    if (rest.length === all.length) return false
    const others = rest.filter(({ uid }) => !here.has(uid))
    if (others.every(({ status }) => status === 'exiting')) return false
    // Without `isEnough`, both sides count as a quorum.
    return this.isQuorum(rest, new Set(others.map(({ uid }) => uid))) && !this.isQuorum(rest, here)
  }

  /** The numbers of reached and of all voters, for diagnostics. */
  tally(reached: (uid: Uid) => boolean): { readonly reached: number; readonly counted: number } {
    const counted = this.counted()
    return { reached: counted.filter((m) => reached(m.uid)).length, counted: counted.length }
  }

  private isQuorum(members: readonly MemberEntry[], here: ReadonlySet<Uid>): boolean {
    const onError = (text: string) => {
      this.ruleError ??= text
    }
    return new Quorum(members, this.strategy, onError).isMetBy(here)
  }

  /** A member downed by the lease holder does not vote: the lease has one holder, and records removals. */
  private isDownedByLeaseHolder({ status, downReason }: MemberEntry): boolean {
    return this.strategy.decidesByLease === true && status === 'down' && downReason === 'strategy'
  }

  /** False while a voter runs 0.1.0, which does not relay the committed set. */
  hasNoLegacyVoter(): boolean {
    if (!this.state.hasSeenLegacyAck) return true
    return this.currentVoters().all.every(({ uid }) => {
      const presence = this.state.presences.get(uid)
      return presence === undefined || presence.reportNumber === 0 || presence.view !== undefined
    })
  }

  private currentVoters(): Voters {
    const { version } = this
    if (this.count?.version === version) return this.count.count
    const { state } = this
    const { members, memberCounts } = state.counted()
    const restarted = [...this.restarted].flatMap((uid) => state.currentMember(uid) ?? [])
    const others = new Set([...memberCounts.notUp, ...restarted].filter((member) => !this.counts(member)))
    const uids = [...others].map(({ uid }) => uid)
    const lists = voterLists(members)
    const key = uids.join()
    const all = lists.get(key) ?? members.filter((member) => !others.has(member))
    lists.set(key, all)
    const committed = state.committed.size - uids.filter((uid) => state.committed.has(uid)).length
    const count = { all, areAllCommitted: committed === all.length }
    this.count = { version, count }
    return count
  }

  private committedOf(members: readonly MemberEntry[]): readonly MemberEntry[] {
    return members.filter(({ uid }) => this.state.committed.has(uid))
  }

  private digest(): Digest {
    const { entries, tombstones, memberCounts } = this.state.counted()
    const digest = Object.assign(new VectorDigest(), baseView(entries))
    // Nodes prune tombstones below the watermark at different times.
    for (const tombstone of tombstones)
      if (tombstone.uid <= this.state.floor) toggle(digest, tombstone, false)
    for (const member of memberCounts.notUp) {
      if (!this.isOver(member)) continue
      toggle(digest, member, false)
      toggle(digest, member, true)
    }
    // An all-zero digest means "no view" on the wire.
    return { high: digest.high, low: (digest.low | 1) >>> 0 }
  }
}

function viewOf(member: MemberEntry, isOver: boolean): number {
  switch (member.status) {
    case 'joining':
    case 'weaklyUp':
      return 0
    case 'up':
    case 'leaving':
      return VIEW_STATE.up
    case 'exiting':
      return isOver ? VIEW_STATE.exited : VIEW_STATE.up
    case 'down':
      return isOver ? VIEW_STATE.downAndExited : VIEW_STATE.down
    case 'removed':
      return member.cause === 'left' ? VIEW_STATE.left : VIEW_STATE.removedAsDown
  }
}

export function sameView(a: Digest, b: Digest): boolean {
  return a.high === b.high && a.low === b.low
}

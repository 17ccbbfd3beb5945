/**
 * Who may go on. A member counts from when it is up until it is removed or has said its last word: being marked as down, replaced or out of
 * reach changes nothing. Members are enough to act without the others if they are a quorum, by the downing strategy, of all that count and
 * of those that are settled. Two sides can then never remove each other: some member is in both quorums, and it orders what they do.
 *
 * What a node knows of all this is its *view*: who is up, who is marked, whose last word was heard. Members agree when their views are equal.
 */

import type { DowningStrategy } from '../downing/strategy.js'
import type { Uid } from '../model/address.js'
import { VectorDigest } from '../model/hash.js'
import type { Digest, MemberEntry } from '../model/model.js'
import type { ReplicatedState } from '../state/replicated-state.js'
import { Quorum } from './quorum.js'

/** What a view holds of one member; 0: nothing. */
const VIEWED = { up: 1, over: 2, down: 3, downAndOver: 4, removedAsDown: 5, left: 6 } as const

interface Count {
  readonly all: readonly MemberEntry[]
  readonly settled: readonly MemberEntry[]
  readonly quorum: Quorum
}

export class VotingMembers {
  private viewed: { readonly version: number; readonly digest: Digest } | undefined
  /** Members whose process was replaced by its restart, as this node has found out for itself (`restarts.ts`). */
  private readonly restarted = new Set<Uid>()
  /** Counts what only this node knows: restarts, and removals that all have heard of. */
  private findings = 0
  private count: { readonly version: number; readonly count: Count } | undefined

  constructor(
    private readonly state: ReplicatedState,
    private readonly strategy: DowningStrategy,
  ) {}

  /** Rises with whatever changes who counts. */
  get version(): number {
    const { membersVersion, exitConfirmationsVersion, floorVersion, committed } = this.state
    return membersVersion + exitConfirmationsVersion + floorVersion + committed.version + this.findings
  }

  /** Digest of this node's view; the same object until the view changes. */
  view(): Digest {
    const { version } = this
    if (this.viewed?.version === version) return this.viewed.digest
    const digest = this.digest()
    const before = this.viewed?.digest
    this.viewed = { version, digest: before !== undefined && sameView(before, digest) ? before : digest }
    return this.viewed.digest
  }

  /** It has stopped its work, and says nothing more. */
  isOver({ uid, status }: MemberEntry): boolean {
    return (
      (status === 'exiting' || status === 'down') && (this.state.presences.get(uid)?.exitConfirmed ?? false)
    )
  }

  /** Its process has been restarted: it counts as having said its last word. Not part of the view, since only this node knows it. */
  noteRestart(uid: Uid): void {
    for (const known of this.restarted)
      if (this.state.living(known) === undefined) this.restarted.delete(known)
    this.restarted.add(uid)
    this.findings++
  }

  forgetRestarts(): void {
    if (this.restarted.size > 0) this.findings++
    this.restarted.clear()
  }

  isRestarted(uid: Uid): boolean {
    return this.restarted.size > 0 && this.restarted.has(uid)
  }

  hasEnded(member: MemberEntry): boolean {
    return this.isOver(member) || this.isRestarted(member.uid)
  }

  /** Until it is removed, whatever is said against it. */
  counts(member: MemberEntry): boolean {
    const { uid, status, upNumber } = member
    if (upNumber === 0 && !this.state.committed.has(uid)) return false
    return status !== 'removed' && !this.hasEnded(member) && !this.isRuledOut(member)
  }

  /** Whether all that count are known to be settled. */
  get isSettled(): boolean {
    const { all, settled } = this.counting()
    return all.length === settled.length || !this.asksSettled()
  }

  counted(): readonly MemberEntry[] {
    return this.counting().all
  }

  /** Whether those that are `reached` may remove the others that count. Whoever remains when nobody is missing always may. */
  hasQuorum(reached: (uid: Uid) => boolean): boolean {
    const { all, settled, quorum } = this.counting()
    if (all.every((m) => reached(m.uid))) return true
    // Nobody is up yet: without the founder the others start over (`formation.ts`), whatever the strategy.
    if (all.every((m) => m.upNumber === 0)) return false
    const here = new Set<Uid>()
    for (const { uid } of all) if (reached(uid)) here.add(uid)
    if (!quorum.isMetBy(here) || (!this.isSettled && !this.isQuorum(settled, here))) return false
    return !this.mayGoOnWithoutExiting(all, here)
  }

  /**
   * A member that exits is removed without a mark, by reports that may be older than a cut. So the other side may have done that to those that exit
   * `here`, and be a quorum of the rest.
   */
  private mayGoOnWithoutExiting(all: readonly MemberEntry[], here: ReadonlySet<Uid>): boolean {
    const rest = all.filter(({ uid, status }) => status !== 'exiting' || !here.has(uid))
    if (rest.length === all.length) return false
    const others = rest.filter(({ uid }) => !here.has(uid))
    if (others.every(({ status }) => status === 'exiting')) return false
    // To a strategy that does not say who is enough both sides are.
    return this.isQuorum(rest, new Set(others.map(({ uid }) => uid))) && !this.isQuorum(rest, here)
  }

  /** How many count, and how many of them are `reached`: for people. */
  tally(reached: (uid: Uid) => boolean): { readonly reached: number; readonly counted: number } {
    const counted = this.counted()
    return { reached: counted.filter((m) => reached(m.uid)).length, counted: counted.length }
  }

  private isQuorum(members: readonly MemberEntry[], here: ReadonlySet<Uid>): boolean {
    return new Quorum(members, this.strategy).isMetBy(here)
  }

  /** Whom the holder of a lease has downed counts no more: there is one holder at a time, and the lease remembers whom. */
  private isRuledOut({ status, downReason }: MemberEntry): boolean {
    return this.strategy.decidesByLease === true && status === 'down' && downReason === 'strategy'
  }

  /** Members of 9bb8f11 and older pass on nothing of who is settled. Beside one of them only those that count are asked. */
  asksSettled(): boolean {
    if (!this.state.hasSeenLegacyAck) return true
    return this.counting().all.every(({ uid }) => {
      const presence = this.state.presences.get(uid)
      return presence === undefined || presence.reportNumber === 0 || presence.view !== undefined
    })
  }

  private counting(): Count {
    const { version } = this
    if (this.count?.version === version) return this.count.count
    const all = this.state.members.values().filter((m) => this.counts(m))
    const settled = this.settledOf(all)
    const count = { all, settled, quorum: new Quorum(all, this.strategy) }
    this.count = { version, count }
    return count
  }

  /** Both lists are ordered by uid: no place has to be looked up. */
  private settledOf(members: readonly MemberEntry[]): readonly MemberEntry[] {
    const { members: all, committed } = this.state
    let place = 0
    const chosen = members.filter((member) => {
      while (all.at(place) !== member) place++
      return committed.hasSlot(place)
    })
    // As a rule all are, and one list is kept for both.
    return chosen.length === members.length ? members : chosen
  }

  private digest(): Digest {
    const { slots, members, floor } = this.state
    const { highs, lows, uids } = slots.uidIndex
    const digest = new VectorDigest()
    for (let place = 0; place < uids.length; place++) {
      const member = members.at(place)
      // What lies below the floor is forgotten by one node after the other.
      if (member === undefined || (member.status === 'removed' && member.uid <= floor)) continue
      const viewed = this.viewOf(member)
      if (viewed !== 0) digest.exchange(highs[place] as number, lows[place] as number, viewed, undefined)
    }
    // Zeros stand for no view at all.
    return { high: digest.high, low: (digest.low | 1) >>> 0 }
  }

  private viewOf(member: MemberEntry): number {
    switch (member.status) {
      case 'joining':
      case 'weaklyUp':
        return 0
      case 'up':
      case 'leaving':
        return VIEWED.up
      case 'exiting':
        return this.isOver(member) ? VIEWED.over : VIEWED.up
      case 'down':
        return this.isOver(member) ? VIEWED.downAndOver : VIEWED.down
      case 'removed':
        return member.cause === 'left' ? VIEWED.left : VIEWED.removedAsDown
    }
  }
}

export function sameView(a: Digest, b: Digest): boolean {
  return a.high === b.high && a.low === b.low
}

/**
 * Who may go on. A member counts from when it is up until it is removed or has said its last word: being marked as down, replaced or out of
 * reach changes nothing. Members are enough to act without the others if they are a quorum, by the downing strategy, of all that count and
 * of those that are settled. Two sides can then never remove each other: some member is in both quorums, and it orders what they do.
 *
 * What a node knows of all this is its *view*: who is up, who is marked, whose last word was heard. Members agree when their views are equal.
 */

import type { DowningStrategy } from '../downing/strategy.js'
import { VOTERS_MAX } from '../founding/voters.js'
import { sameAddress, type Uid } from '../model/address.js'
import { VectorDigest } from '../model/hash.js'
import type { Digest, MemberEntry } from '../model/model.js'
import type { LastMember } from '../model/settings.js'
import type { ReplicatedState } from '../state/replicated-state.js'
import { Quorum } from './quorum.js'

/** What a view holds of one member; 0: nothing. */
const VIEWED = { up: 1, over: 2, down: 3, downAndOver: 4, removedAsDown: 5, left: 6 } as const

interface Count {
  /** Those that have ended by themselves could found another cluster, and count as if they had said nothing. */
  readonly keepsEnded: boolean
  /** All that count, and those that have ended. */
  readonly known: readonly MemberEntry[]
  readonly all: readonly MemberEntry[]
  readonly settled: readonly MemberEntry[]
  readonly quorum: Quorum
}

export class Agreement {
  private viewed: { readonly version: number; readonly digest: Digest } | undefined
  /** Members whose process was replaced by its restart, as this node has found out for itself (`restarts.ts`). */
  private readonly restarted = new Set<Uid>()
  /** Counts what only this node knows: restarts, and removals that all have heard of. */
  private findings = 0
  private count: { readonly version: number; readonly count: Count } | undefined
  /** Members whose removal all that count know of; undefined until this node is one. */
  private buried: ReadonlySet<Uid> | undefined
  private buriedVersion = -1
  /** Who decides on the next founding, where this node has given up its vote. */
  private otherVoters: readonly MemberEntry[] | undefined

  constructor(
    private readonly state: ReplicatedState,
    private readonly strategy: DowningStrategy,
  ) {}

  /** Rises with whatever changes who counts. */
  get version(): number {
    const { membersVersion, lastWordsVersion, floorVersion, settled } = this.state
    return membersVersion + lastWordsVersion + floorVersion + settled.version + this.findings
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
      if (!this.state.members.has(known) || this.buried?.has(known)) this.restarted.delete(known)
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
    const isDown = member.status === 'down'
    return this.mayCount(member) && !(isDown && this.isOver(member) && !this.counting().keepsEnded)
  }

  /** Also who has ended after it was marked as down. */
  private mayCount(member: MemberEntry): boolean {
    const { uid, status, upNumber } = member
    if (upNumber === 0 && !this.state.settled.has(uid)) return false
    if (status === 'removed' || this.isRestarted(uid) || this.isRuledOut(member)) return false
    return status === 'down' || !this.isOver(member)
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
  isEnough(reached: (uid: Uid) => boolean): boolean {
    const { all, settled, known, quorum } = this.counting()
    if (known.length > all.length && this.couldFound(known, (m) => this.isOver(m) || !reached(m.uid)))
      return false
    if (all.every((m) => reached(m.uid))) return true
    // Nobody is up yet: without the founder the others start over (`formation.ts`), whatever the strategy.
    if (all.every((m) => m.upNumber === 0)) return false
    const here = new Set<Uid>()
    for (const { uid } of all) if (reached(uid)) here.add(uid)
    if (!quorum.isMetBy(here) || (!this.isSettled && !this.isQuorum(settled, here))) return false
    if (this.mayGoOnWithoutExiting(all, here)) return false
    const removed = this.recentlyRemoved()
    for (const member of removed) if (this.isBackAsNewcomer(member)) here.add(member.uid)
    return removed.length === 0 || !this.areTooFew(here, all)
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

  /** Whoever has spoken as a newcomer remembers this cluster without itself, and founds none with those that have not heard of its removal. */
  private isBackAsNewcomer(removed: MemberEntry): boolean {
    const { members, presences } = this.state
    return members.values().some((m) => m.upNumber === 0 && presences.has(m.uid) && this.succeeds(m, removed))
  }

  /** At another address it may be a copy, unless the restart was proven. */
  private succeeds({ nodeId, address }: MemberEntry, removed: MemberEntry): boolean {
    return (
      sameAddress(address, removed.address) || (nodeId === removed.nodeId && this.isRestarted(removed.uid))
    )
  }

  /** All that count know the same: nobody who ends now could found another cluster with those that were removed. */
  noteConverged(): void {
    const { state } = this
    if (state.membersVersion === this.buriedVersion) return
    this.buriedVersion = state.membersVersion
    this.buried = new Set(state.tombstones().map(({ uid }) => uid))
    if (this.count?.count.keepsEnded === true) this.findings++
  }

  /** After a mark, and perhaps still members to somebody who has ended since. Not whoever has given up its vote. */
  recentlyRemoved(): readonly MemberEntry[] {
    return this.removedBeside(this.counted())
  }

  /** They are remembered like members. Where this node has reported a removal to a leader, that one may have seen all report it. */
  rememberedRemoved(): readonly LastMember[] {
    const { self, ownPresence: own } = this.state
    const hasReported = own.reportLeader !== self && own.reportNumber >= own.cut
    return this.recentlyRemoved().map(({ nodeId, address, origin }) =>
      origin !== self || hasReported ? { nodeId, address, isRemoved: true } : { nodeId, address },
    )
  }

  private removedBeside(members: readonly MemberEntry[]): readonly MemberEntry[] {
    const { buried, strategy, state } = this
    if (buried === undefined || strategy.decidesByLease === true) return []
    // Whoever is back has one vote in a founding, not two.
    const isBack = (removed: MemberEntry) => members.some((m) => this.succeeds(m, removed))
    return state
      .tombstones()
      .filter((m) => m.cause === 'downed' && !buried.has(m.uid))
      .filter(({ downReason }) => downReason !== 'none')
      .filter((m) => !state.voteless.has(m))
      .filter((m) => m.upNumber > 0 && !isBack(m))
  }

  /**
   * Of a node that obeys an order. It keeps its vote in the next founding, so that a majority does not wait for silent hosts. But where those that are
   * `reached` win without it, and would have to end only because it could found a cluster with the others, it gives the vote up. True then.
   */
  giveUpVote(reached: (uid: Uid) => boolean): boolean {
    const { known } = this.counting()
    const rest = known.filter((m) => m.uid !== this.state.self && !this.isOver(m))
    const stayers = rest.filter(({ uid, status }) => status !== 'down' && reached(uid))
    const here = new Set(stayers.map(({ uid }) => uid))
    // A single member gives way to those that could found a cluster. Among many this node might not be asked, and be counted all the same.
    if (here.size < 2 || known.length > VOTERS_MAX || !this.isQuorum(rest, here)) return false
    if (!this.couldFound(known, ({ uid }) => !here.has(uid))) return false
    this.otherVoters = rest
    return true
  }

  /**
   * Who goes on by the last words of this node and of others that were sent off, where these could found a cluster beside them: they are
   * most, or have the referee. All others where it has given up its vote. Empty in any other case.
   */
  fewThatStay(): readonly MemberEntry[] {
    if (this.state.living(this.state.self)?.status !== 'down') return []
    if (this.otherVoters !== undefined) return this.otherVoters
    const { known } = this.counting()
    const marked = known.filter(({ status }) => status === 'down')
    if (!marked.some(({ uid }) => uid === this.state.self) || !marked.every((m) => this.isMeantToGo(m)))
      return []
    const rest = known.filter(({ status }) => status !== 'down')
    const stayers = new Set(rest.map(({ uid }) => uid))
    const haveReferee =
      this.strategy.keepsOne === true && this.isQuorum(known, new Set(marked.map(({ uid }) => uid)))
    return haveReferee || this.areTooFew(stayers, known) ? rest : []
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
    if (!this.state.hasHeardOld) return true
    return this.counting().all.every(({ uid }) => {
      const presence = this.state.presences.get(uid)
      return presence === undefined || presence.reportNumber === 0 || presence.view !== undefined
    })
  }

  private counting(): Count {
    const { version } = this
    if (this.count?.version === version) return this.count.count
    const known = this.state.members.values().filter((m) => this.mayCount(m))
    const hasEnded = this.state.lastWordsVersion > 0 && known.some((m) => this.isOver(m))
    const keepsEnded = hasEnded && this.couldFound(known, (m) => this.isOver(m))
    const all = keepsEnded || !hasEnded ? known : known.filter((m) => !this.isOver(m))
    const settled = this.settledOf(all)
    const count = { keepsEnded, known, all, settled, quorum: new Quorum(all, this.strategy) }
    this.count = { version, count }
    return count
  }

  /** Both lists are ordered by uid: no place has to be looked up. */
  private settledOf(members: readonly MemberEntry[]): readonly MemberEntry[] {
    const { members: all, settled } = this.state
    let place = 0
    const chosen = members.filter((member) => {
      while (all.at(place) !== member) place++
      return settled.hasPlace(place)
    })
    // As a rule all are, and one list is kept for both.
    return chosen.length === members.length ? members : chosen
  }

  /**
   * Whether those that are out are a majority, which founds a cluster when its processes are back. Nobody then goes on without them: it would be a
   * second one. Unless all of them were sent off, those that are marked or just removed vote there like the others.
   */
  private couldFound(members: readonly MemberEntry[], isOut: (member: MemberEntry) => boolean): boolean {
    if (members.every((member) => !isOut(member) || this.isSentOff(member))) return false
    const others = new Set<Uid>()
    for (const member of members) if (this.isVoteless(member) || !isOut(member)) others.add(member.uid)
    if (this.areTooFew(others, members)) return true
    // Those that have ended do not remember a member that exits, and may be most without it.
    const stayers = members.filter(({ status }) => status !== 'exiting')
    return stayers.length < members.length && this.couldFound(stayers, isOut)
  }

  private isVoteless({ uid }: MemberEntry): boolean {
    return this.state.presences.get(uid)?.isVoteless === true
  }

  /** To keep the rest of these `members` from founding a cluster. */
  private areTooFew(some: ReadonlySet<Uid>, members: readonly MemberEntry[]): boolean {
    const voters = [...members, ...this.removedBeside(members)]
    return some.size * 2 < voters.length && !this.isQuorum(voters, some)
  }

  /** Meant to go, and aware of that. */
  private isSentOff(member: MemberEntry): boolean {
    return this.isMeantToGo(member) && (member.downReason === 'operator' || this.isOver(member))
  }

  /** Marked by somebody who meant to go on without it. */
  private isMeantToGo({ uid, origin, downReason }: MemberEntry): boolean {
    if (downReason === 'operator') return true
    return downReason === 'strategy' && origin !== uid && this.state.living(origin)?.status !== 'down'
  }

  private digest(): Digest {
    const { seats, members, floor } = this.state
    const { highs, lows, uids } = seats.roster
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

/** Whom a node outside any cluster names as the founder of the next one, and when it is free to name another. */

import type { Env } from '../context/context.js'
import { type Address, compareAddress, NO_UID, type Uid, type UniqueAddress } from '../model/address.js'
import { FoundingNotice } from './founding-notice.js'
import { LISTEN_MS } from './founding-quorum.js'
import type { Outsider, Outsiders } from './outsiders.js'
import type { Refusals } from './refusals.js'
import { differing, type Electorate, type Voter } from './voters.js'

/** Whoever has said nothing for longer may be in a cluster by now: everybody is asked several times in this time. */
export const WORD_HOLDS_MS = 2000

/** Voters that remember the same have long agreed by then. */
const STALEMATE_MS = 5000

/** Of those that may found a cluster alone, so many get their time before this node. */
const TURNS_MAX = 3

interface Voters {
  electorate(): Electorate
  /** Those that are heard, and outside. */
  heard(): readonly UniqueAddress[]
  /** Those whose processes may be there. */
  standing(): readonly Voter[]
  /** This node founds nothing, and its seeds are those that may. */
  onlyVotes(): boolean
  /** With discovery: voters that never stand. Nor does one there that remembers nothing. */
  bystanders(): readonly Uid[] | undefined
  /** Since when they are asked. */
  sinceMs(): number
}

export class Nomination {
  readonly notice: FoundingNotice
  /** Since when this node stands itself, as `turn`. */
  candidateTurn: number | undefined
  /** Since when no other voter is left. */
  alone: { readonly turn: number; readonly sinceMs: number } | undefined
  /** Whom this node has named to others, and when last. */
  private named: { readonly uid: Uid; readonly address: Address; turn: number } | undefined
  /** Where the last candidate was whose link has ended; and earlier ones that are back, whose links would close with the call. */
  private calledAt: readonly Address[] = []
  /** When the lowest that is heard has last named this node. */
  private namedBy: { readonly uid: Uid; readonly atMs: number } | undefined
  /** When this node has first and last found itself the lowest of a circle. */
  private circle: { readonly sinceMs: number; readonly lastMs: number } | undefined

  constructor(
    private readonly env: Env,
    private readonly outsiders: Outsiders,
    private readonly refusals: Refusals,
    private readonly voters: Voters,
  ) {
    this.notice = new FoundingNotice(env, outsiders, WORD_HOLDS_MS)
  }

  /** Others are told so. */
  name({ uid, address }: Pick<UniqueAddress, 'uid' | 'address'>): void {
    this.named = { uid, address, turn: ++this.outsiders.turn }
  }

  /** The word binds until the candidate's address refuses, which takes a call. It has to be a standing one: the transport tells of no probe that is lost. */
  linkDown(uid: Uid): void {
    const { named, calledAt } = this
    if (named?.uid !== uid) return
    const { calls } = this.env
    this.calledAt = differing([named.address, ...calledAt.filter((at) => this.outsiders.isHeardAt(at))])
    calls.only('nomination', this.calledAt)
    for (const at of calledAt)
      if (!calls.isCalled('nomination', at) && !calls.isCalled('joining', at)) this.refusals.forget(at)
  }

  /** Where the one was that this node has named, and hears no more. */
  lostCandidate(): readonly Address[] {
    const { named } = this
    if (named === undefined || named.uid === this.env.self) return []
    return this.outsiders.isHeardAt(named.address) ? [] : [named.address]
  }

  /** Whom this node would have found the cluster. An earlier word stands, and is not given again once that one seems to withdraw. */
  choose(): Pick<UniqueAddress, 'uid' | 'address'> | undefined {
    const candidate = this.lowerRival(this.candidate())
    const isFree = candidate !== undefined && this.isFreeFor(candidate.uid)
    const choice = isFree ? candidate : this.bound()
    if (choice?.uid !== this.env.self) this.candidateTurn = undefined
    else this.candidateTurn ??= this.outsiders.turn
    return choice
  }

  /**
   * Somebody who has no vote here may found a cluster in this moment, by what it remembers itself: it must have answered a question that was asked
   * since nobody else decides here. Newcomers of a lost cluster are all left alone at once, and the lowest goes first.
   */
  mayBeForestalled(): boolean {
    const { nowMs, settings } = this.env
    this.alone ??= { turn: this.outsiders.turn, sinceMs: nowMs }
    const { sinceMs } = this.alone
    const { turn } = this.notice.given ?? this.alone
    if (this.notice.isUnanswered) return true
    const alike = this.voters.electorate().hasLeft ? this.outsiders.thatRemember() : []
    const before = alike.filter(({ address }) => compareAddress(address, settings.self.address) < 0)
    if (nowMs < sinceMs + Math.min(before.length, TURNS_MAX) * WORD_HOLDS_MS) return true
    const mayFound = (rival: Outsider): boolean =>
      (rival.answerTurn ?? 0) <= turn ||
      (this.goesBefore(rival) && rival.answeredMs < Math.max(sinceMs, rival.namedMs) + LISTEN_MS)
    // Whoever names nobody may have lost its own last voter in this same moment.
    const rivals = [...this.outsiders.rivals(), ...this.outsiders.objectors()]
    return rivals.some((rival) => mayFound(rival) && nowMs < rival.answeredMs + WORD_HOLDS_MS)
  }

  /** Somebody who goes before this node is about to found a cluster. */
  holdsBack(): boolean {
    return this.notice.givers().some(({ peer }) => this.goesBefore({ peer, remembers: true }))
  }

  /** Two that decide alone would each hear that the other is still outside, and found in the same moment: one is given time to. */
  private goesBefore({ remembers, peer }: Pick<Outsider, 'remembers' | 'peer'>): boolean {
    return remembers && (!this.remembers || compareAddress(peer.address, this.env.settings.self.address) < 0)
  }

  /**
   * Where somebody stood who has no vote here, and fell silent together with a voter that had named it. It has voters of its own, and may have had
   * enough of them, however many are left here.
   */
  lostToStrangers(): readonly Address[] {
    const isSilent = ({ answeredMs }: Outsider) => this.env.nowMs >= answeredMs + WORD_HOLDS_MS
    const isThere = ({ peer }: Outsider) => !this.refusals.has(peer.address)
    const voters = this.voters.heard().flatMap(({ uid }) => this.outsiders.get(uid) ?? [])
    const lost = new Set<Address>()
    for (const voter of voters.filter(isSilent).filter(isThere)) {
      const stranger = this.outsiders.get(voter.named ?? NO_UID)
      if (stranger === undefined || stranger.named !== stranger.peer.uid || voters.includes(stranger))
        continue
      // The last words of the two are some way apart, and the voter alone holds nobody up.
      const hasSpokenSince = stranger.answeredMs >= voter.answeredMs + WORD_HOLDS_MS
      if (isThere(stranger) && (isSilent(stranger) || !hasSpokenSince)) lost.add(stranger.peer.address)
    }
    return [...lost]
  }

  private bound(): Pick<UniqueAddress, 'uid' | 'address'> | undefined {
    const { named } = this
    const outsider = named && this.outsiders.get(named.uid)
    return outsider?.answerTurn === undefined || outsider.named === named?.uid ? named : undefined
  }

  /** The lowest; or whom that one names, who may be no voter here: of those that were restarted one after the other each remembers others. */
  private candidate(): UniqueAddress | undefined {
    if (this.isInCircle()) return this.env.settings.self
    const lowest = this.lowest()
    const named = lowest && this.wordOf(lowest)
    if (named === undefined || named === NO_UID || named === lowest?.uid) return lowest
    if (named === this.env.self)
      return this.isForemost(lowest as UniqueAddress) ? this.env.settings.self : lowest
    const other = this.outsiders.get(named)
    if (other?.named === named) return other.peer
    if (!this.closesCircle(lowest as UniqueAddress)) return lowest
    this.circle = { sinceMs: this.circle?.sinceMs ?? this.env.nowMs, lastMs: this.env.nowMs }
    return this.env.settings.self
  }

  /** A circle breaks as soon as its lowest stands, and closes when that one withdraws for this reason. Where that goes on, it stands until all have heard. */
  private isInCircle(): boolean {
    const { circle } = this
    if (circle === undefined || circle.lastMs < circle.sinceMs + STALEMATE_MS) return false
    return this.env.nowMs < circle.lastMs + STALEMATE_MS && this.voters.electorate().isVoter
  }

  /**
   * Whom `other` names. Two that leave it to each other would each take that back on hearing it, again and again if their words cross: so the lower one
   * goes by having been named for a while.
   */
  private wordOf(other: UniqueAddress): Uid | undefined {
    const { self, nowMs, settings } = this.env
    const { named, answeredMs = 0 } = this.outsiders.get(other.uid) ?? {}
    if (named === self) this.namedBy = { uid: other.uid, atMs: answeredMs }
    const wasNamed = this.namedBy?.uid === other.uid && nowMs < this.namedBy.atMs + WORD_HOLDS_MS
    return wasNamed && compareAddress(settings.self.address, other.address) < 0 ? self : named
  }

  /** Each leaves it to the next, from `first` on, and the last to this node: the lowest of them has to stand. */
  private closesCircle(first: UniqueAddress): boolean {
    const passed = new Set<Outsider>()
    let next = this.outsiders.get(first.uid)
    while (next !== undefined && !passed.has(next)) {
      if (this.leavesItTo(next.peer)) return false
      if (next.named === this.env.self) return this.voters.electorate().isVoter
      passed.add(next)
      next = this.outsiders.get(next.named ?? NO_UID)
    }
    return false
  }

  /**
   * Nodes that remember different clusters have different candidates, and each may lack the voters of the other for good. When no cluster has come
   * of it for a while, the lowest that stands has the word of all; one that remembers nothing has only its seeds for voters, and comes last. Whoever
   * decides alone needs nobody.
   */
  private lowerRival(candidate: UniqueAddress | undefined): UniqueAddress | undefined {
    const isEarly = this.env.nowMs < this.voters.sinceMs() + STALEMATE_MS
    if (candidate === undefined || isEarly || this.voters.standing().length === 0) return candidate
    const { nowMs, settings } = this.env
    const rivals = this.outsiders
      .rivals()
      .filter(({ remembers, answeredMs }) => remembers && nowMs < answeredMs + WORD_HOLDS_MS)
      .map(({ peer }) => peer)
    if (!this.isWithoutMemory(candidate)) rivals.push(candidate)
    else if (this.remembers && this.voters.electorate().isVoter) rivals.push(settings.self)
    return rivals.toSorted((a, b) => compareAddress(a.address, b.address))[0] ?? candidate
  }

  /** This node has been a member of a cluster, and knows of which. */
  get remembers(): boolean {
    return this.env.settings.lastMembers.some(({ isFormer }) => isFormer !== true)
  }

  /**
   * Whomever it names: it follows those that stand, who must not follow it in turn. Nodes of 9bb8f11 name nobody, and their first seed founds whatever
   * others say.
   */
  private isWithoutMemory({ uid }: UniqueAddress): boolean {
    if (uid === this.env.self) return !this.remembers
    const outsider = this.outsiders.get(uid)
    return outsider?.named !== undefined && !outsider.remembers
  }

  /** `other` has named this node. Of two that have left, and leave it to each other, it is the lower one; whoever remembers nothing may have no vote at all. */
  private isForemost(other: UniqueAddress): boolean {
    const { isVoter, hasLeft } = this.voters.electorate()
    const isAlike = hasLeft && this.outsiders.get(other.uid)?.remembers === true
    return isVoter && !(isAlike && this.leavesItTo(other))
  }

  /** To a lower one, for a while: as a member of a large cluster that one may have no vote, and never stand. */
  private leavesItTo({ uid, address }: UniqueAddress): boolean {
    const { namedMs = 0, answeredMs = 0 } = this.outsiders.get(uid) ?? {}
    const mayStand = answeredMs < namedMs + STALEMATE_MS
    return compareAddress(address, this.env.settings.self.address) < 0 && mayStand
  }

  private lowestSeed(): UniqueAddress | undefined {
    return this.outsiders
      .thatRemember()
      .filter(({ address }) => this.env.seeds.some((seed) => compareAddress(seed, address) === 0))
      .sort((a, b) => compareAddress(a.address, b.address))[0]
  }

  private lowest(): UniqueAddress | undefined {
    if (this.voters.onlyVotes()) return this.lowestSeed()
    const heard = this.voters.heard().filter(({ uid }) => this.mayStand(uid))
    // Whoever has left the others leaves it to them: they may not know of it.
    const isFree = this.voters.electorate().isVoter && !(this.voters.electorate().hasLeft && heard.length > 0)
    let lowest = isFree ? this.env.settings.self : undefined
    for (const peer of heard)
      if (lowest === undefined || compareAddress(peer.address, lowest.address) < 0) lowest = peer
    // Of all seeds none may be left where it was: whoever remembers the last cluster can found the next one.
    return lowest ?? this.outsiders.lowestThatRemembers()
  }

  /** Not a member that is left over, nor whoever has been silent for as long as anybody waits. */
  private mayStand(uid: Uid): boolean {
    const { answeredMs, answerTurn, remembers } = this.outsiders.get(uid) as Outsider
    const bystanders = this.voters.bystanders()
    const isBlank = answerTurn !== undefined && !remembers
    if (bystanders !== undefined && (isBlank || bystanders.includes(uid))) return false
    const { foundAloneAfterMs } = this.env.settings
    const silentMs = this.env.nowMs - answeredMs
    if (foundAloneAfterMs > 0 && silentMs >= Math.max(foundAloneAfterMs, WORD_HOLDS_MS)) return false
    return !this.outsiders.isLeftOver(uid)
  }

  isLowest(): boolean {
    return this.lowest()?.uid === this.env.self
  }

  /** Of its own candidacy a node is free at any time: it knows that it has founded nothing. */
  private isFreeFor(choice: Uid): boolean {
    const { named } = this
    if (named === undefined || named.uid === choice || named.uid === this.env.self) return true
    const candidate = this.outsiders.get(named.uid)
    if (candidate?.answerTurn !== undefined && candidate.answerTurn > named.turn)
      return candidate.named !== named.uid
    // Another process has its address, or none has.
    return this.outsiders.isReplaced(named) || this.refusals.isGone(named.address)
  }
}

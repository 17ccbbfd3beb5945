/** What the words of voters amount to: whether enough name this node as the founder, and whether it may name anybody itself. */

import type { Env } from '../context/context.js'
import { type Address, NO_UID } from '../model/address.js'
import { type FoundingQuorum, LISTEN_MS } from './founding-quorum.js'
import { WORD_HOLDS_MS } from './nomination.js'
import type { Outsiders } from './outsiders.js'
import type { Voter } from './voters.js'

export interface VoteParts {
  /** When this node began to wait for these voters. */
  sinceMs(): number
  /** Voters besides this node whose processes may be there. */
  standing(): readonly Voter[]
  /** The members of the last cluster that have no vote are outside as well, or must have ended. */
  areRestOut(): boolean
  /** Somebody who was silent may be about to speak. */
  mayAnswer(): boolean
  /** Since when this node stands, as a turn of `Outsiders`. */
  candidateTurn(): number | undefined
  isFirstSeed(): boolean
}

export class FoundingVotes {
  /** Since when enough agree, also as `turn`; and whether they are to be asked once more. */
  private agreedTurn: number | undefined
  private agreedMs = 0
  asksAgain = false

  constructor(
    private readonly env: Env,
    private readonly outsiders: Outsiders,
    private readonly quorum: FoundingQuorum,
    private readonly parts: VoteParts,
  ) {}

  /**
   * Those that agree have said so once more since they were enough. What a process said before a cut, and before it was restarted, may come late,
   * and the new one may have named another since. And the others that are heard have answered as well: they may remember a later cluster than
   * this node.
   */
  isAgreed(others: readonly Voter[]): boolean {
    const isFor = (voter: Voter): boolean => this.supports(voter)
    if (!this.quorum.isMet(others, isFor, this.parts.sinceMs()) || !this.parts.areRestOut()) {
      this.agreedTurn = undefined
      return false
    }
    if (this.agreedTurn === undefined) {
      this.asksAgain = true
      this.agreedTurn = this.outsiders.turn
      this.agreedMs = this.env.nowMs
    }
    const turn = this.agreedTurn
    const hasAnswered = (voter: Voter): boolean => (this.outsiders.heard(voter)?.answerTurn ?? 0) > turn
    const isAgainst = (voter: Voter): boolean => this.namesNobody(voter) && this.heedsObjections(others)
    const mayKnowBetter = (voter: Voter): boolean =>
      this.isOutside(voter) && (!hasAnswered(voter) || this.isForItself(voter) || isAgainst(voter))
    if (others.some(mayKnowBetter)) return false
    if (this.parts.mayAnswer()) return false
    const isSure = (voter: Voter): boolean => this.supports(voter) && hasAnswered(voter)
    return this.quorum.isMet(others, isSure, this.parts.sinceMs())
  }

  /**
   * Whether those that are outside could found a cluster by what this node remembers. Whoever is named may remember an older one: most of its
   * members may have ended, while others have come that go on.
   */
  consents(): boolean {
    if (this.env.settings.lastMembers.length === 0) return true
    const others = this.parts.standing()
    // The cluster has gone on without this node: one of its members that names nobody knows better whether the silent still do.
    const defers = this.quorum.hasLeft && others.some((voter) => !this.isOutside(voter))
    const isOut = (voter: Voter) => this.isOutside(voter) && !(defers && this.namesNobody(voter))
    return others.length === 0 || this.quorum.isMet(others, isOut, this.parts.sinceMs())
  }

  isOutside(voter: Voter): boolean {
    const outsider = this.outsiders.heard(voter)
    return outsider !== undefined && this.env.nowMs < outsider.answeredMs + WORD_HOLDS_MS
  }

  supports(voter: Voter): boolean {
    const outsider = this.outsiders.heard(voter)
    if (outsider === undefined || !this.isOutside(voter)) return false
    const { named, answerTurn } = outsider
    // It has only asked yet.
    if (answerTurn === undefined) return false
    // An older node leaves the founding to the first seed.
    if (named === undefined) return this.parts.isFirstSeed()
    return named === this.env.self && answerTurn > (this.parts.candidateTurn() ?? Number.POSITIVE_INFINITY)
  }

  /** It founds a cluster in a moment, after leaving another one to this node, or lacks what it takes: only a later word tells which. */
  private isForItself(voter: Voter): boolean {
    const outsider = this.outsiders.heard(voter)
    const isNamed = outsider !== undefined && outsider.named === outsider.peer.uid
    return isNamed && outsider.answeredMs < this.agreedMs + WORD_HOLDS_MS + LISTEN_MS
  }

  /**
   * Whoever names nobody may remember a later cluster that goes on. That one is found within the quiet time, unless it is behind a cut: the silent voters
   * may be all that it has shrunk to.
   */
  private heedsObjections(others: readonly Voter[]): boolean {
    return this.isEarly || others.some((voter) => this.quorum.isSilent(voter))
  }

  /**
   * Where others remember a cluster and name nobody, though they have no vote: for whoever has nothing else to go by. Not those that this node has seen
   * go: they wait for the members that went after them.
   */
  objectors(): readonly Address[] {
    const { nowMs, settings } = this.env
    const all = this.isEarly ? this.outsiders.thatObject(nowMs - WORD_HOLDS_MS) : []
    return all
      .filter(({ nodeId }) => !settings.lastMembers.some((member) => member.nodeId === nodeId))
      .map(({ address }) => address)
  }

  private get isEarly(): boolean {
    return this.env.nowMs < this.parts.sinceMs() + this.quorum.quietMs()
  }

  private namesNobody(voter: Voter): boolean {
    const { named, remembers = false } = this.outsiders.heard(voter) ?? {}
    return remembers && named === NO_UID
  }
}

/**
 * Whether a node that finds no cluster founds one. Its *voters* decide: the members of its last cluster where it remembers one, else its
 * seeds. Each voter outside any cluster names the lowest address that it hears among them, and names another only when that one has
 * withdrawn; whoever is named by more than half of them founds, or by half with the lowest address. So of nodes that start together
 * one founds, whatever the order of their lists, and a node that is cut off from its cluster waits instead of founding a second one.
 *
 * Whoever refuses connections is no voter: there is no process, while in a cut there is silence.
 */

import { type Env, earliest } from '../context/context.js'
import { CALLED_MAX } from '../merge/seed-redial.js'
import { type Address, NO_UID, sameAddress, type Uid, type UniqueAddress } from '../model/address.js'
import type { FoundingPart, Message } from '../model/model.js'
import { ExpectedClusters } from './expected-clusters.js'
import { FoundingQuorum, LISTEN_MS } from './founding-quorum.js'
import { FoundingVotes } from './founding-votes.js'
import { JoinCallees } from './join-callees.js'
import { Moves } from './moves.js'
import { NextVoters } from './next-voters.js'
import { Nomination, WORD_HOLDS_MS } from './nomination.js'
import { type Outsider, Outsiders } from './outsiders.js'
import { Refusals } from './refusals.js'
import { SilentCallees } from './silent-callees.js'
import { differing, type Electorate, electorateOf, VOTERS_MAX, type Voter } from './voters.js'

/** An address must refuse for so long where a process that is starting again is expected there. */
export const REMEMBERED_REFUSES_MS = 15_000

const TELL_INTERVAL_MS = 10_000

export class Founding {
  private readonly env: Env
  private readonly outsiders = new Outsiders()
  private readonly refusals: Refusals
  readonly moves: Moves
  readonly expected: ExpectedClusters
  readonly nomination: Nomination
  private readonly quorum: FoundingQuorum
  readonly votes: FoundingVotes
  private readonly silent: SilentCallees
  private readonly nextVoters: NextVoters
  /** Other names of this node. */
  private readonly ownAddresses: Address[]
  private electorate: Electorate = { others: [], rest: [], isVoter: false, hasLeft: false }
  private readonly called: JoinCallees
  /** Those that were voters, and are lost. */
  private passed: readonly Voter[] = []
  private areRestCalled = false
  private startedMs = 0
  /** What is read after a standstill may be as old as that, and whoever founds alone has nobody say it again. */
  private staleUntilMs = Number.NEGATIVE_INFINITY
  /** Since when nothing speaks against founding. */
  private readyMs: number | undefined
  private toldMs: number | undefined
  private ordered = false
  private part: FoundingPart = 'stands'
  /** Undefined without discovery. */
  bystanders: readonly Uid[] | undefined

  constructor(env: Env) {
    this.env = env
    this.ownAddresses = [env.settings.self.address]
    this.called = new JoinCallees(env, this.isOwn)
    this.refusals = new Refusals(env, () => this.refusesMs())
    this.moves = new Moves(env.settings, this.refusals)
    this.silent = new SilentCallees(
      env,
      () => this.silentCallees(),
      () => this.furtherCallees(),
    )
    this.nextVoters = new NextVoters({
      electorateAfter: (passed) => electorateOf(env.settings, env.seeds, this.isOwn, passed),
      seemsGone: (voter) => this.refusals.has(voter.address) && this.heard(voter) === undefined,
    })
    this.nomination = new Nomination(env, this.outsiders, this.refusals, {
      electorate: () => this.electorate,
      heard: () => this.heardVoters(),
      bystanders: () => this.bystanders,
      onlyVotes: () => this.part === 'votes',
      standing: () => this.standing(),
      sinceMs: () => this.startedMs,
    })
    this.expected = new ExpectedClusters(env, this.outsiders, this.refusals, {
      sinceMs: () => this.startedMs,
      foundsAloneMs: () => this.foundsAloneMs(),
      quietMs: () => this.quorum.quietMs(),
      standing: () => this.standing(),
      called: () => this.called.all,
      isSilentAt: (address) => this.isSilentAt(address),
      lostToStrangers: () => this.nomination.lostToStrangers(),
    })
    this.quorum = new FoundingQuorum(env, {
      heard: (voter) => (this.votes.isOutside(voter) ? this.heard(voter) : undefined),
      refuses: (address) => this.refusals.has(address),
      refusesOfLate: (address) => this.refusals.isFresh(address),
    })
    this.votes = new FoundingVotes(env, this.outsiders, this.quorum, {
      sinceMs: () => this.startedMs,
      standing: () => this.standing(),
      areRestOut: () => this.areRestOut(),
      mayAnswer: () => this.silent.mayAnswer,
      candidateTurn: () => this.nomination.candidateTurn,
      isFirstSeed: () => this.isFirstSeed(),
    })
  }

  start(part = this.part): void {
    this.part = part
    this.startedMs = this.env.nowMs
    this.silent.start()
    this.expected.start()
    this.chooseVoters()
    // Before the first question: the answers count only if they are younger than this node's own candidacy.
    this.nomination.choose()
  }

  /** With other seeds. For another part all waits begin anew: whom discovery has just named has not been heard yet. */
  goOn(part = this.part): void {
    if (part === this.part) this.chooseVoters()
    else this.start(part)
  }

  private get standsBack(): boolean {
    return this.part === 'asks' || this.part === 'votes'
  }

  /** Time that was not ours is not time in which others were silent, or ended. It may be told of twice: by a late deadline, and by the clock. */
  excuse(gapMs: number): void {
    this.startedMs = Math.min(this.env.nowMs, this.startedMs + gapMs)
    this.refusals.excuse(gapMs)
    if (gapMs >= WORD_HOLDS_MS && this.called.all.length > 0)
      this.staleUntilMs = this.env.nowMs + WORD_HOLDS_MS
  }

  /** Where to ask for a cluster. */
  callees(): readonly Address[] {
    return this.called.all
  }

  /** Those whose word decides. All others that start with this node may be linked to it as well. */
  heardVoters(): readonly UniqueAddress[] {
    const heard: UniqueAddress[] = []
    for (const voter of this.electorate.others) {
      const outsider = this.heard(voter)
      if (outsider !== undefined) heard.push(outsider.peer)
    }
    return heard
  }

  /** Those outside that were in a cluster before; or may have been let into the one that this node has heard of, without knowing. */
  returning(): readonly UniqueAddress[] {
    const wasCluster = this.expected.wasOne
    return [...this.outsiders.thatRemember(), ...(wasCluster ? this.heardVoters() : [])]
  }

  /** True while it may come to this node to found a cluster: the time to join does not run out meanwhile. */
  get mayFound(): boolean {
    return this.electorate.isVoter || this.electorate.rest.length > 0 || this.standsBack
  }

  /** This node would found the cluster itself, if enough others agreed. */
  get isCandidate(): boolean {
    return this.nomination.choose()?.uid === this.env.self
  }

  questionTo(peer: UniqueAddress): Message {
    this.outsiders.asked(peer)
    return { type: 'initJoin', ...(this.nomination.notice.given !== undefined && { isAboutToFound: true }) }
  }

  askedBy(peer: UniqueAddress, isAboutToFound: boolean): void {
    this.outsiders.askedBy(peer, this.env.nowMs, isAboutToFound)
  }

  isSilent(uid: Uid): boolean {
    return this.outsiders.isSilent(uid)
  }

  isLeftOver(uid: Uid): boolean {
    return this.outsiders.isLeftOver(uid)
  }

  answered(from: Uid, word: Extract<Message, { type: 'initJoinNack' }>): void {
    this.outsiders.answered(from, word, this.env.nowMs)
    const outsider = this.outsiders.get(from)
    if (outsider === undefined) return
    this.moves.spoke(outsider.peer, word.remembers === true)
    this.expected.later.denied(outsider.peer.address)
  }

  /**
   * The peer is a member. When it is heard no more, its cluster may be behind a cut: whoever has nobody of its last one left to ask has nothing else to go by.
   */
  speaksAsMember(peer: UniqueAddress, founder?: Uid): void {
    this.expected.heard(peer, founder)
    this.forget(peer.uid)
    this.moves.spoke(peer, true)
  }

  /** Nothing says that the member that has spoken last is gone. */
  get isMemberSilent(): boolean {
    return this.expected.isMemberSilent
  }

  /** The peer is no outsider, or its link is new or gone. */
  forget(uid: Uid): void {
    this.outsiders.forget(uid)
  }

  linkUp(peer: UniqueAddress): void {
    this.refusals.linkUp(peer.address)
    this.silent.linkUp(peer.address)
    this.moves.linkUp(peer)
  }

  /** The refusal of an earlier dial may have come after the link that the process there has opened itself. */
  answersAt(address: Address): void {
    this.refusals.linkUp(address)
  }

  /** A link to somebody who was silent is about to open. */
  expect(): void {
    this.silent.oneAnswers()
  }

  dialFailed(address: Address, isRefused: boolean): void {
    this.refusals.dialFailed(address, isRefused)
    if (isRefused) this.moves.refused(address)
    else this.silent.timedOut(address)
  }

  selfFound(address: Address): void {
    if (this.isOwn(address)) return
    this.ownAddresses.push(address)
    this.chooseVoters()
  }

  /** An operator's word. */
  order(): void {
    this.ordered = true
  }

  /** Whom this node names to whoever asks; `NO_UID` where that is nobody. `hearsMember`: a cluster is there to be joined. */
  tell(hearsMember: boolean): { readonly named: Uid; readonly remembers?: boolean } {
    const remembers = this.nomination.remembers ? { remembers: true } : {}
    const choice = this.part === 'asks' ? undefined : this.nomination.choose()
    if (choice === undefined || hearsMember || this.expected.at().length > 0 || !this.votes.consents())
      return { named: NO_UID, ...remembers }
    this.nomination.name(choice)
    return { named: choice.uid, ...remembers }
  }

  /** Why this node founds a cluster now; undefined while it does not. `hearsMember`: a cluster is there to be joined. */
  decide(hearsMember: boolean): string | undefined {
    if (this.ordered) return 'an operator has told it to'
    if (this.part === 'founds' && !hearsMember && this.expected.at().length === 0)
      return 'the bootstrap has decided so'
    const others = this.standsBack ? undefined : this.votersToHear(hearsMember)
    const needsNobody = others?.length === 0 && (!this.areRestCalled || this.areRestOut())
    this.nomination.notice.give(needsNobody && this.nomination.remembers)
    const why = others === undefined || this.nomination.holdsBack() ? undefined : this.reason(others)
    this.readyMs = why === undefined ? undefined : (this.readyMs ?? this.env.nowMs)
    // A process that is back founds a cluster with others after it has listened, and may not know this address.
    const holdsMs = this.nomination.remembers ? LISTEN_MS / 2 : WORD_HOLDS_MS
    const isSure =
      this.readyMs !== undefined && this.refusals.holdSince(this.called.all, this.readyMs - holdsMs)
    return isSure ? why : undefined
  }

  /** For members that have spoken, and are silent since. */
  waitsFor(silent: readonly Address[], untilMs: number): void {
    if (this.electorate.isVoter) this.tellOfWaiting([], silent, () => finite(untilMs - this.env.nowMs))
  }

  /** The voters whose processes may be there; undefined while this node waits for something else than them. */
  private votersToHear(hearsMember: boolean): readonly Voter[] | undefined {
    if (hearsMember) return void this.callAgain()
    this.call(this.nextVoters.due())
    this.replaceLostVoters()
    this.callAgain()
    if (!this.electorate.isVoter) return void this.tellOfVoters()
    if (this.silent.oneWillSpeak) return undefined
    const expected = this.expected.at()
    if (expected.length > 0) {
      this.tellOfWaiting([], expected, () => finite(this.foundsAloneMs() - this.env.nowMs))
      return undefined
    }
    const others = this.standing()
    const silent = this.silentCallees()
    const listensUntilMs = this.startedMs + this.listenMs(others.length === 0, silent.length)
    if (this.env.nowMs < listensUntilMs) {
      this.tellOfWaiting([], silent, () => finite(listensUntilMs - this.env.nowMs))
      return undefined
    }
    const objectors = others.length === 0 || !this.nomination.remembers ? this.votes.objectors() : []
    if (objectors.length > 0 && this.env.nowMs < this.foundsAloneMs()) {
      this.tellOfWaiting([], objectors, () => this.startedMs + this.quorum.quietMs() - this.env.nowMs)
      return undefined
    }
    return others
  }

  private reason(others: readonly Voter[]): string | undefined {
    if (others.length > 0) this.nomination.alone = undefined
    else if (this.nomination.mayBeForestalled() || this.env.nowMs < this.staleUntilMs) return undefined
    else if (this.called.all.some((at) => this.refusals.isFresh(at, this.startedMs + LISTEN_MS)))
      return undefined
    else if (this.areRestOut())
      return this.electorate.others.length === 0
        ? 'there is nobody to ask'
        : 'no process answers where the others were'
    const choice = this.nomination.choose()
    const isChosen = choice?.uid === this.env.self
    if (isChosen && this.votes.isAgreed(others)) return 'more than half of those that decide on it agree'
    const { foundAloneAfterMs } = this.env.settings
    if (this.env.nowMs >= Math.max(this.foundsAloneMs(), this.staleUntilMs) && this.nomination.isLowest())
      return `the others were silent for ${foundAloneAfterMs} ms`
    if (!this.isDueToTell()) return undefined
    const missing = others.filter((voter) => !this.votes.isOutside(voter))
    const heard = others.filter((voter) => !missing.includes(voter))
    const further = this.areRestCalled ? this.silentCallees().slice(0, VOTERS_MAX) : []
    this.tellOfWaiting(addressesOf(heard), differing([...addressesOf(missing), ...further]), () =>
      this.foundsInMs(others),
    )
    return undefined
  }

  /** Also while a member is heard: that one may be about to end. */
  private callAgain(): void {
    const { isVoter } = this.electorate
    if (isVoter || this.mayBeNext()) this.silent.callIfDue()
    // Without its disk the only seed founds a cluster as soon as it is back, and runs units whose state is here.
    if (isVoter && this.env.seeds.length === 1) this.refusals.expect(this.env.seeds[0] as Address)
  }

  /**
   * Where all voters are gone, or silent for as long as anybody waits, the next members of the last cluster take their places, alike for everybody:
   * until one of those before is heard again.
   */
  private replaceLostVoters(): void {
    const { isVoter, others, rest } = this.electorate
    const isHeard = (voter: Voter): boolean => this.heard(voter) !== undefined
    if (this.passed.some(isHeard)) this.passed = []
    else if (isVoter || rest.length === 0 || others.some(isHeard)) return
    else if (this.standing().length > 0 && this.env.nowMs < this.foundsAloneMs()) return
    else this.passed = [...this.passed, ...others]
    this.startedMs = this.env.nowMs
    this.chooseVoters()
    this.call(this.electorate.others)
  }

  /** No voter is heard, and some are known to be gone: this node may get a vote. */
  private mayBeNext(): boolean {
    const { others, rest } = this.electorate
    if (rest.length === 0 || others.some((voter) => this.heard(voter) !== undefined)) return false
    return others.some(({ address }) => this.refusals.has(address))
  }

  /** A member of a large cluster that has no vote waits as long as those that have. */
  private tellOfVoters(): void {
    const { others, rest } = this.electorate
    if (rest.length === 0 || !this.isDueToTell()) return
    const heard = others.filter((voter) => this.heard(voter) !== undefined)
    const missing = addressesOf(others.filter((voter) => !heard.includes(voter)))
    this.toldMs = this.env.nowMs
    this.env.publish({
      type: 'foundingWaits',
      heard: addressesOf(heard),
      missing,
      foundsInMs: undefined,
      hasVote: false,
    })
  }

  /** Whether the members of the last cluster that have no vote are outside as well, or must have ended. They are called when it comes to that. */
  private areRestOut(): boolean {
    if (this.electorate.rest.length === 0) return true
    if (!this.areRestCalled) {
      this.areRestCalled = true
      this.call(this.electorate.rest)
      this.silent.calledMore()
    }
    return !this.silent.mayAnswer && this.restWaitMs() === undefined
  }

  private restWaitMs(): number | undefined {
    const { others, rest } = this.electorate
    const all = [...others, ...rest]
    return this.quorum.restWaitMs(this.standing(all), all, this.startedMs)
  }

  private call(voters: readonly Voter[]): void {
    this.called.add(addressesOf(voters))
  }

  /**
   * Whoever is not heard may have founded a cluster while this process was gone. Where it is dead by now, its members call here within a moment. Where it is
   * silent, a node that decides alone waits much longer: no quiet time ends that cluster.
   */
  private listenMs(isAlone: boolean, silentCount: number): number {
    const { lastMembers, seedNodeTimeoutMs } = this.env.settings
    if (lastMembers.length === 0) return this.mayHaveForgotten() ? LISTEN_MS : 0
    const calleeCount = this.callees().length
    if (calleeCount === 0) return 0
    if (!isAlone) return this.called.all.every((address) => this.outsiders.isHeardAt(address)) ? 0 : LISTEN_MS
    if (silentCount === 0) return LISTEN_MS
    const aloneMs = this.foundsAloneMs() - this.startedMs
    return this.decidesAsReferee() ? Math.max(seedNodeTimeoutMs, this.quorum.quietMs()) : aloneMs
  }

  /**
   * The only seed has nobody to ask whether it was in a cluster: such a cluster calls it (`unaware-seeds.ts`). Where others wait that remember
   * nothing either, it is taken for a first start. A short time to join leaves none to listen.
   */
  private mayHaveForgotten(): boolean {
    if (this.env.settings.joinTimeoutMs < 2 * LISTEN_MS) return false
    return this.env.settings.mayBeSought && this.called.all.length === 0 && !this.outsiders.areAllNew()
  }

  private isSilentAt(address: Address): boolean {
    return !this.isOwn(address) && !this.hasSpokenAt(address)
  }

  private silentCallees(): readonly Address[] {
    return this.callees().filter((address) => !this.hasSpokenAt(address))
  }

  private furtherCallees(): readonly Address[] {
    const { all } = this.called
    const strangers = this.nomination.lostCandidate().filter((at) => !all.some((one) => sameAddress(one, at)))
    return differing([...this.refusingSeeds(), ...this.refusals.lossyAmong(all), ...strangers])
  }

  /** One that starts knows nothing of the cluster that this node remembers, and founds another unless it hears of it. */
  private refusingSeeds(): readonly Address[] {
    return this.nomination.remembers
      ? this.env.seeds.filter((seed) => this.refusals.has(seed)).slice(0, CALLED_MAX)
      : []
  }

  private decidesAsReferee(): boolean {
    return !this.env.settings.wasRefereeAway && this.expected.refereeAmong(this.ownAddresses).length > 0
  }

  private foundsAloneMs(): number {
    const { foundAloneAfterMs } = this.env.settings
    return foundAloneAfterMs > 0 ? this.startedMs + foundAloneAfterMs : Number.POSITIVE_INFINITY
  }

  /** For whoever gives up. */
  describe(): string {
    const outside = this.electorate.others.filter((voter) => this.heard(voter) !== undefined).length
    const gone = this.electorate.others.filter((voter) => this.refusals.isGone(voter.address)).length
    const silent = this.electorate.others.length - outside - gone
    return `${outside} seed(s) outside any cluster, ${gone} without a process, ${silent} not reached or not answering`
  }

  nextDeadline(): number | undefined {
    if (!this.electorate.isVoter) return undefined
    const { nowMs, settings } = this.env
    const ends = [LISTEN_MS, settings.seedNodeTimeoutMs, this.quorum.quietMs()].map(
      (ms) => this.startedMs + ms,
    )
    if (settings.foundAloneAfterMs > 0) ends.push(this.startedMs + settings.foundAloneAfterMs)
    ends.push(this.staleUntilMs)
    if (this.toldMs !== undefined) ends.push(this.toldMs + TELL_INTERVAL_MS)
    return earliest(this.refusals.nextDeadline(), ...ends.filter((at) => at > nowMs))
  }

  private chooseVoters(): void {
    this.electorate = electorateOf(this.env.settings, this.env.seeds, this.isOwn, this.passed.length)
    if (this.standsBack) this.electorate = { ...this.electorate, isVoter: false }
    this.nextVoters.reached(this.electorate, this.passed.length)
    for (const address of this.called.choose()) this.refusals.forget(address)
    this.quorum.voters = this.electorate.others
    this.quorum.hasLeft = this.electorate.hasLeft
  }

  private readonly isOwn = (address: Address): boolean =>
    this.ownAddresses.some((own) => sameAddress(own, address))

  /** Voters besides this node whose processes may be there. */
  private standing(voters = this.electorate.others): readonly Voter[] {
    return voters.filter((voter) => this.heard(voter) !== undefined || !this.refusals.isGone(voter.address))
  }

  private refusesMs(): number {
    const { lastMembers, seedNodeTimeoutMs } = this.env.settings
    if (lastMembers.length > 0) return REMEMBERED_REFUSES_MS
    // Members that are started again remember their cluster, and do not ask a seed that was never in it.
    return this.expected.wasOne ? Math.max(REMEMBERED_REFUSES_MS, seedNodeTimeoutMs) : seedNodeTimeoutMs
  }

  private heard(voter: Voter): Outsider | undefined {
    return this.outsiders.heard(voter)
  }

  private isFirstSeed(): boolean {
    const [first] = this.env.seeds
    return first !== undefined && this.isOwn(first)
  }

  private hasSpokenAt(address: Address): boolean {
    return this.outsiders.isHeardAt(address) || this.refusals.has(address)
  }

  private tellOfWaiting(
    heard: readonly Address[],
    missing: readonly Address[],
    foundsInMs: () => number | undefined,
  ): void {
    if (!this.isDueToTell() || missing.length === 0) return
    this.toldMs = this.env.nowMs
    this.env.publish({ type: 'foundingWaits', heard, missing, foundsInMs: foundsInMs() })
  }

  private isDueToTell(): boolean {
    const dueMs = this.toldMs === undefined ? this.startedMs + LISTEN_MS : this.toldMs + TELL_INTERVAL_MS
    return this.env.nowMs >= dueMs
  }

  /** Where all others refuse, and go on refusing, there is nobody to wait for much longer. */
  private foundsInMs(others: readonly Voter[]): number | undefined {
    const { nowMs, settings } = this.env
    const gone = others.flatMap(({ address }) => this.refusals.goneAtMs(address) ?? [])
    const restMs = this.areRestCalled ? (this.restWaitMs() ?? 0) : 0
    const ends = gone.length === others.length && restMs === 0 ? [Math.max(...gone)] : []
    if (settings.foundAloneAfterMs > 0) ends.push(this.startedMs + settings.foundAloneAfterMs)
    const silentMs = this.isCandidate
      ? Math.max(
          restMs,
          this.quorum.waitMs(others, (voter) => this.votes.supports(voter)),
        )
      : Number.POSITIVE_INFINITY
    if (Number.isFinite(silentMs)) ends.push(this.startedMs + silentMs)
    return ends.length === 0 ? undefined : Math.max(0, Math.min(...ends) - nowMs)
  }
}

function addressesOf(voters: readonly Voter[]): readonly Address[] {
  return voters.map(({ address }) => address)
}

function finite(ms: number): number | undefined {
  return Number.isFinite(ms) ? ms : undefined
}

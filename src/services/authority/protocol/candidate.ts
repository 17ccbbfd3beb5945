/**
 * A coordinator before it is elected. It wins by continuing the newest record with promises from a quorum
 * (A1), by starting a new history with all members (A7), or by taking over the arbiter's object (A9). It
 * polls the members, and asks for promises only when it can win. So without an arbiter, a minority does not
 * raise the term, and cannot depose the coordinator when a partition heals. Rule numbers refer to
 * docs/internals/rules.md.
 */
import { type Address, formatAddress } from '../../../base/address.js'
import { ENDED_HISTORIES_MAX } from './acceptor.js'
import type { ArbiterLink } from './arbiter-link.js'
import type { Context } from './context.js'
import { endedHistories, missingDisks, missingVoters, reasonToStart, winnerOf } from './histories.js'
import { type Missing, type Prepare, type Wait, waitFor } from './messages.js'
import { type AnsweredPeer, idsOf, isInReach, type Peer } from './peers.js'
import { isQuorum, isQuorumOf } from './quorum.js'
import { firstVoters, mayBecomeHolder, voterOf } from './reconfiguration.js'
import { type AuthorityRecord, type HistoryReason, ISOLATING_RULES, nextVoterId, stampOf } from './record.js'
import { patchOf } from './record-patch.js'
import { expiryMs, renewalMs } from './timing.js'
import { WitnessKeeper } from './witnesses.js'

export interface Victory {
  /** The first record of the term. */
  readonly record: AuthorityRecord
  /** The record that it continues. Undefined: it starts a history. */
  readonly base?: AuthorityRecord | undefined
  /** Every earlier lease was requested at least this long ago (R5). Infinite if all have expired. */
  readonly quietMs?: number
}

export class Candidate {
  wait: Wait | undefined
  /**
   * Missing voters or seeds that the node should dial. Refusal can allow a new history; silence cannot (A7).
   */
  probed: readonly Address[] = []
  /** The term that it asks promises for. */
  #proposedTerm: number | undefined
  #record: AuthorityRecord | undefined
  readonly #firstRound: number
  /** When it began to poll, or to ask for promises. */
  #sinceMs: number
  #polledAtMs: number

  /**
   * `usedTerm`: the last term in which this node has written a record. `own`: the record that it has stored.
   */
  constructor(
    { peers, nowMs, arbiter }: Context,
    private readonly usedTerm: number,
    private readonly own: AuthorityRecord | undefined,
  ) {
    if (own !== undefined) peers.learn(own)
    this.#firstRound = ++peers.round
    this.#sinceMs = this.#polledAtMs = nowMs
    if (arbiter !== undefined) arbiter.isKnown = false
  }

  /** `waitedMs`: for how long this node has been without a quorum. */
  tryToWin(context: Context, waitedMs: number): Victory | undefined {
    const { peers, arbiter, settings } = context
    const answered = peers.currentSince(this.#firstRound)
    this.probed = []
    if (arbiter !== undefined) return this.#takeFromArbiter(context, arbiter, answered)
    // Safety (A8): the new coordinator lists every other history in reach as a loser, so earlier answers count too.
    const record = winnerOf(context, peers.recordsInReach(), answered)
    this.#record = record
    if (record !== undefined && isQuorum(settings.rule, record, idsOf(answered)))
      return this.#continueHistory(context, record, answered)
    const areAll = (some: readonly Peer[]) => some.length === peers.all.length
    const reason = areAll(answered) ? reasonToStart(context, record, answered, waitedMs) : undefined
    if (reason === undefined) return this.#waitToStart(context, record, answered)
    const promised = this.#collectPromises(context, answered, areAll)
    const behind = answered.filter((peer) => peer.status.isDiskBehind && !promised.includes(peer))
    if (this.#proposedTerm !== undefined && promised.length > 0 && areAll([...promised, ...behind]))
      return firstRecord(context, answered, this.#proposedTerm, reason)
    return this.#reportWaitIfSlow(context, 'members', membersBesides(context, promised))
  }

  /** `mismatched`: the members that differ in having an arbiter. They are not called again. */
  poll(context: Context, mismatched: ReadonlySet<string>): void {
    const [firstMismatched] = mismatched
    const { peers, nowMs, retryMs } = context
    if (nowMs >= this.#polledAtMs + 2 * retryMs) {
      this.#polledAtMs = nowMs
      peers.round += 1
    }
    const [record, term, { wait }] = [this.#record, this.#proposedTerm, this]
    // Optimisation: without a stamp, every member would return its whole record. With a `wait`, the stamp
    // must name the winner (A8).
    const known = record ?? (wait === undefined ? this.own : undefined)
    const call: Prepare = {
      type: 'prepare',
      round: peers.round,
      stamp: known && stampOf(known),
      term,
      wait,
      legacy: firstMismatched,
    }
    let withRecord: Prepare | undefined
    const callOf = (peer: Peer): Prepare => {
      if (record === undefined || peer.status === undefined || peer.status.stamp !== undefined) return call
      withRecord ??= { ...call, patch: patchOf(record) }
      return withRecord
    }
    context.wakeAt(Math.min(peers.call(callOf, nowMs, retryMs, mismatched), this.#polledAtMs + 2 * retryMs))
  }

  /** A1: `base` is at least as new as the record of each voter that has promised. */
  #continueHistory(context: Context, base: AuthorityRecord, answered: readonly AnsweredPeer[]) {
    const areEnough = (some: readonly AnsweredPeer[]) => isQuorum(context.settings.rule, base, idsOf(some))
    const promised = this.#collectPromises(context, answered, areEnough)
    if (this.#proposedTerm === undefined || !areEnough(promised))
      return this.#reportWaitIfSlow(context, 'members', membersBesides(context, promised))
    // Safety (R5): after the request of any earlier lease, one of these has answered an `accept`.
    const quietMs = Math.min(...promised.map(({ status }) => status.quietMs ?? 0))
    return { ...continued(context, base, this.#proposedTerm), quietMs }
  }

  /** Asks for a term once enough members follow this node. Returns those that have promised it. */
  #collectPromises(
    context: Context,
    answered: readonly AnsweredPeer[],
    areEnough: (peers: readonly AnsweredPeer[]) => boolean,
  ): readonly AnsweredPeer[] {
    const { self, peers } = context
    const hasPromised = ({ status }: AnsweredPeer) =>
      status.promisedTerm === this.#proposedTerm && status.promisedTo === self.uid
    const highestTakenTerm = Math.max(
      ...answered.map((peer) => (hasPromised(peer) ? 0 : peer.status.promisedTerm)),
      ...peers.recordsOf(answered).map(({ term }) => term),
    )
    if (this.#proposedTerm !== undefined && highestTakenTerm >= this.#proposedTerm)
      this.#proposedTerm = undefined
    if (
      this.#proposedTerm === undefined &&
      areEnough(answered.filter(({ status }) => status.follows === self.uid))
    ) {
      this.#proposedTerm = this.#termAbove(context, answered, highestTakenTerm)
      this.#sinceMs = context.nowMs
      peers.round += 1
    }
    return answered.filter(hasPromised)
  }

  #termAbove({ settings }: Context, answered: readonly AnsweredPeer[], highestTakenTerm: number): number {
    const least = answered.map(({ status }) => Math.max(status.promisedTerm + 1, status.termMin))
    return Math.max(highestTakenTerm + 1, this.usedTerm + 1, settings.termMin(), ...least)
  }

  /** A9. The compare-and-swap of the first record decides the election. */
  #takeFromArbiter(context: Context, arbiter: ArbiterLink, answered: readonly AnsweredPeer[]) {
    const isReady = arbiter.isKnown && !arbiter.isBusy && answered.length > 0
    const victory = isReady ? this.#claimObject(context, arbiter, answered) : undefined
    if (victory !== undefined) return victory
    context.wakeAt(
      arbiter.read(context.nowMs, arbiter.isKnown ? renewalMs(context.leaseMs) : context.retryMs),
    )
    if (arbiter.isKnown && arbiter.value === undefined)
      return this.#reportWaitIfSlow(context, 'members', membersBesides(context, answered))
    const { record, coordinator } = arbiter.value ?? {}
    const holder = record?.voters.filter(({ uid }) => arbiter.isKnown && uid === coordinator) ?? []
    return this.#reportWaitIfSlow(context, 'arbiter', holder, arbiter.isKnown ? undefined : arbiter.failure)
  }

  #claimObject(context: Context, { value, changedAtMs }: ArbiterLink, answered: readonly AnsweredPeer[]) {
    const { peers, self, settings, nowMs } = context
    const term = this.#termAbove(context, answered, value?.record.term ?? 0)
    if (value === undefined) {
      const reason = peers.recordsOf(answered).length === 0 ? 'firstStart' : 'override'
      return answered.length === peers.all.length ? firstRecord(context, answered, term, reason) : undefined
    }
    const { record, coordinator } = value
    const expiresAtMs = changedAtMs + expiryMs(record.leaseMs)
    context.wakeAt(expiresAtMs)
    if (nowMs >= expiresAtMs || (record.voters.length === 0 && record.previous === undefined))
      return { ...continued(context, record, term), quietMs: Number.POSITIVE_INFINITY }
    // Liveness: within one cluster, the side with a quorum takes over before its leases expire. It must then
    // wait for the earlier leases to end (A6).
    const followers = new Set(
      answered.flatMap(({ member, status }) => (status.follows === self.uid ? member : [])),
    )
    const members = peers.all.map(({ member }) => member).filter(({ upNumber }) => upNumber > 0)
    const hasQuorum = isQuorumOf(settings.rule, settings.formation.countedAmong(members), (member) =>
      followers.has(member),
    )
    const mayTake = coordinator === self.uid || (settings.isOwnCluster(coordinator) && hasQuorum)
    return mayTake ? continued(context, record, term) : undefined
  }

  /** No history can continue or start yet. Sets `wait` to the reason, and `probed` to the nodes to dial. */
  #waitToStart(context: Context, record: AuthorityRecord | undefined, answered: readonly AnsweredPeer[]) {
    const { peers, settings } = context
    const silent = membersBesides(context, answered)
    this.#proposedTerm = undefined
    if (record !== undefined) {
      const missing = missingVoters(record, idsOf(answered))
      if (silent.length === 0) this.probed = missing.map(({ address }) => address)
      if (answered.length < peers.all.filter(isInReach).length)
        return this.#reportWaitIfSlow(context, 'voters', missing)
      this.wait = waitFor('voters', missing)
      return undefined
    }
    if (silent.length > 0) return this.#reportWaitIfSlow(context, 'members', silent)
    const {
      isAllowed,
      missingSeeds,
      formerVoter,
      otherCluster,
      listensForMs = 0,
    } = settings.formation.firstStart()
    this.probed = missingSeeds
    const seeds = missingSeeds.map((address) => ({ address }))
    const disks = missingDisks(answered).map((disk) => ({ ...disk, isDurable: true }))
    if (formerVoter !== undefined) this.wait = waitFor('voters', [{ ...formerVoter, isDurable: true }])
    else if (otherCluster !== undefined) this.wait = waitFor('seeds', [], formatAddress(otherCluster.address))
    else if (isAllowed && listensForMs > 0) context.wakeAt(context.nowMs + listensForMs)
    else if (disks.length > 0) this.wait = waitFor('formerMembers', disks)
    else if (!isAllowed || seeds.length > 0) this.wait = waitFor('seeds', seeds)
    else this.wait = { ...waitFor('seeds', []), cause: 'noDisk' }
    return undefined
  }

  /** Answers that are merely on their way are no reason to report a wait. */
  #reportWaitIfSlow(context: Context, ...wait: Parameters<typeof waitFor>): undefined {
    if (context.nowMs >= this.#sinceMs + 2 * renewalMs(context.longLeaseMs)) this.wait = waitFor(...wait)
    return undefined
  }
}

function membersBesides({ peers }: Context, some: readonly Peer[]): readonly Missing[] {
  const present = new Set(some)
  return peers.all
    .filter((peer) => !present.has(peer))
    .map(({ member: { nodeId, address }, status }) => ({ nodeId, address, isDurable: status?.isDurable }))
}

/** A3: a new coordinator first commits the record that it took, under its own term. */
function continued({ leaseMs }: Context, base: AuthorityRecord, term: number): Victory {
  return { base, record: { ...base, term, version: 0, leaseMs: Math.max(base.leaseMs, leaseMs) } }
}

/** The first record of a new history (A7). Returns undefined if no member may become a holder. */
function firstRecord(
  context: Context,
  answered: readonly AnsweredPeer[],
  term: number,
  reason: HistoryReason,
): Victory | undefined {
  const { peers, self, leaseMs } = context
  const records = peers.recordsOf(answered)
  const overridden = reason === 'override' ? records.map(({ history }) => history.id) : []
  const replaces = [...endedHistories(records, answered), ...overridden].slice(-ENDED_HISTORIES_MAX)
  const history = { id: `${term}-${self.uid}`, reason, term, startedBy: self.uid, replaces }
  const holders = answered
    .filter(mayBecomeHolder)
    .map((peer) => voterOf(peer, term, peer.status.stamp && nextVoterId(peer.status.id)))
  if (holders.length === 0) return undefined
  const voters = firstVoters(holders, context)
  const record = { history, term, version: 0, leaseMs, voters, rules: ISOLATING_RULES, holders } as const
  return { record: new WitnessKeeper().withNewest(context, record, `${term}.0`) }
}

/**
 * The elected coordinator of one term: it commits records and grants leases (A3, A5). It sends its record to
 * all members in numbered rounds, and their answers are both votes and lease requests. `NextRecord` decides
 * what it writes, and `LeaseGrants` which members get a lease. Its term ends if it sees a higher one, loses
 * its quorum, or is not confirmed for as long as a lease can last. Rule numbers refer to docs/internals/rules.md.
 */
import type { ArbiterLink } from './arbiter-link.js'
import type { Victory } from './candidate.js'
import type { Context } from './context.js'
import { winnerOf } from './histories.js'
import { LeaseGrants } from './lease-grants.js'
import type { Accept } from './messages.js'
import { NextRecord } from './next-record.js'
import { type AnsweredPeer, idsOf, isInReach, type Peer } from './peers.js'
import { isQuorum } from './quorum.js'
import { haveLastDisksFinished } from './reconfiguration.js'
import {
  type AuthorityRecord,
  holdersOf,
  isStampOf,
  stampOf,
  type TableCopies,
  type Voter,
} from './record.js'
import { patchOf } from './record-patch.js'
import { expiryMs, renewalMs } from './timing.js'

/** A member that has missed more records than this gets the whole record. */
const BASES_MAX = 16

/** A round of calls, and when it began. */
interface RoundStart {
  readonly round: number
  readonly atMs: number
}

export class Coordinator {
  /** The last record that a quorum has accepted in this term. */
  committed: AuthorityRecord | undefined
  readonly #next = new NextRecord()
  /** The last record that this node has sent, and the round in which it first did. */
  #record: AuthorityRecord
  #recordRound: number
  /** The records before it. A member that has one of them gets only the difference. */
  #bases: readonly AuthorityRecord[]
  /** Exists from the first commit on. */
  #grants: LeaseGrants | undefined
  /** The other histories that members hold, and the highest term seen in one. */
  #losers: readonly string[]
  #loserTerm = 0
  /** Copies that are not handed to `#next` yet, and the round that a quorum must answer first. */
  #proposedCopies: { readonly copies: TableCopies; asked?: RoundStart } | undefined
  #isShutDown = false
  /** V4: the voters may exit, although other members stay. */
  #areVotersDismissed = false
  #roundAtMs: number
  /** When the term ends, unless it is confirmed again. Liveness: a shorter lease time never moves it earlier. */
  #confirmedUntilMs: number
  readonly #firstRound: number
  /** The lease time that this node asks for. It follows the detection time, and the record follows it. */
  #wantedLeaseMs: number

  constructor(
    { peers, nowMs, leaseMs, limitMs }: Context,
    private readonly victory: Victory,
  ) {
    this.#record = victory.record
    this.#bases = victory.base === undefined ? [] : [victory.base]
    this.#firstRound = this.#recordRound = ++peers.round
    this.#roundAtMs = nowMs
    this.#confirmedUntilMs = nowMs + limitMs
    this.#wantedLeaseMs = leaseMs
    const others = this.#otherHistories(peers.recordsInReach())
    this.#losers = others.map(({ history }) => history.id)
    this.#loserTerm = Math.max(0, ...others.map(({ term }) => term))
  }

  get term(): number {
    return this.#record.term
  }

  /** Safety (A5): a successor may find the committed or the written record, and waits only for its lease time. */
  get #leaseMs(): number {
    return Math.min(this.#wantedLeaseMs, this.#record.leaseMs, (this.committed ?? this.#record).leaseMs)
  }

  indexCopied(record: AuthorityRecord, isCopied: boolean): void {
    this.#next.change.indexCopied(record, isCopied)
  }

  proposeCopies(copies: TableCopies): void {
    if (copies.term === this.term) this.#proposedCopies = { copies }
  }

  /** Returns false if the term is over. */
  step(context: Context): boolean {
    this.#wantedLeaseMs = context.leaseMs
    const answered = context.peers.answeredSince(this.#firstRound)
    if (this.#isDeposed(context, answered) || !this.#winsOverOthers(context, answered)) return false
    for (const { member, status } of answered) if (status.isReleased) this.#next.released.add(member.uid)
    const followers = answered.filter(
      ({ status }) => status.isDiskBehind || status.stamp?.history === this.#record.history.id,
    )
    this.#commit(context, answered)
    if (this.#grants !== undefined) {
      const inReach = followers.filter(isInReach)
      this.#admitProposal(context)
      if (!this.#writeNextIfDue(context, this.#grants, inReach)) return false
      if (this.#record.previous !== undefined) this.#next.change.noteWait(context, this.#record, inReach)
      this.#renew(context, this.#grants, followers)
    }
    this.#callMembers(context)
    return true
  }

  #isDeposed(context: Context, answered: readonly AnsweredPeer[]): boolean {
    const { arbiter, peers, settings, nowMs } = context
    if (nowMs >= this.#confirmedUntilMs || this.#loserTerm >= this.term) return true
    if (answered.some(({ status }) => Math.max(status.promisedTerm, status.stamp?.term ?? 0) > this.term))
      return true
    if (arbiter !== undefined) return !this.#ownsObject(context, arbiter)
    // Without a quorum in reach the node becomes a candidate again, which reports the missing voters.
    if (this.committed === undefined && this.victory.base === undefined) return !peers.all.every(isInReach)
    const inReach = peers.answeredSince(0).filter(isInReach)
    // Liveness (A4): the old voters may have exited after answering the index copy. The rest needs only the new.
    const record = this.#record
    const mayFinish = this.committed === record && !this.#next.change.hasCopyFailed(record)
    const needed = mayFinish ? { ...record, previous: undefined } : record
    return !this.#isShutDown && !isQuorum(settings.rule, needed, idsOf(inReach))
  }

  /** A9. Safety: the first write must replace exactly the value that the candidate has judged. */
  #ownsObject({ self }: Context, { isKnown, value, writtenRound }: ArbiterLink): boolean {
    if (writtenRound < this.#firstRound) return isKnown
    return value?.coordinator === self.uid && value.record.term === this.term
  }

  /**
   * Whether this history wins against all others that members hold, with a term above theirs (A8). With an
   * arbiter, its history always wins.
   */
  #winsOverOthers(context: Context, answered: readonly AnsweredPeer[]): boolean {
    const others = this.#otherHistories(context.peers.recordsOf(answered))
    // The candidate has already judged the histories that a first record replaces.
    const rivals = others.filter(({ history }) => this.committed || !this.#losers.includes(history.id))
    if (this.committed !== undefined) this.#losers = []
    if (rivals.length === 0) return true
    const wins = context.arbiter || winnerOf(context, [this.#record, ...rivals], answered) === this.#record
    this.#losers = [...this.#losers, ...rivals.map(({ history }) => history.id)]
    this.#loserTerm = Math.max(this.#loserTerm, ...rivals.map(({ term }) => term))
    return Boolean(wins) && this.#loserTerm < this.term
  }

  #otherHistories(records: readonly AuthorityRecord[]): readonly AuthorityRecord[] {
    return records.filter(({ history }) => history.id !== this.#record.history.id)
  }

  /** Commits the last written record once a quorum, or the arbiter, has accepted it (A3). */
  #commit(context: Context, answered: readonly AnsweredPeer[]): void {
    const record = this.#record
    if (this.committed === record || !this.#isAccepted(context, answered)) return
    this.committed = record
    // A6, R5: every lease of an earlier term was requested at least `quietMs` before now.
    const earlierByMs = context.nowMs - (this.victory.quietMs ?? 0)
    const expireAtMs = Math.max(context.nowMs, earlierByMs + expiryMs(record.leaseMs))
    this.#grants ??= new LeaseGrants(earlierByMs, expireAtMs, context.revocationTimes)
    this.#grants.setRecords(record, record)
    this.#next.committed(record)
    context.emit({ type: 'committed', record })
    // Leavers wait to hear of the commit.
    if (record.previous === undefined) context.peers.round += 1
  }

  #isAccepted({ arbiter, peers, settings }: Context, answered: readonly AnsweredPeer[]): boolean {
    if (arbiter !== undefined) return arbiter.writtenRound >= this.#recordRound
    const hasAccepted = ({ status }: AnsweredPeer) => isStampOf(status.stamp, this.#record)
    if (!isQuorum(settings.rule, this.#record, idsOf(answered.filter(hasAccepted)))) return false
    if (this.committed !== undefined || this.victory.base !== undefined) return true
    // A7: all members accept a first record, as far as their disks allow.
    return (
      answered.filter((peer) => hasAccepted(peer) || peer.status.isDiskBehind).length === peers.all.length
    )
  }

  /**
   * Grants the open batch of lease requests once the term was confirmed after them (A5), and opens the next.
   */
  #renew(context: Context, grants: LeaseGrants, followers: readonly AnsweredPeer[]): void {
    const { arbiter, peers, settings, nowMs } = context
    const round = grants.openRound
    if (round !== undefined) {
      const isConfirmed = arbiter
        ? arbiter.writtenRound >= round
        : isQuorum(settings.rule, this.#record, idsOf(peers.answeredSince(round)))
      if (!isConfirmed) return
      this.#confirmedUntilMs = Math.max(this.#confirmedUntilMs, nowMs + context.limitMs)
      grants.grant(context, this.#record, this.#leaseMs)
    }
    const isDue = nowMs >= this.#roundAtMs + renewalMs(this.#leaseMs)
    if (!isDue && !followers.some((peer) => grants.isUrgent(peer, this.#leaseMs))) return
    grants.open(context, followers)
    this.#roundAtMs = nowMs
  }

  /**
   * Liveness (B3): a coordinator that can send but not hear must not leave its successor without a copy of
   * the table. So it names itself as the only copy only after a new round is answered.
   */
  #admitProposal(context: Context): void {
    const proposal = this.#proposedCopies
    if (proposal === undefined) return
    if (proposal.copies.uids.length === 1) {
      proposal.asked ??= { round: ++context.peers.round, atMs: context.nowMs }
      if (!this.#isRoundAnswered(context, proposal.asked)) return
    }
    this.#next.copies = proposal.copies
    this.#proposedCopies = undefined
  }

  /** An arbiter needs no quorum. One answer then suffices, and so does a lease in which nobody took over. */
  #isRoundAnswered({ arbiter, peers, settings, self, nowMs }: Context, { round, atMs }: RoundStart): boolean {
    const answered = peers.answeredSince(round)
    if (arbiter === undefined) return isQuorum(settings.rule, this.#record, idsOf(answered))
    const isOther = ({ member }: Peer) => member.uid !== self.uid && member.status === 'up'
    return peers.all.filter(isOther).length < 2 || answered.some(isOther) || nowMs >= atMs + this.#leaseMs
  }

  /** Writes the next record if one is due. Returns false if it needs a new term. */
  #writeNextIfDue(context: Context, grants: LeaseGrants, followers: readonly AnsweredPeer[]): boolean {
    const record = this.#record
    const term = { record, recordRound: this.#recordRound, grants, followers, loserTerm: this.#loserTerm }
    const { committed = record } = this
    const next =
      committed === record ? this.#next.after(context, term) : this.#next.instead(context, term, committed)
    if (next === undefined) return false
    this.#dismissVoters(context, next === committed && next.previous === undefined)
    if (next !== record) this.#write(context, next)
    else if (committed !== record || record.previous !== undefined) return true
    else if (context.self.status !== 'up') this.#shutDown(context)
    else this.#followLeaseTime(context, grants)
    return true
  }

  /** Safety (A5): the record takes a shorter lease time only after all longer leases have ended. */
  #followLeaseTime(context: Context, grants: LeaseGrants): void {
    const { leaseMs, nowMs } = context
    const record = this.#record
    if (leaseMs > record.leaseMs || (leaseMs < record.leaseMs && !grants.hasLeaseLongerThan(leaseMs, nowMs)))
      this.#write(context, { ...record, leaseMs })
  }

  /** All members in reach are leaving. They keep voting until the last one has saved its state. */
  #shutDown(context: Context): void {
    const record = this.#record
    const holders = holdersOf(record).filter(({ uid }) => !this.#next.released.has(uid))
    const isWorking = ({ uid }: Voter) => context.peers.get(uid)?.member.reachability === 'reachable'
    // Liveness: a member that stays, but is stalled or unreachable now, needs these votes to take over.
    const stays = ({ member }: Peer) => member.status === 'up'
    if (this.#isShutDown || holders.some(isWorking) || context.peers.all.some(stays)) return
    // A9: an object without voters is released, and the next cluster takes it without a wait.
    if (context.arbiter !== undefined && holders.length < record.voters.length)
      return this.#write(context, { ...record, voters: holders, holders: record.holders && holders })
    this.#isShutDown = true
    for (const peer of context.peers.all) peer.isDue = true
  }

  #dismissVoters(context: Context, isRecordFinal: boolean): void {
    const wereDismissed = this.#areVotersDismissed
    this.#areVotersDismissed = isRecordFinal && haveLastDisksFinished(this.#record, context)
    if (this.#areVotersDismissed && !wereDismissed) context.peers.round += 1
  }

  #write({ peers }: Context, next: AuthorityRecord): void {
    this.#bases = [this.#record, ...this.#bases].slice(0, BASES_MAX)
    this.#record = { ...next, version: this.#record.version + 1 }
    this.#recordRound = ++peers.round
    this.#grants?.setRecords(this.committed ?? this.#record, this.#record)
  }

  #callMembers(context: Context): void {
    const { peers, arbiter, self, nowMs, retryMs } = context
    const record = this.#record
    if (nowMs >= this.#roundAtMs + renewalMs(this.#leaseMs)) {
      this.#roundAtMs = nowMs
      peers.round += 1
    }
    context.wakeAt(this.#roundAtMs + renewalMs(this.#leaseMs))
    if (arbiter?.isKnown === false) context.wakeAt(arbiter.read(nowMs, retryMs))
    arbiter?.write({ coordinator: self.uid, record }, peers.round)
    // Until its first write has succeeded, another candidate may be using the same term.
    if (arbiter !== undefined && this.committed === undefined) return
    peers.learn(record)
    const call: Accept = {
      type: 'accept',
      round: peers.round,
      stamp: stampOf(record),
      isCommitted: this.committed === record,
      losers: this.#losers,
      isShutDown: this.#isShutDown || this.#areVotersDismissed,
      stuck: this.#next.change.stuck,
    }
    const byBase = new Map<AuthorityRecord | undefined, Accept>()
    const callOf = ({ status }: Peer): Accept => {
      if (isStampOf(status?.stamp, record)) return call
      // Speed: a member whose answer missed the election probably has its base. If not, it is called again at once.
      const isLate = status === undefined && this.committed === undefined
      const base = isLate ? this.victory.base : this.#bases.find((one) => isStampOf(status?.stamp, one))
      const withPatch = byBase.get(base) ?? { ...call, patch: patchOf(record, base) }
      byBase.set(base, withPatch)
      return withPatch
    }
    context.wakeAt(peers.call(callOf, nowMs, retryMs))
  }
}

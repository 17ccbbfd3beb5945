/**
 * Decides whether this node may run exclusive work. A pure state machine: inputs in, effects out, one
 * deadline. It lives as long as the process, because votes outlive incarnations.
 *
 * Every member is an `Acceptor` and a `Follower`. The member that they choose is also a `Candidate`, and
 * then the `Coordinator`. Rule numbers refer to docs/internals/rules.md.
 */
import type { Address, Uid } from '../../../base/address.js'
import { Acceptor } from './acceptor.js'
import { ArbiterLink } from './arbiter-link.js'
import { Candidate } from './candidate.js'
import type { Context } from './context.js'
import { Coordinator } from './coordinator.js'
import { CoordinatorChoice } from './coordinator-choice.js'
import { Exits } from './exits.js'
import { Follower } from './follower.js'
import type { AuthorityEffect, AuthorityInput, AuthoritySettings, View, VoterState } from './machine-io.js'
import { type Grant, type Message, type Wait, waitFor } from './messages.js'
import { needsLongLease, Peers } from './peers.js'
import { quorumNeedsLeavers } from './reconfiguration.js'
import { type AuthorityRecord, holdersOf, isIsolating, leaseLimitMs } from './record.js'
import { RevocationTimes } from './revocations.js'
import { expiryMs, precedenceMs, renewalMs, retryMs } from './timing.js'

/** The ticket of a call that this node makes to itself. */
const OWN_TICKET = -1

export class AuthorityMachine {
  follower: Follower
  /** The members that differ from this one in having an arbiter, and have got past `ArbiterCheck`. */
  readonly #mismatched = new Set<Uid>()
  readonly #settings: AuthoritySettings
  readonly #acceptor: Acceptor
  readonly #peers: Peers
  readonly #arbiter: ArbiterLink | undefined
  readonly #revocationTimes = new RevocationTimes()
  readonly #exits = new Exits()
  readonly #pending = new PendingWaits()
  #choice = new CoordinatorChoice()
  #declining: ReadonlySet<Uid> = new Set()
  #role: Candidate | Coordinator | undefined
  #view: View | undefined
  #leaseMs = 0
  /** See `Context.limitMs`. */
  limitMs = 0
  /** The last term that this node has won. It never stands for that term again. */
  #usedTerm = 0
  #waitsSinceMs: number | undefined
  #wakeSentAtMs = Number.NEGATIVE_INFINITY
  #lastStepAtMs = Number.NEGATIVE_INFINITY
  #deadlineMs = Number.POSITIVE_INFINITY
  /** The sum of this process's pauses. */
  #pausedMs = 0
  /** When the last pause of this process ended. */
  resumedAtMs = Number.NEGATIVE_INFINITY
  #inputs: AuthorityInput[] = []
  #effects: AuthorityEffect[] = []

  constructor(settings: AuthoritySettings, state: VoterState) {
    this.#settings = settings
    this.#acceptor = new Acceptor(state, settings.isDurable, this.#emit)
    this.#peers = new Peers(this.#emit)
    this.#arbiter = settings.hasArbiter ? new ArbiterLink(this.#emit) : undefined
    this.follower = new Follower(settings, this.#acceptor, this.#emit)
  }

  /** The last record that this node has accepted. */
  get record(): AuthorityRecord | undefined {
    return this.#acceptor.record
  }

  get hasDurableRecord(): boolean {
    return this.#settings.isDurable && this.record !== undefined
  }

  get voterId(): string {
    return this.#acceptor.votes.id
  }

  get isIndexBehind(): boolean {
    return this.#settings.isIndexBehind()
  }

  get leaseMs(): number {
    return this.#leaseMs
  }

  /** The last record that this node has committed. Undefined unless it is the elected coordinator. */
  get committed(): AuthorityRecord | undefined {
    return this.#role instanceof Coordinator ? this.#role.committed : undefined
  }

  /** V2: the cluster loses its quorum unless a change of voters ends before the leavers exit. */
  get #isQuorumAtRisk(): boolean {
    const { record } = this
    if (record === undefined || this.#view === undefined || this.#arbiter !== undefined) return false
    return quorumNeedsLeavers(this.#settings.rule, record, this.#view.members)
  }

  /** The addresses that the node should dial. Refusal can allow a new history, and silence cannot (A7). */
  get probed(): readonly Address[] {
    return this.#role instanceof Candidate ? this.#role.probed : []
  }

  /** A4: a leaver keeps voting until it is out of the record, or until its vote cannot help. */
  get mayExit(): boolean {
    const { record, follower } = this
    if (record === undefined || follower.follows === undefined) return true
    // A stalled member is likely to recover, and the quorum with it.
    const isStalled = () => this.#view?.members.some(({ reachability }) => reachability === 'stalled')
    if (follower.wait?.cause === 'noLeases') return true
    // Liveness: a candidate that was cut off reports this leaver as missing until it has its answer.
    const missesSelf = follower.wait?.missing.some(({ nodeId }) => nodeId === this.#view?.self.nodeId)
    if (missesSelf && follower.isListed) return false
    if (follower.wait !== undefined && follower.wait.reason !== 'members' && !isStalled()) return true
    return follower.isDismissed || (follower.lease.grant === undefined && !follower.isListed)
  }

  pending(nowMs: number): readonly Pending[] {
    return this.#view
      ? this.#pending.list(this.#contextOf(this.#view, nowMs), this.follower, this.record)
      : []
  }

  nextDeadline(): number {
    return this.#deadlineMs
  }

  handle(inputs: readonly AuthorityInput[], nowMs: number): readonly AuthorityEffect[] {
    this.#discountPause(nowMs)
    this.follower.lease.advance(nowMs)
    this.#inputs = [...inputs]
    do {
      for (const input of this.#inputs.splice(0)) this.#handleInput(input, nowMs)
      this.#step(nowMs)
    } while (this.#inputs.length > 0)
    return this.#effects.splice(0)
  }

  /** Messages from this node to itself become inputs of the same step. */
  readonly #emit = (effect: AuthorityEffect): void => {
    const from = this.#view?.self.uid ?? ''
    if (effect.type === 'send' && effect.to === from)
      this.#inputs.push({ type: 'message', from, message: effect.message, ticket: OWN_TICKET })
    else if (effect.type !== 'reply' || effect.ticket !== OWN_TICKET) this.#effects.push(effect)
    else if (effect.status !== undefined) this.#inputs.push({ type: 'status', from, status: effect.status })
  }

  /**
   * A step that is more than one renewal late means that the process was paused. The protocol's waits exclude
   * that time, but the lease does not. Work that had a lease before the pause gets time for a renewal.
   */
  #discountPause(nowMs: number): void {
    const { lease } = this.follower
    const pastDeadlineMs = nowMs - this.#deadlineMs
    const wasPaused = pastDeadlineMs > renewalMs(this.#leaseMs)
    if (wasPaused) {
      this.#pausedMs += pastDeadlineMs
      this.resumedAtMs = nowMs
    }
    if (wasPaused && this.#lastStepAtMs < lease.untilMs) {
      lease.awaitRenewal(nowMs, this.#settings.echoes?.hasFrozen() ?? true)
      this.follower.hasNews = true
    }
    this.#lastStepAtMs = nowMs
  }

  /** The time for waits. Safety: it excludes this process's pauses, and never runs fast, even if the clock is slewed. */
  #runningMs(clockMs: number): number {
    return (clockMs - this.#pausedMs) / (1 + this.#settings.slew)
  }

  #handleInput(input: AuthorityInput, nowMs: number): void {
    const role = this.#role
    switch (input.type) {
      case 'view':
        return this.#setView(input.view, nowMs)
      case 'message':
        return this.#receive(input.from, input.message, input.ticket, nowMs)
      case 'status':
        return this.#peers.receive(input.from, input.status, this.#runningMs(nowMs))
      case 'unsupported':
        return this.#noteMismatch(input.from)
      case 'stored':
        return this.#acceptor.stored(input.isWritten)
      case 'indexCopied':
        if (role instanceof Coordinator) role.indexCopied(input.record, input.isCopied)
        return
      case 'arbiter':
        return this.#arbiter?.receive(input.result, this.#runningMs(nowMs))
      case 'declining':
        this.#declining = input.uids
        return this.#choice.see(this.#view?.members ?? [], input.uids)
      case 'endTerm':
        if (role instanceof Coordinator && role.term === input.term) this.#role = undefined
        return
      case 'copies':
        if (role instanceof Coordinator) role.proposeCopies(input.copies)
        return
      case 'mayRetire':
        this.follower.mayRetire = true
        return
      case 'retire':
        return this.follower.retire()
      case 'release':
        this.#choice.granted(undefined, 0, nowMs)
        return this.follower.release()
      case 'force':
        return this.follower.force()
    }
  }

  #setView(view: View, nowMs: number): void {
    if (this.#view !== undefined && view.self.uid !== this.#view.self.uid) {
      this.follower = new Follower(this.#settings, this.#acceptor, this.#emit)
      this.#choice = new CoordinatorChoice()
      this.#role = undefined
      this.#peers.reset()
    }
    this.#view = this.follower.view = view
    this.#peers.setMembers(view.members)
    for (const uid of this.#mismatched) {
      if (this.#peers.has(uid)) continue
      this.#mismatched.delete(uid)
      this.follower.hasNews = true
      this.follower.wait = undefined
    }
    if (this.#mismatched.size > 0) this.#waitForMismatched()
    this.#choice.see(view.members, this.#declining)
    this.#chooseCoordinator(nowMs)
  }

  #chooseCoordinator(nowMs: number): void {
    this.#choice.echoed(this.#runningMs(this.follower.lease.echoedAtMs))
    this.follower.follow(this.#choice.choose(this.#runningMs(nowMs)))
  }

  #receive(from: Uid, message: Message, ticket: number, nowMs: number): void {
    const isMember = this.#peers.has(from)
    if (isMember && (message.type === 'prepare' || message.type === 'accept')) {
      if (message.type === 'prepare' && message.legacy !== undefined) this.#noteMismatch(message.legacy)
      if (message.type === 'accept' && message.isCommitted) this.#waitsSinceMs = undefined
      const isAccepted = this.follower.called(from, message, ticket, this.#mismatched.size === 0, nowMs)
      const accepted = isAccepted ? this.record : undefined
      const untilMs = this.#runningMs(nowMs) + precedenceMs(accepted ? leaseLimitMs(accepted) : 0)
      return this.#choice.called(from, message, accepted, untilMs)
    }
    this.#emit({ type: 'reply', ticket, status: undefined })
    if (!isMember) return
    if (message.type === 'grant') this.#onGrant(from, message, nowMs)
    else if (message.type === 'exit') this.#exits.announced(from, this.#runningMs(nowMs))
    else this.#peers.get(from)!.isDue = true
  }

  #onGrant(from: Uid, grant: Grant, nowMs: number): void {
    const before = this.follower.lease.grant
    this.follower.granted(grant, nowMs)
    if (!this.#settings.hasFastFailover || this.follower.lease.grant === before) return
    const other = from === this.#view?.self.uid ? undefined : from
    this.#choice.granted(other, grant.leaseMs, this.#runningMs(nowMs))
  }

  #noteMismatch(uid: Uid): void {
    if (!this.#peers.has(uid)) return
    if (this.#mismatched.size === 0) this.#role = this.#waitsSinceMs = undefined
    this.#mismatched.add(uid)
    this.#waitForMismatched()
  }

  #waitForMismatched(): void {
    const members = [...this.#mismatched].map((uid) => this.#peers.get(uid)!.member)
    this.follower.waitForMismatched({ ...waitFor('members', members), cause: 'noLeases' })
  }

  #step(nowMs: number): void {
    if (this.#view === undefined) return
    const { follower } = this
    this.#leaseMs = this.#settings.leaseMs()
    this.limitMs = Math.max(this.#settings.longLeaseMs(), this.#settings.echoes?.limitMs ?? 0)
    const context = this.#contextOf(this.#view, nowMs)
    // Regular steps let the machine notice a pause.
    this.#deadlineMs = Math.min(
      nowMs + renewalMs(this.#leaseMs),
      follower.lease.abortAtMs ?? Number.MAX_VALUE,
    )
    this.#revocationTimes.note(this.record, context.nowMs)
    this.#exits.note(this.record, this.#view.members, context.nowMs)
    this.#chooseCoordinator(nowMs)
    context.wakeAt(this.#choice.nextTurnAtMs(context.nowMs))
    if (follower.mayRetire && context.isQuorumAtRisk) follower.retire()
    this.#acceptor.flush()
    follower.planPings()
    follower.answer(nowMs, context.nowMs)
    // Speed: this node has answered its own call, so another step follows at once.
    if (this.#inputs.length > 0) return
    if (follower.wait !== undefined) this.#waitsSinceMs ??= context.nowMs
    if (follower.follows === context.self.uid) this.#coordinate(context)
    else {
      this.#role = undefined
      this.#peers.stopCalling()
    }
    this.#wakeCoordinator(context)
    this.#pending.note(follower, context.nowMs)
  }

  #coordinate(context: Context): void {
    if (this.#role instanceof Coordinator && this.#role.step(context)) return
    const candidate =
      this.#role instanceof Candidate
        ? this.#role
        : new Candidate(context, this.#usedTerm, this.#acceptor.votes.record)
    const waitedMs = context.nowMs - (this.#waitsSinceMs ?? context.nowMs)
    const victory = this.#mismatched.size === 0 ? candidate.tryToWin(context, waitedMs) : undefined
    if (victory !== undefined) {
      this.#usedTerm = victory.record.term
      this.#role = new Coordinator(context, victory)
      if (!this.#role.step(context)) this.#role = undefined
      return
    }
    this.#role = candidate
    if (this.#arbiter?.isKnown === false && this.#arbiter.failure !== undefined)
      candidate.wait = waitFor('arbiter', [], this.#arbiter.failure)
    candidate.poll(context, this.#mismatched)
  }

  /** Repeats until the coordinator has called. This also starts the protocol there. */
  #wakeCoordinator(context: Context): void {
    const { follows: to, hasNews } = this.follower
    if (to === undefined || !hasNews || this.#mismatched.has(to)) {
      this.#wakeSentAtMs = Number.NEGATIVE_INFINITY
      return
    }
    if (context.nowMs >= this.#wakeSentAtMs + context.retryMs) {
      this.#wakeSentAtMs = context.nowMs
      this.#emit({ type: 'send', to, message: { type: 'wake' } })
    }
    context.wakeAt(this.#wakeSentAtMs + context.retryMs)
  }

  #contextOf({ self, members }: View, clockMs: number): Context {
    const nowMs = this.#runningMs(clockMs)
    const isQuorumAtRisk = () => this.#isQuorumAtRisk
    const longLeaseMs = this.#settings.longLeaseMs()
    const wantedLeaseMs = () => (this.#peers.all.some(needsLongLease) ? longLeaseMs : this.#leaseMs)
    let leaseMs: number | undefined
    return {
      settings: this.#settings,
      emit: this.#emit,
      peers: this.#peers,
      arbiter: this.#arbiter,
      revocationTimes: this.#revocationTimes,
      exits: this.#exits,
      self,
      nowMs,
      longLeaseMs,
      limitMs: this.limitMs,
      // Speed: these two visit all members, and only the coordinator and leavers need them.
      get leaseMs() {
        leaseMs ??= wantedLeaseMs()
        return leaseMs
      },
      get isQuorumAtRisk() {
        return isQuorumAtRisk()
      },
      retryMs: retryMs(members.length, this.#leaseMs),
      wakeAt: (atMs) => {
        if (atMs > nowMs)
          this.#deadlineMs = Math.min(this.#deadlineMs, atMs * (1 + this.#settings.slew) + this.#pausedMs)
      },
    }
  }
}

/** See `PendingWait`, which adds the text. */
interface Pending extends Pick<Wait, 'missing' | 'missingCount'> {
  readonly reason: 'lease' | 'downing' | 'voterChange' | 'election'
  readonly uid?: string | undefined
  readonly waitedMs: number
  readonly remainingMs?: number | undefined
}

/** The oldest revocations are listed. */
const LEASES_LISTED_MAX = 16

/**
 * Lists, for `Authority.facts()`, the waits that delay only some work or only for a while: an election, a
 * stuck change of voters, and revoked holders whose work cannot move yet. The protocol does not depend on it.
 */
class PendingWaits {
  #electionSinceMs: number | undefined
  #stuckSinceMs: number | undefined

  /** To be called after each step. */
  note({ follows, elected, stuck }: Follower, nowMs: number): void {
    const isElecting = follows === undefined || follows !== elected
    this.#electionSinceMs = isElecting ? (this.#electionSinceMs ?? nowMs) : undefined
    this.#stuckSinceMs = stuck && (this.#stuckSinceMs ?? nowMs)
  }

  list(
    context: Context,
    { follows, stuck }: Follower,
    record: AuthorityRecord | undefined,
  ): readonly Pending[] {
    const { peers, nowMs } = context
    const waits = record === undefined ? [] : leaseWaits(context, record)
    if (stuck !== undefined) {
      const { missing, missingCount } = stuck
      waits.push({
        reason: 'voterChange',
        missing,
        missingCount,
        waitedMs: nowMs - (this.#stuckSinceMs ?? nowMs),
      })
    }
    if (this.#electionSinceMs === undefined) return waits
    const candidate = peers.get(follows ?? '')?.member
    const { missing, missingCount } = waitFor('members', candidate === undefined ? [] : [candidate])
    const waitedMs = nowMs - this.#electionSinceMs
    return [{ reason: 'election', uid: follows, missing, missingCount, waitedMs }, ...waits]
  }
}

function leaseWaits(context: Context, record: AuthorityRecord): Pending[] {
  const { peers, settings, revocationTimes, nowMs } = context
  if (!isIsolating(record) || record.revocations === undefined) return []
  const revoked = new Map(record.revocations.map((revocation) => [revocation.uid, revocation]))
  const waits = holdersOf(record).flatMap((holder): Pending[] => {
    const { uid } = holder
    const revocation = revoked.get(uid)
    if (revocation === undefined) return []
    const waitedMs = nowMs - (revocationTimes.acceptedAtMs(revocation) ?? nowMs)
    const { missing, missingCount } = waitFor('members', [holder])
    const reason = peers.has(uid) && !settings.hasFastFailover ? 'downing' : 'lease'
    // W4: a holder that outlasts its grant still reaches its witnesses, or too many of those are lost.
    const leaseMs = waitedMs < expiryMs(record.leaseMs) ? record.leaseMs : leaseLimitMs(record)
    const remainingMs = Math.max(0, expiryMs(leaseMs) - waitedMs)
    return [{ reason, uid, missing, missingCount, waitedMs, remainingMs }]
  })
  return waits.sort((a, b) => b.waitedMs - a.waitedMs).slice(0, LEASES_LISTED_MAX)
}

/**
 * What every incarnation does, the coordinator included: it answers calls (`prepare` and `accept`) with its
 * status, and holds a lease. It leaves the voting to `Acceptor`, which outlives incarnations. Rule numbers
 * refer to docs/internals/rules.md.
 */
import type { Uid } from '../../../base/address.js'
import { memberByUid } from '../../../membership/model/member-index.js'
import type { Acceptor } from './acceptor.js'
import { HeldLease } from './held-lease.js'
import type { AuthoritySettings, Emit, View } from './machine-io.js'
import type { Accept, Call, Grant, Prepare, Status, Wait } from './messages.js'
import { type AuthorityRecord, allVoters, compareRecords, holdersOf, stampOf } from './record.js'
import { patchOf } from './record-patch.js'
import { ECHO_MS, expiryMs, pingAfterMs, pingIntervalMs, renewalMs } from './timing.js'
import { isNeededWitness, witnessedAtMs } from './witnesses.js'

export class Follower {
  readonly lease: HeldLease
  /** Why its coordinator cannot grant leases. */
  wait: Wait | undefined
  /** Why its coordinator cannot change the voters. */
  stuck: Wait | undefined
  /** The last coordinator that has committed a record. Undefined while it seeks another term. */
  elected: Uid | undefined
  /** This member's choice of coordinator (A1). */
  follows: Uid | undefined
  /** The coordinator should hear this member's status. */
  hasNews = true
  /** The machine sets it before any other input. */
  view!: View
  /** No quorum needs the vote or the echoes of this member any more. */
  isDismissed = false
  /** This leaver gives up its vote as soon as the quorum is at risk (V2). */
  mayRetire = false
  #isForced = false
  #isRetiring = false
  #hasSeenCommit = false
  /** R5: when it last answered an `accept`. Safety: an earlier incarnation may have done so until the first answer. */
  #quietSinceMs: number | undefined
  /** When this incarnation was first called. */
  #firstCallAtMs = Number.POSITIVE_INFINITY
  /** What the pings were last planned for. */
  #pinged: readonly unknown[] = []
  /** Calls whose answers wait for the disk (A2). */
  #unansweredCalls: {
    readonly from: Uid
    readonly ticket: number
    readonly call: Call
    readonly dueMs: number
  }[] = []

  constructor(
    private readonly settings: AuthoritySettings,
    private readonly acceptor: Acceptor,
    private readonly emit: Emit,
  ) {
    this.lease = new HeldLease(emit, (list, beforeMs) =>
      witnessedAtMs(settings, list, this.view.self.uid, beforeMs),
    )
  }

  follow(coordinator: Uid | undefined): void {
    if (coordinator === this.follows) return
    this.follows = coordinator
    this.hasNews = true
  }

  /** The operator allows a new history without the missing voters (A7c). */
  force(): void {
    this.#isForced = this.hasNews = true
  }

  /** This leaver gives up its vote, although it may still hold a lease (V2). */
  retire(): void {
    if (!this.#isRetiring) this.#isRetiring = this.hasNews = true
  }

  /** True if the last accepted record lists this member as a voter or a holder. */
  get isListed(): boolean {
    const { record, votes } = this.acceptor
    return (
      record !== undefined &&
      [allVoters(record), holdersOf(record)].some((list) => list.some(({ id }) => id === votes.id))
    )
  }

  release(): void {
    this.lease.release()
    this.hasNews = true
  }

  /** Safety: members that differ in having an arbiter have their own leases, so no work runs beside them. */
  waitForMismatched(wait: Wait): void {
    this.wait = wait
    this.stuck = undefined
    this.#isForced = false
    this.lease.lose('superseded')
  }

  /**
   * `mayVote` is false while this node knows of a member that differs in having an arbiter. Returns true
   * if this member has accepted the caller's record.
   */
  called(from: Uid, call: Call, ticket: number, mayVote: boolean, nowMs: number): boolean {
    // Leases depend on the answers to an elected coordinator. Any other caller needs the votes on disk.
    const leaseMs = isFromElected(call) ? this.settings.leaseMs() : this.settings.longLeaseMs()
    this.#unansweredCalls.push({ from, ticket, call, dueMs: nowMs + renewalMs(leaseMs) })
    this.#firstCallAtMs = Math.min(this.#firstCallAtMs, nowMs)
    if (from === this.follows) this.hasNews = false
    if (!mayVote) return false
    if (call.type === 'prepare') {
      if (from === this.follows) this.#onPrepare(from, call)
      return false
    }
    const isAccepted = this.acceptor.accept(from, call, from === this.follows)
    if (isAccepted) this.#onAccepted(from, call)
    return isAccepted
  }

  granted(grant: Grant, nowMs: number): void {
    const [{ record }, { restsOn }] = [this.acceptor, this.lease]
    if (grant.history !== record?.history.id) return
    // Safety: a clock that is slewed runs slow.
    this.lease.receive(
      { ...grant, leaseMs: grant.leaseMs * (1 - this.settings.slew) },
      record.witnesses?.find(({ id }) => id === grant.witnesses),
      nowMs,
    )
    // W5: until the coordinator hears of this, a failover needs the reports of the former witnesses too.
    this.hasNews ||= this.lease.restsOn !== restsOn && record.witnesses?.length !== 1
  }

  /** W2: pings begin when a renewal is overdue, so each grant postpones them. To be called in each step. */
  planPings(): void {
    const { self, members } = this.view
    const [{ record }, { grant, isReleased }] = [this.acceptor, this.lease]
    const basis = [record?.witnesses, grant, isReleased, members]
    if (this.settings.echoes === undefined || record === undefined || !Number.isFinite(this.#firstCallAtMs))
      return
    if (basis.every((part, at) => part === this.#pinged[at])) return
    this.#pinged = basis
    const uids = new Set(
      isReleased ? [] : record.witnesses?.flatMap((list) => list.members.map(({ uid }) => uid)),
    )
    const witnesses = [...uids].flatMap((uid) => (uid !== self.uid && memberByUid(members, uid)) || [])
    const { leaseMs } = grant ?? record
    const fromMs = (grant?.requestedAtMs ?? this.#firstCallAtMs) + pingAfterMs(leaseMs)
    this.emit({ type: 'ping', witnesses, fromMs, intervalMs: pingIntervalMs(leaseMs) })
  }

  /**
   * Answers once the disk has written. If a call is due before that, it answers with the votes that are stored.
   * `runningMs` is the clock without the pauses of this process.
   */
  answer(nowMs: number, runningMs: number): void {
    if (!this.#unansweredCalls.some(({ dueMs }) => !this.acceptor.isWriting || nowMs >= dueMs)) return
    const calls = this.#unansweredCalls.splice(0)
    if (this.#quietSinceMs === undefined || calls.some(({ call }) => call.type === 'accept'))
      this.#quietSinceMs = runningMs
    const quietMs = Math.max(0, Math.floor(runningMs - this.#quietSinceMs))
    const { record } = this.acceptor.votes
    // A caller that has named this record or a later one has it, also if its earlier calls name an older one.
    const informed = new Set(calls.filter(({ call }) => !callerLacks(call, record)).map(({ from }) => from))
    for (const { from, ticket, call } of calls)
      this.emit({ type: 'reply', ticket, status: this.#statusFor(call, !informed.has(from), nowMs, quietMs) })
  }

  #onPrepare(from: Uid, call: Prepare): void {
    this.acceptor.prepare(from, call)
    this.wait = call.wait ?? this.wait
    this.elected = this.stuck = undefined
    // A8: work stops as soon as another history has won, even if the winner has no quorum.
    const winner = call.wait && call.stamp?.history
    if (winner !== undefined && winner !== this.acceptor.record?.history.id) this.lease.lose('superseded')
  }

  #onAccepted(from: Uid, call: Accept): void {
    const { lease } = this
    if (lease.grant !== undefined && lease.grant.history !== call.stamp.history) lease.lose('superseded')
    this.stuck = call.stuck
    if (isFromElected(call)) this.elected = from
    if (!call.isCommitted) return
    this.wait = undefined
    this.#isForced = false
    this.#hasSeenCommit = true
    const isNeeded = () =>
      this.isListed || isNeededWitness(this.settings.rule, this.acceptor.record!, this.view)
    if (lease.isReleased) this.isDismissed ||= call.isShutDown || !isNeeded()
  }

  #statusFor({ round }: Call, includesRecord: boolean, nowMs: number, quietMs: number): Status {
    const { settings, acceptor } = this
    const { id, promisedTerm, promisedTo, record, discarded } = acceptor.votes
    // A forced cluster formation overrides only the quorum that was missing at that time.
    const isForced = this.#isForced || (!this.#hasSeenCommit && settings.formation.firstStart().isForced)
    return {
      round,
      sentAtMs: nowMs,
      id,
      isDurable: settings.isDurable,
      promisedTerm,
      promisedTo,
      stamp: record && stampOf(record),
      record: includesRecord && record ? patchOf(record) : undefined,
      discarded,
      follows: this.follows,
      termMin: settings.termMin(),
      isReleased: this.lease.isReleased,
      force: isForced ? 'operator' : undefined,
      lacksMemory: settings.lacksMemory || undefined,
      ...(record === undefined && settings.diskPast()),
      isDiskBehind: !acceptor.isStored,
      isIndexBehind: settings.isIndexBehind() || acceptor.hasWriteFailed || undefined,
      isRetiring: this.#isRetiring || undefined,
      quietMs: quietMs || undefined,
      hasFastFailover: settings.hasFastFailover || undefined,
      hasEchoes: settings.echoes && true,
      silent: this.#silentHolders(nowMs),
      witnesses: this.lease.restsOn,
    }
  }

  /** W4. Undefined unless this member is a witness, and a holder is revoked. */
  #silentHolders(nowMs: number): readonly Uid[] | undefined {
    const { record, votes } = this.acceptor
    const entries = record?.witnesses?.flatMap(({ members }) => members.filter(({ id }) => id === votes.id))
    if (record?.revocations === undefined || !entries?.length) return undefined
    // Safety: an earlier incarnation of this voter may have echoed until this one began.
    const isSuccessor = entries.some(({ uid }) => uid !== this.view.self.uid)
    if (isSuccessor && nowMs < this.#firstCallAtMs + expiryMs(ECHO_MS)) return undefined
    // Safety: a witness counts itself without an echo.
    const revoked = record.revocations.flatMap(({ uid }) => (uid === this.view.self.uid ? [] : uid))
    const echoes = this.settings.echoes?.read(revoked) ?? []
    return echoes.flatMap(({ answeredMs }, at) => (answeredMs >= expiryMs(ECHO_MS) ? revoked[at]! : []))
  }
}

function isFromElected(call: Call): boolean {
  return call.type === 'accept' && (call.isCommitted || call.stamp.version > 0)
}

function callerLacks({ stamp }: Call, record: AuthorityRecord | undefined): boolean {
  return record !== undefined && (stamp?.history !== record.history.id || compareRecords(record, stamp) > 0)
}

/**
 * The authority service of a node: the lease that units, locks, elections and saves need. It costs no timer,
 * message or file until one of them is used, the node finds a record on its disk, or another member starts
 * the protocol.
 *
 * This class is the facade for the other services. `AuthorityMachine` makes the decisions, and
 * `AuthorityDriver` does its I/O. Rule numbers refer to docs/internals/rules.md.
 */
import type { Uid } from '../../base/address.js'
import { slewOf } from '../../base/time/clock.js'
import type { AuthorityFacts, AuthorityWait } from '../../cluster/diagnostics/authority-facts.js'
import type { Arbiter } from '../../cluster/lease/arbiter.js'
import { AUTHORITY_TOPICS } from '../../cluster/lifecycle/arbiter-check.js'
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import {
  authorityText,
  authorityWaitText,
  pendingWaitText,
  type WaitObserver,
} from '../../cluster/text/authority.js'
import type { DowningStrategy } from '../../membership/model/downing-strategy.js'
import type { SyncedDirectory } from '../directory/directory.js'
import { type Register, registerIn, type Storage } from '../storage/storage.js'
import { ArbiterClient, type ArbiterObserver } from './arbiter-client.js'
import { decodeMessage, decodeState, encode, encodeState, isStamp } from './codec.js'
import { AuthorityDriver } from './driver.js'
import { FormerDisks } from './former-disks.js'
import { withoutRecord } from './protocol/acceptor.js'
import { AuthorityMachine } from './protocol/machine.js'
import type { AuthoritySettings, VoterState } from './protocol/machine-io.js'
import { countedVoters, isQuorum, type QuorumRule, quorumRuleOf } from './protocol/quorum.js'
import { type AuthorityRecord, allVoters, compareRecords, type Stamp, stampOf } from './protocol/record.js'
import { LONG_LEASE_MS, longLeaseMs, shortLeaseMs, stopSkewMs } from './protocol/timing.js'
import { QuorumIndex } from './quorum-index.js'

export interface AuthorityOptions {
  readonly runtime: ServiceRuntime
  readonly directory: SyncedDirectory
  readonly clusterName: string
  readonly downing: DowningStrategy
  /** Undefined: the node keeps its votes only in memory. */
  readonly storage: Storage | undefined
  /** The nodeIds under which `storage` was used before. Undefined if it has recorded none. */
  formerNodeIds(): readonly string[] | undefined
  /** D4: without `storage`, this seed may start a history that it forgets in a restart. */
  readonly mayForget: boolean
  readonly arbiter?: Arbiter | undefined
  readonly arbiterObserver?: ArbiterObserver | undefined
  /** The lease time that the user has chosen. */
  readonly failoverAfterMs?: number | undefined
  /** W3: witnesses keep a lease valid for at most this long. */
  readonly maxLoopStallMs: number
  /** After how long a silent member is suspected. */
  detectionMs(): number
  /** Called on the coordinator for each committed record. */
  readonly onCommitted?: ((record: AuthorityRecord) => void) | undefined
}

/** The services that run under the lease. */
export interface LeaseUser {
  /** The lowest term that is above all fencing tokens which it knows. */
  termMin(): number
  /** Any state that `Authority` exposes may have changed. */
  changed(): void
  /** All exclusive work must stop now. Returns false if there was none. */
  lost(): boolean
}

/** The voters under which an entry of the snapshot index is written or read (A4). */
export interface IndexQuorum {
  readonly stamp: Stamp
  isMetBy(uids: ReadonlySet<Uid>): boolean
}

export class Authority {
  readonly #options: AuthorityOptions
  readonly #rule: QuorumRule
  readonly #register: Register | undefined
  readonly #index: QuorumIndex
  readonly #formerDisks: FormerDisks | undefined
  readonly #formation: ServiceRuntime['formation']
  readonly #notice: WaitNotice
  #leaseUser: LeaseUser | undefined
  #loadedState: VoterState | undefined
  #driver: AuthorityDriver | undefined
  #hasIncarnationEnded = false
  #isRetiring = false
  #isReleased = false
  readonly #exitWaiters: (() => void)[] = []

  constructor(options: AuthorityOptions) {
    const { runtime, directory, storage, downing, arbiter } = options
    const { cluster } = runtime
    this.#options = options
    this.#rule = quorumRuleOf(downing)
    this.#register = storage && registerIn(storage, 'authority')
    this.#formation = runtime.formation
    this.#notice = new WaitNotice(runtime)
    cluster.on('rejoining', () => {
      this.#hasIncarnationEnded = this.#isRetiring = this.#isReleased = false
      this.#driver?.resume()
    })
    const hasRecord = () => (this.record ?? this.#loadedState?.record) !== undefined
    if (storage !== undefined && arbiter === undefined)
      this.#formerDisks = new FormerDisks(
        runtime,
        directory,
        storage.part('authority'),
        options.formerNodeIds,
        hasRecord,
      )
    this.#index = new QuorumIndex(runtime, directory, this.#rule, () => this.#machine)
    // V2: the quorum must not depend on a leaver whose handover misses the deadline. So a leaver gives up its
    // vote after half of that time, or much sooner if the quorum is at risk.
    runtime.shutdown.add('stopTakingWork', (signal, timeoutMs) => {
      const timer = runtime.clock.schedule(Math.floor(timeoutMs / 2), () => this.#giveUpVote())
      const skewTimer = runtime.clock.schedule(stopSkewMs(timeoutMs), () =>
        this.#driver?.submit({ type: 'mayRetire' }),
      )
      signal.addEventListener('abort', () => {
        timer.cancel()
        skewTimer.cancel()
      })
    })
    cluster.once('listening', () => {
      if (this.#loadedState?.record !== undefined) this.start()
    })
    cluster.handle(this.#topic, (bytes, { from }) => {
      const message = decodeMessage(bytes)
      if (message === undefined) return undefined
      if (!this.#driver && cluster.state.members.some(({ uid }) => uid === from.uid)) this.start()
      return this.#driver?.receive(from.uid, message)
    })
  }

  get #topic(): string {
    return this.#options.arbiter === undefined ? AUTHORITY_TOPICS.quorum : AUTHORITY_TOPICS.arbiter
  }

  get #machine(): AuthorityMachine | undefined {
    return this.#hasIncarnationEnded ? undefined : this.#driver?.machine
  }

  /** Reads the clock, so it is right even in the first moment after a process pause. */
  get hasLease(): boolean {
    const lease = this.#machine?.follower.lease
    return lease !== undefined && this.#options.runtime.clock.nowMs() < lease.untilMs
  }

  /** The lease time that this node asks for as the coordinator, unless R7 applies. */
  get leaseMs(): number {
    const { runtime, detectionMs } = this.#options
    if (!this.#hasShortLease) return this.#longLeaseMs
    return Math.min(this.#longLeaseMs, shortLeaseMs(detectionMs(), runtime.cluster.state.members.length))
  }

  get #longLeaseMs(): number {
    const { downing, failoverAfterMs, detectionMs } = this.#options
    return longLeaseMs(failoverAfterMs ?? (downing.stableAfterMs || LONG_LEASE_MS), detectionMs())
  }

  /** R6. A strategy that never decides leaves the work to an operator, so a short lease would only add aborts. */
  get #hasShortLease(): boolean {
    const { downing, failoverAfterMs } = this.#options
    if (failoverAfterMs !== undefined || !this.#hasEchoes) return false
    return downing.stableAfterMs > 0 && downing.stableAfterMs <= LONG_LEASE_MS
  }

  /** W1. With an arbiter, no set of members is sure to survive, so none can be the witnesses. */
  get #hasEchoes(): boolean {
    return this.#options.arbiter === undefined && this.#options.runtime.witnessLinks() !== undefined
  }

  /** The term of the last grant. Undefined once the lease is lost. */
  get leaseTerm(): number | undefined {
    const lease = this.#machine?.follower.lease
    return lease?.abortAtMs === undefined ? undefined : lease.grant?.term
  }

  /** The last record that this node has accepted. */
  get record(): AuthorityRecord | undefined {
    return this.#machine?.record
  }

  get voterId(): string | undefined {
    return this.#machine?.voterId
  }

  get history(): string | undefined {
    return this.record?.history.id
  }

  /** This node's choice of coordinator. */
  get coordinator(): Uid | undefined {
    return this.#machine?.follower.follows
  }

  /** The last record that this node has committed. Undefined unless it is the elected coordinator. */
  get committed(): AuthorityRecord | undefined {
    return this.#machine?.committed
  }

  get #wait(): AuthorityWait | undefined {
    const { wait, stuck } = this.#machine?.follower ?? {}
    return wait ?? (stuck && { ...stuck, reason: 'voterChange' })
  }

  /** For errors: why exclusive work waits, and what to do. */
  get waitText(): string | undefined {
    return this.#wait && authorityWaitText(this.#wait, this.#observer())
  }

  #observer(): WaitObserver {
    const { cluster, clock } = this.#options.runtime
    const { self, members } = cluster.state
    const hasLagged =
      this.#machine !== undefined && clock.nowMs() < this.#machine.resumedAtMs + NOTICE_AFTER_MS
    const stalled = members.filter(({ uid, reachability }) => uid !== self.uid && reachability === 'stalled')
    return {
      nodeId: self.nodeId,
      lagging: [...(hasLagged ? [self] : []), ...stalled].map(({ nodeId }) => nodeId),
    }
  }

  /**
   * How much longer F6 delays the units and locks of this node. Calls add it to their timeouts, because every
   * first start has this wait.
   */
  get seedWaitMs(): number {
    return this.record === undefined && this.#options.arbiter === undefined
      ? Math.ceil(this.#formation.listensForMs())
      : 0
  }

  /** D4: why this cluster refuses units and locks, if it does. Only other options or an override end that. */
  get refusal(): string | undefined {
    return this.#machine?.follower.wait?.cause === 'noDisk' ? this.waitText : undefined
  }

  /** False if `waitText` describes a wait during which leases continue, so that it may not be an error's cause. */
  get waitsForLeases(): boolean {
    return this.#machine?.follower.wait !== undefined
  }

  attach(user: LeaseUser): void {
    this.#leaseUser = user
  }

  /** To be called before the node joins. Rejects with `ERR_SKEIN_STORAGE`. */
  async load(): Promise<void> {
    await this.#formerDisks?.load()
    const bytes = await this.#register?.read()
    const state = bytes && decodeState(bytes)
    if (state?.cluster !== this.#options.clusterName) return
    if (this.#options.arbiter === undefined) this.#loadedState = state
    // The record would be stale by the time that the user switches back to a quorum of voters.
    else if (state.record !== undefined) await this.#store(withoutRecord(state))
  }

  /** Starts the protocol on this node, and through the coordinator on all members. */
  start(): void {
    if (this.#driver !== undefined) return
    const { runtime, arbiter, arbiterObserver } = this.#options
    // A uid is unique and has a random part, so it serves as the id of a new voter.
    const state = this.#loadedState ?? {
      id: runtime.cluster.self.uid,
      promisedTerm: 0,
      promisedTo: '',
      discarded: [],
    }
    this.#driver = new AuthorityDriver(new AuthorityMachine(this.#settings(), state), {
      runtime,
      index: this.#index,
      topic: this.#topic,
      arbiter: arbiter && new ArbiterClient(arbiter, runtime.clock, arbiterObserver),
      store: (next) => this.#store(next),
      notify: (effect) => {
        if (effect.type === 'committed') this.#onCommitted(effect.record)
        else if (this.#leaseUser?.lost() === true)
          runtime.publish({ type: 'leaseExpired', cause: effect.cause })
      },
      stepped: () => this.#onStep(),
    })
    arbiterObserver?.start((uids) => this.#driver?.submit({ type: 'declining', uids }))
    if (this.#isRetiring) this.#driver.submit({ type: 'retire' })
    if (this.#isReleased) this.#driver.submit({ type: 'release' })
    if (this.#hasIncarnationEnded) this.#driver.suspend()
  }

  /** If this node coordinates that term, it stands for election again, which gives it a higher one. */
  endTerm(term: number): void {
    this.#driver?.submit({ type: 'endTerm', term })
  }

  /**
   * B3: the next record of this coordinator's term names these members as having a copy of its table of units
   * and locks. A later call replaces one that is not written yet. It has no effect under the basic rules.
   */
  proposeCopies(uids: readonly Uid[]): void {
    const term = this.committed?.term
    if (term !== undefined) this.#driver?.submit({ type: 'copies', copies: { term, uids } })
  }

  /**
   * The operator's override (A7c): continues without the missing nodes. Returns false if this node knows of
   * no wait that an override can end.
   */
  force(): boolean {
    const reason = this.#wait?.reason
    if (this.#machine === undefined || this.#options.arbiter !== undefined) return false
    // A new cluster has neither a lease nor a reported wait yet. A commit cancels the override.
    if (reason === 'members' || reason === 'voterChange' || (reason === undefined && this.hasLease))
      return false
    if (this.#options.runtime.cluster.state.unreachable.length > 0) return false
    this.allowOverride()
    return true
  }

  /** A7c: a new history may start if the remaining members turn out to be no quorum. */
  allowOverride(): void {
    this.#driver?.submit({ type: 'force' })
  }

  /** All exclusive work has stopped for good. Resolves when no quorum needs this node's vote (A4). */
  async release(): Promise<void> {
    this.#isReleased = true
    if (this.#machine === undefined) return
    this.#driver?.submit({ type: 'release' })
    await new Promise<void>((resolve) => void this.#exitWaiters.push(resolve))
  }

  /** The incarnation has ended, and its lease with it. */
  stop(): void {
    if (this.#hasIncarnationEnded) return
    this.#hasIncarnationEnded = true
    this.#driver?.suspend()
    for (const resolve of this.#exitWaiters.splice(0)) resolve()
  }

  /** R8. Safety: call it only after `stop`, when no work of this incarnation can act any more. */
  announceExit(): void {
    if (this.#driver !== undefined) this.#options.runtime.sendAtExit(this.#topic, encode({ type: 'exit' }))
  }

  async close(): Promise<void> {
    this.stop()
    await Promise.all([this.#driver?.close(), this.#formerDisks?.close()])
  }

  /** Undefined: the index follows the members, because there is no record or an arbiter holds it. */
  indexQuorum(): IndexQuorum | undefined {
    const [{ record }, rule] = [this, this.#rule]
    if (record === undefined || this.#options.arbiter !== undefined) return undefined
    const idsOf = (uids: ReadonlySet<Uid>) =>
      allVoters(record).flatMap(({ uid, id }) => (uids.has(uid) ? id : []))
    return { stamp: stampOf(record), isMetBy: (uids) => isQuorum(rule, record, new Set(idsOf(uids))) }
  }

  /** True if another member reads or writes the index under voters that have changed since. */
  isOutdated(stamp: unknown): boolean {
    const { record } = this
    return isStamp(stamp) && stamp.history === record?.history.id && compareRecords(record, stamp) > 0
  }

  /** Reads the index from a quorum and writes it to a quorum. Resolves with false if it must be repeated. */
  async synchronizeIndex(): Promise<boolean> {
    const { record } = this
    if (this.#options.arbiter !== undefined) return true
    return record !== undefined && (await this.#index.synchronize(record))
  }

  /** Undefined while the protocol is not in use. */
  facts(): AuthorityFacts | undefined {
    const [machine, wait] = [this.#machine, this.#wait]
    if (machine === undefined) return undefined
    const { record, hasLease, coordinator } = this
    const basis = this.#options.arbiter === undefined ? 'quorum' : 'arbiter'
    const pending = machine.pending(this.#options.runtime.clock.nowMs())
    const voters = countedVoters(this.#options.downing, record?.voters ?? [])
    const facts = {
      basis,
      hasLease,
      coordinator,
      history: record?.history.id,
      term: record?.term,
      leaseMs: record?.leaseMs,
      voters: voters.length,
      durableVoters: voters.filter(({ isDurable }) => isDurable).length,
      wait,
      pending: pending.map((one) => ({ ...one, why: pendingWaitText(one) })),
    } as const
    return { ...facts, why: authorityText(facts, this.#observer()) }
  }

  #settings(): AuthoritySettings {
    const { runtime, storage, arbiter, failoverAfterMs, mayForget, maxLoopStallMs } = this.#options
    const read = (uids: readonly Uid[]) => runtime.witnessLinks()?.read(uids) ?? []
    const hasFrozen = () => runtime.witnessLinks()?.hasFrozen() ?? true
    return {
      rule: this.#rule,
      isDurable: this.#register !== undefined && arbiter === undefined,
      hasArbiter: arbiter !== undefined,
      hasFastFailover: failoverAfterMs !== undefined || this.#hasShortLease,
      slew: slewOf(runtime.clock),
      lacksMemory: storage === undefined && !mayForget,
      diskPast: () => this.#diskPast(),
      formation: runtime.formation,
      echoes: this.#hasEchoes ? { limitMs: maxLoopStallMs, read, hasFrozen } : undefined,
      leaseMs: () => this.leaseMs,
      longLeaseMs: () => this.#longLeaseMs,
      isIndexBehind: () => storage?.fault !== undefined,
      termMin: () => this.#leaseUser?.termMin() ?? 0,
      isOwnCluster: (uid) => runtime.affiliationOf(uid) === 'member',
    }
  }

  /** U1 and U2. A member without a disk stores no list, but must not start a history beside downed disks either. */
  #diskPast(): ReturnType<AuthoritySettings['diskPast']> {
    const downed = this.#formation.downedDisks()
    return {
      awaits: [
        ...(this.#formerDisks?.awaited ?? []),
        ...downed.map(({ nodeId, address }) => ({ nodeId, address })),
      ],
      givenUp: downed.flatMap(({ nodeId, uid, isGivenUp }) =>
        isGivenUp || this.#formerDisks?.returned.has(uid) ? nodeId : [],
      ),
      formerNodeIds: this.#options.formerNodeIds(),
    }
  }

  #giveUpVote(): void {
    this.#isRetiring = true
    this.#driver?.submit({ type: 'retire' })
  }

  async #store(state: VoterState): Promise<void> {
    await this.#register?.write(encodeState({ ...state, cluster: this.#options.clusterName }))
  }

  #onCommitted(record: AuthorityRecord): void {
    const { history, term, version, voters } = record
    this.#options.onCommitted?.(record)
    // Only the first record of a history is announced.
    if (term !== history.term || version > 0) return
    const reason =
      history.reason === 'firstStart' || history.reason === 'lostVoters' ? history.reason : 'override'
    const started = { history: history.id, reason, voters: voters.length } as const
    this.#options.runtime.publish({ type: 'historyStarted', ...started })
  }

  #onStep(): void {
    const wait = this.#wait
    if (wait !== undefined) this.#notice.waits(wait, () => this.waitText!)
    else if (this.hasLease) this.#notice.ended()
    if (this.hasLease) this.#formerDisks?.recordStored()
    if (this.#exitWaiters.length > 0 && this.#machine?.mayExit !== false)
      for (const resolve of this.#exitWaiters.splice(0)) resolve()
    this.#leaseUser?.changed()
  }
}

/** Nodes rarely start at the same moment. A shorter wait is not worth an event. */
const NOTICE_AFTER_MS = 5000

/**
 * Publishes `authorityWaits` when units and locks have been blocked for a while, and `authorityRestored` when
 * such a published wait ends.
 */
class WaitNotice {
  #sinceMs: number | undefined
  #publishedText: string | undefined

  constructor(private readonly runtime: ServiceRuntime) {}

  private get waitedMs(): number {
    return this.#sinceMs === undefined ? 0 : this.runtime.clock.nowMs() - this.#sinceMs
  }

  /** To be called regularly during a wait. Publishes again when the reason or the missing nodes change. */
  waits(wait: AuthorityWait, explain: () => string): void {
    this.#sinceMs ??= this.runtime.clock.nowMs()
    // This text leaves out the lagging event loops, which change too often to publish each change.
    const text = authorityWaitText(wait)
    if (this.waitedMs < NOTICE_AFTER_MS || text === this.#publishedText) return
    this.#publishedText = text
    const { reason, missing, missingCount } = wait
    this.runtime.publish({ type: 'authorityWaits', reason, missing, missingCount, why: explain() })
  }

  ended(): void {
    const [{ waitedMs }, wasPublished] = [this, this.#publishedText !== undefined]
    this.#sinceMs = this.#publishedText = undefined
    if (wasPublished) this.runtime.publish({ type: 'authorityRestored', waitedMs })
  }
}

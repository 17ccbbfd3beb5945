/**
 * Serves the lock table while its unit runs on this node. The table is not persisted: a new one asks every
 * member which locks it holds. Safety: it grants nothing until every possible holder has reported. The unit
 * coordinator says which nodes those are, so locks fail over at the same time as units.
 */

import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import type { Uid } from '../../core/model/address.js'
import type { ClusterState, Member } from '../../core/model/model.js'
import { isSkeinError } from '../../errors.js'
import { RequestDeclined } from '../../messaging/failures.js'
import { LOCK_CEILING_KEY } from '../authority/quorum-index.js'
import type { RankedDirectory } from '../directory/directory.js'
import type { ExclusiveTasks } from '../units/exclusive-task.js'
import { LOCK_LIMITS as LIMITS } from './limits.js'
import { encode, HOLDER_TOPIC, readReport, TABLE_TOPIC, type Verdict } from './protocol.js'
import { type ClaimStatus, LockTable } from './table.js'

export interface LockRuntime {
  readonly runtime: ServiceRuntime
  readonly directory: RankedDirectory
  readonly exclusive: ExclusiveTasks
}

export class LockTableServer {
  readonly #parts: LockRuntime
  /** The fencing token of the table's unit. */
  readonly #fence: number
  readonly #table: LockTable
  readonly #control = new AbortController()
  /** Members that use no locks. */
  readonly #withoutLocks = new Set<Uid>()
  /** Members with a notice in flight. */
  readonly #notifying = new Set<Uid>()
  /** Claimants that were downed or removed. */
  readonly #gone = new Set<Uid>()
  #members: { readonly of: ClusterState; readonly byUid: ReadonlyMap<Uid, Member> } | undefined
  /** No token above it is given out. Where leases apply, a quorum has stored it. */
  #ceiling = 0
  #isAnnouncing = false
  #hasAllReports = false
  #isWatching = false

  constructor(given: LockRuntime, fence: number) {
    const { cluster } = given.runtime
    const { signal } = this.#control
    this.#parts = given
    this.#fence = fence
    this.#table = new LockTable(given.runtime.dateMs() * LIMITS.fencesPerMs)
    void this.#announce()
    cluster.handle(TABLE_TOPIC, (bytes, { from }) => this.#receive(from.uid, bytes), { signal })
    for (const type of ['memberDowned', 'memberRemoved'] as const)
      cluster.on(type, ({ member }) => this.#lose(member.uid), { signal })
    void this.#watch()
  }

  inspect(): ClaimStatus[] {
    return this.#isOver ? [] : this.#table.inspect()
  }

  stop(): void {
    this.#control.abort()
  }

  get #isOver(): boolean {
    return this.#control.signal.aborted
  }

  #memberOf(uid: Uid): Member | undefined {
    const { state } = this.#parts.runtime.cluster
    if (this.#members?.of !== state)
      this.#members = { of: state, byUid: new Map(state.members.map((member) => [member.uid, member])) }
    return this.#members.byUid.get(uid)
  }

  #receive(uid: Uid, bytes: Uint8Array): string {
    const member = this.#memberOf(uid)
    // Safety: only members that are up may claim locks. The other side of a partition may not know a joining
    // member, and would not wait for it.
    if (member === undefined || member.status === 'down') throw new RequestDeclined()
    const report = readReport(bytes)
    if (report.table !== this.#fence) return this.#notice([])
    const isUp =
      member.status !== 'joining' && member.status !== 'weaklyUp' && this.#parts.exclusive.mayHold(uid)
    if ((!isUp && report.claims.length > 0) || !this.#table.receive(uid, member.nodeId, report))
      throw new RequestDeclined()
    if (report.above >= this.#table.lastFence) this.#table.lastFence = report.above + LIMITS.fencesAhead
    this.#decide()
    const notice = this.#notice(this.#table.takeVerdicts(uid))
    this.#notifyAll()
    return notice
  }

  #notice(verdicts: readonly Verdict[]): string {
    return encode({ table: this.#fence, ceiling: this.#ceiling, verdicts })
  }

  #decide(): void {
    if (!this.#hasAllReports || !this.#parts.exclusive.isPermitted) void this.#watch()
    else this.#table.decide(this.#ceiling)
    if (this.#table.lastFence + LIMITS.fencesAhead / 2 > this.#ceiling) void this.#announce()
  }

  /** Raises the ceiling. The first time, it starts above the ceiling of the previous table. */
  async #announce(): Promise<void> {
    if (this.#isAnnouncing) return
    this.#isAnnouncing = true
    const { directory, runtime } = this.#parts
    if (this.#ceiling === 0) {
      if (!(await this.#synchronize())) return
      const previous = directory.get(LOCK_CEILING_KEY)?.value
      const above = Number.isSafeInteger(previous) ? (previous as number) + LIMITS.fencesAhead : 0
      this.#table.lastFence = Math.max(this.#table.lastFence, above)
    }
    const ceiling = this.#table.lastFence + LIMITS.fencesAhead
    try {
      directory.put(LOCK_CEILING_KEY, ceiling, this.#fence)
    } catch (error) {
      runtime.logger.warn({ err: error }, 'cannot record the fencing token ceiling of locks in the directory')
    }
    if (!(await this.#synchronize())) return
    this.#ceiling = ceiling
    this.#isAnnouncing = false
    this.#decide()
    this.#notifyAll()
  }

  /** Resolves with false if the table has stopped meanwhile. */
  async #synchronize(): Promise<boolean> {
    while (!this.#isOver && !(await this.#parts.exclusive.synchronizeCeiling()))
      await this.#pause(LIMITS.retryMs)
    return !this.#isOver
  }

  #lose(uid: Uid): void {
    this.#withoutLocks.delete(uid)
    if (!this.#table.has(uid)) return
    this.#table.endWaits(uid)
    this.#gone.add(uid)
    void this.#watch()
  }

  /** Polls while a report is missing, a removed claimant may still run, or this node's permit is invalid. */
  async #watch(): Promise<void> {
    if (this.#isWatching) return
    this.#isWatching = true
    const { exclusive } = this.#parts
    for (let round = 0; !this.#isOver; round++) {
      const gone = [...this.#gone]
      const living = await exclusive.mayRun()
      if (this.#isOver) break
      if (!this.#hasAllReports) this.#requestReports(living)
      for (const uid of gone) if (living?.has(uid) === false) this.#forget(uid)
      this.#decide()
      this.#notifyAll()
      if (this.#hasAllReports && this.#gone.size === 0 && exclusive.isPermitted) break
      await this.#pause(Math.min(2 ** round, 2 * LIMITS.retryMs))
    }
    this.#isWatching = false
  }

  #forget(uid: Uid): void {
    this.#gone.delete(uid)
    this.#table.forget(uid)
  }

  #requestReports(living: ReadonlySet<Uid> | undefined): void {
    const { members } = this.#parts.runtime.cluster.state
    const all = [...(living ?? []), ...members.map(({ uid }) => uid)]
    const silent = all.filter((uid) => !this.#table.has(uid) && !this.#withoutLocks.has(uid))
    for (const uid of silent) void this.#notify(uid)
    this.#hasAllReports = living !== undefined && silent.length === 0
  }

  #notifyAll(): void {
    for (const uid of this.#table.withUnsentVerdicts) void this.#notify(uid)
  }

  /** Sends at least one notice to the member, and continues until all its verdicts are delivered. */
  async #notify(uid: Uid): Promise<void> {
    if (this.#notifying.has(uid) || this.#memberOf(uid) === undefined) return
    this.#notifying.add(uid)
    const options = { timeoutMs: LIMITS.requestTimeoutMs }
    do {
      const verdicts = this.#table.takeVerdicts(uid)
      try {
        await this.#parts.runtime.cluster.request({ uid }, HOLDER_TOPIC, this.#notice(verdicts), options)
      } catch (error) {
        if (isSkeinError(error) && error.code === 'ERR_SKEIN_NO_HANDLER') this.#withoutLocks.add(uid)
        this.#table.requeue(uid, verdicts)
        await this.#pause(LIMITS.retryMs)
      }
    } while (this.#table.withUnsentVerdicts.has(uid) && !this.#isOver && this.#memberOf(uid) !== undefined)
    this.#notifying.delete(uid)
  }

  #pause(ms: number): Promise<void> {
    return new Promise((resolve) =>
      this.#isOver ? resolve() : this.#parts.runtime.clock.schedule(ms, resolve),
    )
  }
}

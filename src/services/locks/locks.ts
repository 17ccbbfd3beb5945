/**
 * Tracks the locks that this node holds or waits for, and reports changes to the lock table in batches. After
 * a failure, or to a new table, it sends a full report. A node that uses locks also offers to host the table.
 */

import type { Uid } from '../../core/model/address.js'
import { SkeinError } from '../../errors.js'
import { timeoutCheck } from '../../messaging/routing/router-options.js'
import { abortSignal, text } from '../../options/checks.js'
import { forgetAbort, whenAborted } from '../../options/signals.js'
import { spellingOf } from '../../options/spelling.js'
import { fenceIn, ownerOf, UNIT_PREFIX } from '../units/delivery/locate.js'
import { UNIT_LIMITS } from '../units/limits.js'
import type { UnitService } from '../units/unit-service.js'
import { HeldLock } from './held-lock.js'
import { LOCK_LIMITS as LIMITS } from './limits.js'
import type { Lock, LockOptions } from './lock.js'
import {
  type ClaimEntry,
  encode,
  HOLDER_TOPIC,
  type Notice,
  readNotice,
  TABLE_TOPIC,
  TABLE_UNIT,
} from './protocol.js'
import type { ClaimStatus } from './table.js'
import { type LockRuntime, LockTableServer } from './table-server.js'

interface Claim {
  id: number
  readonly name: string
  readonly isTry: boolean
  /** Settles the caller's promise. */
  readonly settle: (outcome: Lock | Error | undefined) => void
  lock?: HeldLock
  /** The nodeId of the holder at the time of the claim. */
  holder?: string
}

const lockName = text(LIMITS.nameBytesMax)
const checkNames = spellingOf<LockOptions>({ timeoutMs: true, signal: true })
const entryOf = ({ id, name, lock, isTry }: Claim): ClaimEntry => [id, name, lock?.fence ?? 0, isTry]

export class Locks {
  readonly #parts: LockRuntime
  readonly #claims = new Map<number, Claim>()
  /** Not reported yet. */
  readonly #fresh = new Set<Claim>()
  #ended: number[] = []
  /** Called when the next report has been answered, or has failed. */
  #reported: (() => void)[] = []
  /** The current table: the one with the highest fencing token seen so far. */
  #table: { readonly fence: number; readonly uid: Uid } | undefined
  /** The last table that ran on this node. */
  #localTable: LockTableServer | undefined
  #ceiling = 0
  #above = 0
  #lastId = 0
  #lastNumber = 0
  #needsFullReport = true
  #isReporting = false
  #endPause: (() => void) | undefined
  #isLeaving = false
  #isClosed = false
  #onEmpty: (() => void) | undefined

  constructor(given: LockRuntime, units: UnitService) {
    const { cluster } = given.runtime
    this.#parts = given
    units.offer(
      { group: TABLE_UNIT, placement: 'home', shards: 0, standBy: undefined },
      {
        isPersisted: false,
        intervalMs: UNIT_LIMITS.snapshotIntervalMs,
        start: ({ fence, signal }) => {
          const table = new LockTableServer(given, fence)
          this.#localTable = table
          whenAborted(signal, () => table.stop())
          return { stop: () => table.stop() }
        },
      },
    )
    given.exclusive.begin({
      lost: (isMember) => this.#lose(isMember),
      leaseChanged: () => this.#endPause?.(),
      leave: () => this.#leave(),
    })
    given.directory.onChange(({ key }) => key === UNIT_PREFIX + TABLE_UNIT && this.#endPause?.())
    cluster.handle(HOLDER_TOPIC, (bytes, { from }) => {
      // Do not decline the request: the table would conclude that this node holds no locks.
      if (cluster.state.members.some(({ uid }) => uid === from.uid))
        this.#receive(from.uid, readNotice(bytes))
    })
    cluster.on('closed', () => this.#close())
  }

  /** Acquires a lock. With `isTry`, resolves with undefined if it is already held. */
  take(name: string, options: LockOptions, isTry: boolean): Promise<Lock | undefined> {
    lockName(name, 'name')
    checkNames(options)
    const timeoutMs = timeoutCheck(options.timeoutMs ?? LIMITS.timeoutMs, 'timeoutMs')
    const signal = options.signal === undefined ? undefined : abortSignal(options.signal, 'signal')
    if (signal?.aborted === true) throw notHeld('ERR_SKEIN_ABORTED', name, 'the wait was aborted')
    if (this.#isLeaving) throw notHeld('ERR_SKEIN_CLOSED', name, 'this node is leaving')
    if (this.#claims.size >= LIMITS.claimsMax)
      throw notHeld(
        'ERR_SKEIN_BUSY',
        name,
        `this node holds or waits for ${LIMITS.claimsMax} locks; release some`,
      )
    return new Promise((resolve, reject) => {
      const onAbort = () => this.#refuse(claim, notHeld('ERR_SKEIN_ABORTED', name, 'the wait was aborted'))
      const timer = this.#parts.runtime.clock.schedule(timeoutMs, () =>
        this.#refuse(
          claim,
          notHeld('ERR_SKEIN_TIMEOUT', name, `after ${timeoutMs} ms ${this.#obstacleOf(claim)}`),
        ),
      )
      const settle: Claim['settle'] = (outcome) => {
        timer.cancel()
        forgetAbort(signal, onAbort)
        if (outcome instanceof Error) reject(outcome)
        else resolve(outcome)
      }
      const claim: Claim = { id: ++this.#lastId, name, isTry, settle }
      whenAborted(signal, onAbort)
      this.#claims.set(claim.id, claim)
      this.#fresh.add(claim)
      void this.#report()
    })
  }

  /** Lists this node's claims and, while the table runs here, those of other nodes. */
  inspect(): ClaimStatus[] {
    const { uid, nodeId } = this.#parts.runtime.cluster.self
    const own = [...this.#claims.values()].map(({ name, lock }) => ({
      name,
      uid,
      nodeId,
      fence: lock?.fence ?? 0,
    }))
    return own.concat(this.#localTable?.inspect().filter((claim) => claim.uid !== uid) ?? [])
  }

  #obstacleOf({ holder }: Claim): string {
    const { waitText } = this.#parts.exclusive
    if (waitText !== undefined) return waitText
    if (holder !== undefined) return `it is still taken (held by ${holder} when the wait began)`
    const { self, unreachable } = this.#parts.runtime.cluster.state
    if (self.status === 'joining' || self.status === 'weaklyUp') return 'this node is not up yet'
    const names = unreachable.slice(0, 3).map(({ nodeId }) => nodeId)
    const why =
      names.length > 0
        ? `${names.join(', ')} must be reachable or down`
        : 'a removed member may still be running'
    return `the lock table has not decided: ${why}`
  }

  #refuse(claim: Claim, outcome: Error | undefined): void {
    void this.#end(claim)
    claim.settle(outcome)
  }

  #end(claim: Claim): Promise<void> {
    if (!this.#claims.delete(claim.id)) return Promise.resolve()
    if (!this.#fresh.delete(claim) && !this.#needsFullReport) this.#ended.push(claim.id)
    if (this.#claims.size === 0) this.#onEmpty?.()
    const reported = new Promise<void>((resolve) => void this.#reported.push(resolve))
    void this.#report()
    return reported
  }

  #receive(from: Uid, { table, ceiling, verdicts }: Notice): void {
    if (table < (this.#table?.fence ?? 0)) return
    if (table !== this.#table?.fence) {
      this.#table = { fence: table, uid: from }
      this.#above = this.#ceiling
      this.#needsFullReport = true
      this.#endPause?.()
      void this.#report()
    }
    this.#ceiling = Math.max(this.#ceiling, ceiling)
    for (const [id, said] of verdicts) {
      const claim = this.#claims.get(id)
      if (claim === undefined || claim.lock !== undefined) continue
      if (typeof said === 'number') this.#grant(claim, said)
      else if (claim.isTry) this.#refuse(claim, undefined)
      else claim.holder = said
    }
  }

  #grant(claim: Claim, fence: number): void {
    const { exclusive } = this.#parts
    const lock = new HeldLock(claim.name, fence, exclusive, () => this.#end(claim))
    claim.lock = lock
    if (exclusive.isPermitted) return claim.settle(lock)
    // Safety: after a process pause the grant may be stale, so wait for a valid permit.
    lock.ready().then(
      () => this.#claims.has(claim.id) && claim.settle(lock),
      (error) => this.#refuse(claim, error),
    )
  }

  /** Sends reports, one at a time, until the table is up to date. */
  async #report(): Promise<void> {
    if (this.#isReporting) return
    this.#isReporting = true
    // Batch the claims and releases that are made synchronously.
    await undefined
    while (this.#needsFullReport || this.#fresh.size + this.#ended.length + this.#reported.length > 0) {
      const waiting = this.#reported.splice(0)
      const table = this.#table
      const isHeard = await this.#reportOnce()
      for (const resolve of waiting) resolve()
      if (this.#isClosed && this.#reported.length === 0) break
      if (!isHeard && table === this.#table && !this.#isClosed) await this.#pause()
    }
    this.#isReporting = false
  }

  async #reportOnce(): Promise<boolean> {
    const { runtime, directory } = this.#parts
    const record = directory.get(UNIT_PREFIX + TABLE_UNIT)
    const table = this.#table?.fence ?? 0
    const uid = fenceIn(record) >= table ? ownerOf(record)?.uid : this.#table?.uid
    if (uid === undefined || (this.#claims.size > 0 && !this.#parts.exclusive.mayClaim)) return false
    const isWhole = this.#needsFullReport
    const claims = [...(isWhole ? this.#claims.values() : this.#fresh)].map(entryOf)
    const report = {
      table,
      number: ++this.#lastNumber,
      isWhole,
      claims,
      ended: this.#ended,
      above: this.#above,
    }
    this.#needsFullReport = false
    this.#fresh.clear()
    this.#ended = []
    const { uid: self } = runtime.cluster.self
    try {
      const answer = await runtime.cluster.request({ uid }, TABLE_TOPIC, encode(report), {
        timeoutMs: LIMITS.requestTimeoutMs,
      })
      const notice = readNotice(answer)
      if (self === runtime.cluster.self.uid) this.#receive(uid, notice)
      if (notice.table >= table) return true
    } catch {
      // The report is retried. Each waiting caller has its own timeout.
    }
    this.#needsFullReport = true
    return false
  }

  #pause(): Promise<void> {
    return new Promise((resolve) => {
      const timer = this.#parts.runtime.clock.schedule(LIMITS.retryMs, resolve)
      this.#endPause = () => {
        timer.cancel()
        resolve()
      }
    })
  }

  /**
   * Aborts all held locks, because other nodes may take them. A node that is still a member keeps claiming
   * them until their holders release them. Waiting claims continue to wait.
   */
  #lose(isMember: boolean): void {
    const why = isMember
      ? 'this node was paused or partitioned for too long'
      : 'this node is no longer a member'
    for (const claim of [...this.#claims.values()]) {
      claim.lock?.abort(notHeld('ERR_SKEIN_FENCED', claim.name, `${why}; stop, and release it`))
      if (!isMember && claim.lock !== undefined) void this.#end(claim)
      if (claim.lock !== undefined) continue
      // Safety: a grant that is still in flight belongs to the lost lease, and must not find its claim.
      this.#claims.delete(claim.id)
      claim.id = ++this.#lastId
      this.#claims.set(claim.id, claim)
    }
    if (!isMember) this.#table = undefined
    this.#needsFullReport = true
    void this.#report()
  }

  async #leave(): Promise<void> {
    this.#isLeaving = true
    const isEmpty = new Promise<void>((resolve) => {
      this.#onEmpty = resolve
    })
    this.#dismiss('this node is leaving')
    if (this.#claims.size > 0) await isEmpty
  }

  #close(): void {
    this.#isClosed = true
    this.#dismiss('this node is closed')
    this.#endPause?.()
  }

  #dismiss(why: string): void {
    for (const claim of [...this.#claims.values()]) {
      const error = notHeld('ERR_SKEIN_CLOSED', claim.name, why)
      if (claim.lock === undefined) this.#refuse(claim, error)
      else claim.lock.abort(error)
    }
  }
}

function notHeld(code: SkeinError['code'], name: string, why: string): SkeinError {
  const retryable = code === 'ERR_SKEIN_TIMEOUT' || code === 'ERR_SKEIN_BUSY'
  return new SkeinError(code, `the lock ${JSON.stringify(name)} is not available to this caller: ${why}`, {
    retryable,
  })
}

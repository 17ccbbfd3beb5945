/**
 * Writes one snapshot to enough disks, and stops waiting for a slow one once two have it (P2). If a disk
 * fails or is late, the next member in order of preference replaces it. Rule numbers refer to
 * docs/internals/rules.md.
 */
import type { Member } from '../../../core/model/model.js'
import type { ShellClock } from '../../../time/clock.js'
import { SNAPSHOT_LIMITS } from '../limits.js'
import type { AvoidedDisks } from './avoided-disks.js'
import type { Verdict } from './replica-server.js'

/** Safety: no disk counts as late until this many have the snapshot. If the rest fail, fewer suffice. */
const DISKS_MIN = 2

export interface ReplicaRound {
  /** This node and the possible holders, in order of preference. */
  readonly members: readonly Member[]
  /** How many of them should store the snapshot. */
  readonly wanted: number
  /** The size of the data. It grows if a disk asks for the full state. */
  bytes(): number
  readonly clock: ShellClock
  readonly avoided: AvoidedDisks
  /** Resolves with undefined if the member has not stored it. */
  write(member: Member): Promise<Verdict | undefined>
}

export interface Written extends Verdict {
  readonly member: Member
}

interface Attempt {
  readonly member: Member
  /** The write tests whether an avoided disk has recovered. */
  readonly isTrial: boolean
  /** False for a trial, and once the write is late. */
  isAwaited: boolean
  isLate: boolean
  timer?: { cancel(): void }
}

/** Resolves with the answers that have arrived in time. Late writes continue in the background. */
export function writeReplicas(round: ReplicaRound): Promise<readonly Written[]> {
  return new Promise((resolve, reject) => new ReplicaWrites(round, resolve, reject).advance())
}

class ReplicaWrites {
  readonly #round: ReplicaRound
  readonly #resolve: (written: readonly Written[]) => void
  readonly #reject: (error: unknown) => void
  readonly #asked = new Set<Member>()
  readonly #pending = new Set<Attempt>()
  readonly #written: Written[] = []
  #isDone = false

  constructor(
    round: ReplicaRound,
    resolve: (written: readonly Written[]) => void,
    reject: (error: unknown) => void,
  ) {
    this.#round = round
    this.#resolve = resolve
    this.#reject = reject
  }

  get #disksMin(): number {
    return Math.min(DISKS_MIN, this.#round.wanted)
  }

  get #awaitedCount(): number {
    let count = 0
    for (const { isAwaited } of this.#pending) if (isAwaited) count += 1
    return count
  }

  /** Starts the writes that are still needed, and resolves once none is left to wait for. */
  advance(): void {
    const hasMin = this.#written.length >= this.#disksMin
    if (!this.#isDone) this.#askMore()
    // Lateness is relative to the other disks, so that load on the whole cluster makes no member late.
    if (hasMin) for (const attempt of this.#pending) attempt.timer ??= this.#startLateTimer(attempt)
    if (this.#isDone || (hasMin ? this.#awaitedCount : this.#pending.size) > 0) return
    this.#isDone = true
    this.#resolve(this.#written.slice())
  }

  /** Asks good disks until `wanted` is covered. Falls back on avoided ones only to reach `#disksMin`. */
  #askMore(): void {
    const { members, wanted, avoided } = this.#round
    for (const member of members) {
      if (this.#written.length + this.#awaitedCount >= wanted) return
      if (this.#asked.has(member)) continue
      if (!avoided.has(member)) this.#ask(member, false)
      else if (avoided.beginTrial(member)) this.#ask(member, true)
    }
    for (const member of members) {
      if (this.#written.length + this.#pending.size >= this.#disksMin) return
      if (!this.#asked.has(member)) this.#ask(member, false)
    }
  }

  #ask(member: Member, isTrial: boolean): void {
    const attempt: Attempt = { member, isTrial, isAwaited: !isTrial, isLate: false }
    this.#asked.add(member)
    this.#pending.add(attempt)
    this.#round
      .write(member)
      .then((verdict) => this.#onReply(attempt, verdict))
      .catch(this.#reject)
  }

  #onReply(attempt: Attempt, verdict: Verdict | undefined): void {
    const { member, isTrial, isLate } = attempt
    attempt.timer?.cancel()
    this.#pending.delete(attempt)
    if (verdict === undefined) this.#round.avoided.failed(member, isTrial)
    else if (!isLate) this.#round.avoided.succeeded(member)
    if (verdict !== undefined) this.#written.push({ member, later: verdict.later })
    this.advance()
  }

  #startLateTimer(attempt: Attempt): { cancel(): void } {
    const { clock, bytes, avoided } = this.#round
    const halfMs = SNAPSHOT_LIMITS.copyLateMs / 2
    const markLate = () => {
      attempt.isLate = true
      attempt.isAwaited = false
      avoided.failed(attempt.member, attempt.isTrial)
      this.advance()
    }
    // Two timers, so that a blocked event loop on this node does not make the member late.
    return clock.schedule(halfMs, () => {
      attempt.timer = clock.schedule(halfMs + Math.floor(bytes() / SNAPSHOT_LIMITS.copyBytesPerMs), markLate)
    })
  }
}

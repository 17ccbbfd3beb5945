/**
 * Helps the majority side request the lease first in two cases where `acquireDelayMs` alone would not: its
 * reachability stabilises late, or some of its members crashed or restarted. This is for availability only.
 * Safety rests on the lease, which only one side gets.
 */

import type { Env } from '../../context/context.js'
import type { Epochs } from '../../convergence/epochs.js'
import { type Address, sameAddress, type Uid } from '../../model/address.js'
import type { MemberEntry } from '../../model/model.js'
import { Accusations } from '../../reachability/suspicions-by-subject.js'
import { decide } from '../decide.js'
import { hasOnlyNewcomers, isReached } from '../quorum-observation.js'
import type { DowningTiming } from '../stable-after.js'
import type { LeaseTerms, Observation } from '../strategy.js'
import type { LeaseHold } from './holder.js'

/** The lease is requested ahead of the decision only if that gains more than this time. */
const LITTLE_MS = 250

/** Observers with a heartbeat history suspect a failed member within this time of each other. */
const VERDICT_WITHIN_MS = 1000

export class HeadStart {
  /** When each member was first suspected, as of `rowsVersion`. */
  private accusedMs: ReadonlyMap<Uid, number> = new Map()
  private rowsVersion = -1
  /** The last `dueAtMs` for which the lease was requested. */
  private askedForMs: number | undefined
  /** The result of this node's last failed dial to each suspect. */
  private readonly dials = new Map<Uid, 'refused' | 'silent'>()

  constructor(
    private readonly env: Env,
    private readonly epochs: Epochs,
    private readonly timing: DowningTiming,
    private readonly lease: LeaseHold,
  ) {}

  /**
   * Records when members become suspected. It runs on every node, since any may be the leader after the
   * verdict.
   */
  observe(): void {
    const { env, accusedMs } = this
    if (env.settings.downing.decidesByLease !== true || env.state.rowsVersion === this.rowsVersion) return
    this.rowsVersion = env.state.rowsVersion
    const accused = [...new Accusations(env).silent.keys()]
    this.accusedMs = new Map(accused.map((uid) => [uid, accusedMs.get(uid) ?? env.nowMs]))
    for (const uid of this.dials.keys()) if (!this.accusedMs.has(uid)) this.dials.delete(uid)
  }

  dialFailed(address: Address, isRefused: boolean): void {
    for (const uid of this.accusedMs.keys()) {
      const member = this.env.state.living(uid)
      if (member !== undefined && sameAddress(member.address, address))
        this.dials.set(uid, isRefused ? 'refused' : 'silent')
    }
  }

  /**
   * Backdates a slow verdict towards the first suspicion. New observers can delay a verdict by seconds on
   * just one side.
   */
  private readonly missedMs = (uid: Uid, verdictMs: number): number => {
    const lagMs = verdictMs - (this.accusedMs.get(uid) ?? verdictMs)
    if (lagMs <= VERDICT_WITHIN_MS) return verdictMs
    return verdictMs - Math.min(lagMs, this.env.settings.downing.stableAfterMs / 2)
  }

  /** Returns when to request the lease early, or undefined if there is no need. */
  dueAtMs(): number | undefined {
    const { env, epochs, timing, lease } = this
    if (env.settings.downing.decidesByLease !== true || !epochs.isLeader || lease.token !== undefined) return
    const atMs = timing.firstDueAtMs(this.missedMs)
    if (atMs === undefined || atMs === this.askedForMs) return
    return atMs + LITTLE_MS < (timing.decideAtMs() ?? 0) ? atMs : undefined
  }

  /**
   * On the leader, requests the lease early: once the first voter has been unreachable for `stableAfterMs`
   * and a majority has acknowledged a recent epoch. A side that detects failures one by one may stabilise
   * much later than the other. The decision itself still waits for stability.
   */
  takeIfDue(observe: () => Observation): void {
    const { env, epochs } = this
    const atMs = this.dueAtMs()
    if (atMs === undefined || env.nowMs < atMs || hasOnlyNewcomers(env)) return
    // Reuse a recent epoch. Under `any` its acks are the proof of life, which a new epoch would discard.
    epochs.cutAfter(atMs - env.settings.downing.stableAfterMs / 2)
    const observation = observe()
    const members = observation.members.map((m) => ({
      ...m,
      reachable: m.reachable && epochs.hasReported(m.uid),
    }))
    const { lease: terms, evidence } = decide(env.settings.downing, { ...observation, members })
    if (terms === undefined) return
    const isMost = evidence['minority'] === false
    if (!isMost && !this.isMostWithRestarted(({ uid }) => epochs.hasReported(uid))) return
    this.askedForMs = atMs
    this.lease.request({ ...terms, acquireDelayMs: 0 }, 'headStart')
  }

  /**
   * Drops the delay if this side is the majority once its crashed and restarted members are counted. Neither
   * side counts those, so both would otherwise wait for the other.
   */
  withRestarted(terms: LeaseTerms): LeaseTerms {
    return terms.acquireDelayMs > 0 && this.isMostWithRestarted() ? { ...terms, acquireDelayMs: 0 } : terms
  }

  private isMostWithRestarted(hasAnswered: (member: MemberEntry) => boolean = () => true): boolean {
    const { env } = this
    const role = env.settings.downing.settings?.['role']
    const members = env.living().filter(({ roles }) => typeof role !== 'string' || roles.includes(role))
    const all = members.filter((member) => env.agreement.counts(member) || this.isBackHere(member))
    const dead = this.deadAmong(all)
    const hasHostHere = (member: MemberEntry) => this.isBackHere(member) || dead.has(member)
    if (!all.some(hasHostHere)) return false
    const here = all.filter(
      (member) => (isReached(env, member) && hasAnswered(member)) || hasHostHere(member),
    )
    return here.length * 2 > all.length
  }

  /**
   * Returns the members whose host refuses connections, and so is on this side. This holds only if dials to
   * another member time out; otherwise the partition may be a firewall that rejects.
   */
  private deadAmong(members: readonly MemberEntry[]): ReadonlySet<MemberEntry> {
    const missed = members.filter((member) => !isReached(this.env, member) && !this.isBackHere(member))
    const isSilentCut = missed.some(({ uid }) => this.dials.get(uid) === 'silent')
    return new Set(missed.filter(({ uid }) => isSilentCut && this.dials.get(uid) === 'refused'))
  }

  /** Whether the member's next incarnation has asked to join on this side. */
  private isBackHere({ uid, upNumber, downReason, origin }: MemberEntry): boolean {
    const { env } = this
    const asked = downReason === 'replaced' ? env.state.living(origin) : undefined
    return upNumber > 0 && (env.agreement.isRestarted(uid) || (asked !== undefined && isReached(env, asked)))
  }
}

/**
 * The larger side of a cut asks for the lease first, also where the count of a strategy would not give it that. Nothing here is needed for
 * safety: whoever asks, one side gets the lease.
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

/** A side that is quiet within this time of missing the first has lost little of its head start. */
const LITTLE_MS = 250

/** Observers that have heard a member miss it within this time of each other. */
const VERDICT_WITHIN_MS = 1000

export class HeadStart {
  /** Since when somebody has said of each that it is silent, and the `rowsVersion` that this was read from. */
  private accusedMs: ReadonlyMap<Uid, number> = new Map()
  private rowsVersion = -1
  /** The last `dueAtMs` for which the lease was asked. */
  private askedForMs: number | undefined
  /** What came of the last dial to each of the accused, where this node dials it. */
  private readonly dials = new Map<Uid, 'refused' | 'silent'>()

  constructor(
    private readonly env: Env,
    private readonly epochs: Epochs,
    private readonly timing: DowningTiming,
    private readonly lease: LeaseHold,
  ) {}

  /** Notes who is accused, on every node: any may lead once the verdict is there. */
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

  /** Observers that have only just begun to watch a member hold the verdict up for seconds, and the other side need have none such. */
  private readonly missedMs = (uid: Uid, verdictMs: number): number => {
    const lagMs = verdictMs - (this.accusedMs.get(uid) ?? verdictMs)
    if (lagMs <= VERDICT_WITHIN_MS) return verdictMs
    return verdictMs - Math.min(lagMs, this.env.settings.downing.stableAfterMs / 2)
  }

  /** Undefined where there is nothing to ask for. */
  dueAtMs(): number | undefined {
    const { env, epochs, timing, lease } = this
    if (env.settings.downing.decidesByLease !== true || !epochs.isLeader || lease.token !== undefined) return
    const atMs = timing.firstDueAtMs(this.missedMs)
    if (atMs === undefined || atMs === this.askedForMs) return
    return atMs + LITTLE_MS < (timing.decideAtMs() ?? 0) ? atMs : undefined
  }

  /**
   * A side that hears of the missing members one by one may be quiet much later than the other. So its leader takes the lease when the first of them
   * has been missed for the quiet time, and more than half have answered since. Nothing is decided with it before the side is quiet.
   */
  takeIfDue(observe: () => Observation): void {
    const { env, epochs } = this
    const atMs = this.dueAtMs()
    if (atMs === undefined || env.nowMs < atMs || hasOnlyNewcomers(env)) return
    // A recent cut will do: under `any` the answers to it say who is alive, and a new one would begin without them.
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

  /** A member that has died or was restarted on this side is missed on the other one, and not counted for this one: both would let the other go first. */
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

  /** Those whose hosts answer without a process. Unless the cut is a silent one, a firewall may be refusing for the larger side. */
  private deadAmong(members: readonly MemberEntry[]): ReadonlySet<MemberEntry> {
    const missed = members.filter((member) => !isReached(this.env, member) && !this.isBackHere(member))
    const isSilentCut = missed.some(({ uid }) => this.dials.get(uid) === 'silent')
    return new Set(missed.filter(({ uid }) => isSilentCut && this.dials.get(uid) === 'refused'))
  }

  /** Its next process has asked somebody on this side to be let in. */
  private isBackHere({ uid, upNumber, downReason, origin }: MemberEntry): boolean {
    const { env } = this
    const asked = downReason === 'replaced' ? env.state.living(origin) : undefined
    return upNumber > 0 && (env.agreement.isRestarted(uid) || (asked !== undefined && isReached(env, asked)))
  }
}

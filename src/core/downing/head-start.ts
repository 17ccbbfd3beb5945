/**
 * The larger side of a cut may hear of the missing members one by one, and be quiet so much later than the smaller side that its head start for the
 * lease is gone. So its leader takes the lease when the first of them has been missed for the quiet time, and more than half have answered since.
 * Nothing is decided with it before the side is quiet.
 */
import type { Env } from '../env.js'
import type { Epochs } from '../epochs.js'
import { decide } from './decide.js'
import type { LeaseHold } from './lease-hold.js'
import type { Observation } from './strategy.js'
import type { DowningTiming } from './timing.js'

/** A side that is quiet within this time of missing the first has lost little of its head start. */
const LITTLE_MS = 250

export class HeadStart {
  /** The last `dueAtMs` for which the lease was asked. */
  private askedForMs: number | undefined

  constructor(
    private readonly env: Env,
    private readonly epochs: Epochs,
    private readonly timing: DowningTiming,
    private readonly lease: LeaseHold,
  ) {}

  /** Undefined where there is nothing to ask for. */
  dueAtMs(): number | undefined {
    const { env, epochs, timing, lease } = this
    if (env.settings.downing.decidesByLease !== true || !epochs.isLeader || lease.token !== undefined) return
    const atMs = timing.firstDueAtMs()
    if (atMs === undefined || atMs === this.askedForMs) return
    return atMs + LITTLE_MS < (timing.decideAtMs() ?? 0) ? atMs : undefined
  }

  takeIfDue(observe: () => Observation): void {
    const { env, epochs } = this
    const atMs = this.dueAtMs()
    if (atMs === undefined || env.nowMs < atMs) return
    epochs.cutAfter(atMs)
    const seen = epochs.seenSince(atMs)
    const observation = observe()
    const members = observation.members.map((m) => ({ ...m, reachable: m.reachable && seen.has(m.uid) }))
    const { lease: terms, evidence } = decide(env.settings.downing, { ...observation, members })
    if (terms === undefined || evidence['minority'] !== false) return
    this.askedForMs = atMs
    this.lease.request(terms, 'headStart')
  }
}

/**
 * Delays rule evaluation while the first suspicions of a failure are still arriving. An optimisation for
 * large clusters: evaluating costs more than forwarding gossip, which continues meanwhile.
 *
 * It waits until each suspect has suspicions from half of `observersMax` and the batch of verdicts could be
 * published. It does not wait if a member already has a verdict, this node is a suspect, aggregation is
 * `any`, or there are several zones.
 */

import type { Env } from '../context/context.js'
import { PACE } from '../model/pacing.js'
import type { Cuts } from './partition-batching.js'

/** The longest that suspicions wait to be evaluated. One caused by a bad link may remain the only one. */
const WAIT_MS_MAX = 500

const AT_ONCE = Number.NEGATIVE_INFINITY

export class Hearsay {
  /** When the first suspicion arrived after a period without any. */
  private sinceMs: number | undefined

  constructor(
    private readonly env: Env,
    private readonly cuts: Pick<Cuts, 'suspects' | 'earliestMs'>,
  ) {}

  looked(): void {
    if (this.env.state.rowCount === 0) this.sinceMs = undefined
  }

  /** Returns the time until which evaluation can wait. It is in the past if evaluation cannot wait. */
  untilMs(): number {
    const { env } = this
    if (env.state.rowCount === 0 || !env.isLarge) return AT_ONCE
    this.sinceMs ??= env.nowMs
    const latestMs = this.sinceMs + Math.min(env.pauseMs(PACE.hearsayMs), WAIT_MS_MAX)
    if (env.nowMs >= latestMs || env.verdicts.status.size > 0 || this.doFewConvict()) return AT_ONCE
    const suspects = this.cuts.suspects()
    if (suspects.has(env.self)) return AT_ONCE
    for (const accusers of suspects.values()) if (accusers * 2 < env.settings.observersMax) return latestMs
    return Math.min(latestMs, this.cuts.earliestMs())
  }

  private doFewConvict(): boolean {
    return this.env.settings.aggregation === 'any' || this.env.census().zones > 1
  }
}

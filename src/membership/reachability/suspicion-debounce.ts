/**
 * Delays rule evaluation while the first suspicions of a failure are still arriving. An optimisation for
 * large clusters: evaluating costs more than forwarding gossip, which continues meanwhile.
 *
 * It waits until each suspect has suspicions from half of `observersMax` and the batch of verdicts could be
 * published, up to `DEBOUNCE_MS_MAX`. It does not wait if a member already has a verdict, this node is a
 * suspect, aggregation is `any`, or there are several zones.
 */

import type { ReadonlyContext } from '../context/context.js'
import { PACE } from '../model/pacing.js'
import type { PartitionBatching } from './partition-batching.js'
import { DEBOUNCE_MS_MAX } from './timing.js'

const AT_ONCE = Number.NEGATIVE_INFINITY

export class SuspicionDebounce {
  /** When the first suspicion arrived after a period without any. */
  private sinceMs: number | undefined

  constructor(
    private readonly context: ReadonlyContext,
    private readonly batching: Pick<PartitionBatching, 'suspects' | 'earliestMs'>,
  ) {}

  evaluated(): void {
    if (this.context.state.rowCount === 0) this.sinceMs = undefined
  }

  /** Returns the time until which evaluation can wait. It is in the past if evaluation cannot wait. */
  untilMs(): number {
    const { context } = this
    if (context.state.rowCount === 0 || !context.isLarge) return AT_ONCE
    this.sinceMs ??= context.nowMs
    const latestMs = this.sinceMs + Math.min(context.scaledDelayMs(PACE.debounceMs), DEBOUNCE_MS_MAX)
    if (context.nowMs >= latestMs || context.verdicts.status.size > 0 || this.doFewSuspicionsSuffice())
      return AT_ONCE
    const suspects = this.batching.suspects()
    if (suspects.has(context.self)) return AT_ONCE
    for (const observers of suspects.values())
      if (observers * 2 < context.settings.observersMax) return latestMs
    return Math.min(latestMs, this.batching.earliestMs())
  }

  private doFewSuspicionsSuffice(): boolean {
    return this.context.settings.aggregation === 'any' || this.context.memberCounts().zones > 1
  }
}

/**
 * When members of a large cluster die, the words against them come over several turns, and nothing is told before the last of them is convicted.
 * Until there is something to tell the words are only passed on: a look at them costs more than that, and would hold up the rest.
 */

import type { Env } from '../context/context.js'
import { PACE } from '../model/pacing.js'
import type { Cuts } from './partition-batching.js'

/** No longer than this, however many members there are: a word may be about a link, and stay the only one. */
const WAIT_MS_MAX = 500

const AT_ONCE = Number.NEGATIVE_INFINITY

export class Hearsay {
  /** When the first word came, after a time without any. */
  private sinceMs: number | undefined

  constructor(
    private readonly env: Env,
    private readonly cuts: Pick<Cuts, 'suspects' | 'earliestMs'>,
  ) {}

  looked(): void {
    if (this.env.state.rowCount === 0) this.sinceMs = undefined
  }

  /** Until when a look at the rows can wait; in the past where it cannot. */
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

/**
 * Counts the false positives of one peer's detector, and those that other thresholds would have produced.
 * Keep in sync with `native/core/detection_tally.h`.
 */

/** The alternative thresholds, as multiples of the silence tolerated beyond the usual interval. */
export const SHADOW_FACTORS = [0.25, 0.5, 0.75, 1, 1.5, 2, 3, 4] as const

/** The result of one alternative threshold. The API calls a false positive a `mistake`. */
export interface Shadow {
  readonly factor: number
  /** The number of false positives that this threshold would have produced. */
  readonly mistakes: number
  readonly mistakenMs: number
}

export class DetectionTally {
  beats = 0
  mistakes = 0
  mistakenMs = 0
  private readonly counts = new Uint32Array(SHADOW_FACTORS.length)
  private readonly sumsMs = new Float64Array(SHADOW_FACTORS.length)

  constructor(readonly sinceMs: number) {}

  /** Records a silence that a heartbeat ended. The real detector would have suspected after `toleratedMs`. */
  noteSilence(silentMs: number, usualMs: number, toleratedMs: number): void {
    this.beats += 1
    for (const [at, factor] of SHADOW_FACTORS.entries()) {
      const overMs = silentMs - (usualMs + factor * (toleratedMs - usualMs))
      // The factors ascend, so the remaining thresholds were not exceeded either.
      if (overMs <= 0) return
      this.counts[at]! += 1
      this.sumsMs[at]! += overMs
    }
  }

  noteMistake(durationMs: number): void {
    this.mistakes += 1
    this.mistakenMs += durationMs
  }

  shadows(): Shadow[] {
    return SHADOW_FACTORS.map((factor, at) => ({
      factor,
      mistakes: this.counts[at]!,
      mistakenMs: this.sumsMs[at]!,
    }))
  }
}

/** A small set of results that exercises every section of the report. */
import type { AccuracyResult } from '../../../src/lab/accuracy/result.js'

const NODE_DAYS = 10

/** Builds a result with the given false positives in ten node-days and a detection time of `tdMs`. */
export function result(
  own: Partial<AccuracyResult> & { readonly mistakes: number },
  tdMs = 1000,
): AccuracyResult {
  const { mistakes } = own
  return {
    scenario: 'S0',
    engine: 'A',
    detector: 'fixed',
    threshold: tdMs,
    level: 'link',
    mistakesPerNodeDay: mistakes / NODE_DAYS,
    mistakesLower95: Math.max(0, mistakes - 3) / NODE_DAYS,
    mistakesUpper95: (mistakes + 3) / NODE_DAYS,
    tdP50Ms: tdMs,
    tdP99Ms: 2 * tdMs,
    tmMeanMs: mistakes === 0 ? Number.NaN : 250,
    pA: 1 - mistakes * 1e-6,
    bytesPerNodeSecond: 40,
    tdMeanMs: tdMs,
    nodeDays: NODE_DAYS,
    isDefault: false,
    tdQuantilesMs: Array.from({ length: 101 }, (_, percent) => (tdMs * (50 + percent)) / 100),
    ...own,
  }
}

/** Builds a curve from 1000 false positives per node-day at 0.5 s to none at 8 s. */
function curve(own: Partial<AccuracyResult>, slowdown: number): AccuracyResult[] {
  return [10_000, 1000, 100, 10, 0].map((mistakes, i) =>
    result({ ...own, mistakes, isDefault: i === 3 }, 500 * slowdown * 2 ** i),
  )
}

const PROTOCOLS = { skein: 1, SWIM: 50 }

export const RESULTS: readonly AccuracyResult[] = [
  ...curve({}, 1),
  ...curve({ detector: 'phi-akka' }, 1.2),
  ...curve({ parameters: { loss: 0.01 }, scenario: 'S3' }, 1),
  ...curve({ parameters: { loss: 0.1 }, scenario: 'S3' }, 1.5),
  ...Object.entries(PROTOCOLS).flatMap(([detector, mistakes]) => {
    const own = {
      engine: 'B',
      level: 'cluster',
      detector,
      threshold: Number.NaN,
      isDefault: true,
      isAtBudget: true,
    } as const
    return [
      result({ ...own, scenario: 'S12', mistakes: 0 }, 40 * mistakes),
      ...[1, 8].flatMap((concurrent) =>
        [128, 2048].map((frozenMs) => {
          const parameters = { concurrent, frozenMs, runningMs: 64 }
          const counts = { mistakes: mistakes * concurrent, mistakesAtHealthy: mistakes - 1 }
          return result({ ...own, scenario: 'S7', parameters, ...counts })
        }),
      ),
    ]
  }),
  result(
    {
      engine: 'B',
      level: 'cluster',
      detector: 'skein',
      scenario: 'S12',
      mistakes: 20,
      parameters: { without: 'ownStalls' },
    },
    40,
  ),
  result({ engine: 'C', detector: 'skein', scenario: 'S12', mistakes: 0, isDefault: true }, 60),
]

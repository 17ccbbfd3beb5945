/** The benchmark's results as one HTML file. */
import { renderPage } from '../../report/render-page.js'
import type { AccuracyResult } from '../result.js'
import { resultJson } from '../result-json.js'
import { rateCompared, settingAtRate } from '../summary/curve.js'
import { panelsOf } from '../summary/panel.js'
import type { ReportData } from './report-data.js'

export function accuracyReport({ results, run }: ReportData): string {
  return renderPage({
    title: 'Failure detectors compared',
    name: 'accuracy',
    data: { results: withoutUnusedQuantiles(results).map((result) => JSON.parse(resultJson(result))), run },
  })
}

/** Distributions are drawn of one setting a detector, and would be most of the data. */
function withoutUnusedQuantiles(results: readonly AccuracyResult[]): AccuracyResult[] {
  const drawn = new Set(
    panelsOf(results).flatMap(({ series }) => {
      const rate = rateCompared(series.map(({ settings }) => settings))
      return series.map(({ settings }) => settingAtRate(settings, rate))
    }),
  )
  return results.map((result) => {
    if (drawn.has(result)) return result
    const { tdQuantilesMs: _, ...others } = result
    return others
  })
}

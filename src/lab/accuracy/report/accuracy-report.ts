/** The benchmark's results as one HTML file. */
import { renderPage } from '../../report/render-page.js'
import type { AccuracyResult } from '../result.js'
import { resultJson } from '../result-json.js'
import { panelsOf } from '../summary/panel.js'
import { settingShown } from '../summary/standing.js'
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
    panelsOf(results).flatMap((panel) => panel.series.map((series) => settingShown(panel, series))),
  )
  return results.map((result) => {
    if (drawn.has(result)) return result
    const { tdQuantilesMs: _, ...others } = result
    return others
  })
}

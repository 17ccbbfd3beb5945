/** Renders the accuracy results as one HTML file. */
import { renderPage } from '../../report/render-page.js'
import type { AccuracyResult } from '../result.js'
import { resultJson } from '../result-json.js'
import { panelsOf } from '../summary/panel.js'
import { settingShown } from '../summary/standing.js'
import type { ReportData } from './report-data.js'

export function accuracyReport({ results, ...others }: ReportData): string {
  return renderPage({
    title: 'Failure detectors compared',
    name: 'accuracy',
    data: {
      results: withoutUnusedQuantiles(results).map((result) => JSON.parse(resultJson(result))),
      ...others,
    },
  })
}

/**
 * Keeps quantiles only for the plotted setting of each detector. They would otherwise dominate the file size.
 */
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

/** The entry point of the accuracy report. Fills the sections of `body.html`. */
import { show } from '../../../report/page/drawing.js'
import { embeddedData } from '../../../report/page/embedded-data.js'
import { fillPage } from '../../../report/page/fill-page.js'
import type { ReportData } from '../report-data.js'
import { comparedSections } from './compared-sections.js'
import { drawLegend } from './legend.js'
import { protocolSections } from './protocol-sections.js'
import { resultsTable } from './results.js'
import { inOrder } from './series.js'

export function main(): void {
  const { results, run, conclusion = [] } = embeddedData<ReportData>()
  document.getElementById('conclusion')!.textContent = conclusion.join('\n')

  drawLegend(document.getElementById('legend')!, inOrder(results.map(({ detector }) => detector)))
  const sections = Object.entries({ ...comparedSections(results), ...protocolSections(results) })
  fillPage(run, {
    ...Object.fromEntries(sections.map(([selector, drawings]) => [selector, drawings.map(show)])),
    '#results': [resultsTable(results)],
  })
}

/** The entry point of the accuracy report. Fills the sections of `body.html`. */
import { element } from '../../../../operate/page/element.js'
import { show } from '../../../report/page/drawing.js'
import { embeddedData } from '../../../report/page/embedded-data.js'
import { fillPage } from '../../../report/page/fill-page.js'
import type { ReportData } from '../report-data.js'
import { answerTables, answerText, folded, furtherAnswer } from './answers.js'
import { comparedSections } from './compared-sections.js'
import { drawLegend } from './legend.js'
import { openingPlot } from './opening-plot.js'
import { protocolSections } from './protocol-sections.js'
import { resultsTable } from './results.js'
import { inOrder } from './series.js'

export function main(): void {
  const { results, run, conclusion } = embeddedData<ReportData>()
  drawLegend(document.getElementById('legend')!, inOrder(results.map(({ detector }) => detector)))
  const sections = Object.entries({ ...comparedSections(results), ...protocolSections(results) })
  fillPage(run, {
    ...(conclusion && {
      '#conclusion': answerText(conclusion),
      '#picture': openingPlot(conclusion.plot),
      '#evidence': [...conclusion.input.map((text) => element('p', {}, text)), ...answerTables(conclusion)],
      '#further': conclusion.further.map(furtherAnswer),
    }),
    ...Object.fromEntries(sections.map(([selector, drawings]) => [selector, drawings.map(show)])),
    '#results': [resultsTable(results)],
  })
  for (const section of document.querySelectorAll('section')) {
    const [heading, ...rest] = section.children
    section.replaceChildren(folded(heading!.textContent!, rest))
  }
}

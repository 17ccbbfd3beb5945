/** The entry point of the load report. Fills the sections of `body.html`. */
import { element } from '../../../../operate/page/element.js'
import { type Drawing, show } from '../../../report/page/drawing.js'
import { embeddedData } from '../../../report/page/embedded-data.js'
import { fillPage } from '../../../report/page/fill-page.js'
import { prose } from '../../../report/page/prose.js'
import { COSTS, type CostName, comparableRuns } from '../../growth.js'
import type { LoadResult } from '../../result.js'
import { CALLS_QUESTION, growthSentences } from '../../verdicts/format.js'
import type { LoadReport } from '../report-data.js'
import { COST_LABELS, drawAgreement, drawCost, drawSizes } from './plots.js'
import { costsTable, dilationSection, resultsTable, setupTables } from './results.js'
import { answerCards, limitsTable, verdictText } from './summary.js'
import { timelines } from './timeline.js'
import { callsTables, downedTables, unitsTable, usersDrawings } from './users.js'
import { workTables } from './work.js'

export function main(): void {
  const report = embeddedData<LoadReport>()
  const { run, results, growth, summary } = report

  const scenarios = [...new Set(results.map(({ line }) => line.scenario))].map((scenario) => ({
    scenario,
    results: results.filter(({ line }) => line.scenario === scenario),
  }))

  const sizes = scenarios.map(
    ({ scenario, results }): Drawing => ({
      title: scenario,
      cases: results.map((result) => ({
        name: `${result.line.nodes} nodes`,
        draw: (width) => drawSizes(result, width),
      })),
    }),
  )

  /** Omits scenarios in which no view changed. */
  const agreement = scenarios
    .filter(({ results }) => results.some(({ agreedMs }) => (agreedMs.at(-1) ?? 0) > 0))
    .map(
      ({ scenario, results }): Drawing => ({
        title: scenario,
        cases: [{ name: scenario, draw: (width) => drawAgreement(results, width) }],
      }),
    )

  function costs(): Drawing[] {
    if (growth === undefined) return []
    const last = comparableRuns(results)
    return (Object.keys(growth.exponents) as CostName[]).map((name) => ({
      title: COST_LABELS[name],
      text: `growth exponent ${growth.exponents[name]}`,
      cases: [{ name, draw: (width) => drawCost(name, last.map(pointOf(name)), width) }],
    }))
  }

  function pointOf(name: CostName): (result: LoadResult) => { nodes: number; cost: number } {
    return (result) => ({ nodes: result.line.nodes, cost: COSTS[name](result)! })
  }

  // The cards for detection, failover and calls precede the timeline.
  const leading = summary.answers.findIndex(({ question }) => question === CALLS_QUESTION) + 1
  fillPage(run, {
    '#verdict': [verdictText(summary)],
    '#verdict-notes': summary.notes.map((note) => element('p', {}, ...prose(note))),
    '#story': summary.story.map((text) => element('p', {}, ...prose(text))),
    '#timeline': timelines(results),
    '#answers': answerCards(summary.answers.slice(0, leading)),
    '#further-answers': answerCards(summary.answers.slice(leading)),
    '#dilation': dilationSection(results),
    '#limits': limitsTable(report.verdicts),
    '#users .panels': usersDrawings(results).map(show),
    '#users': callsTables(results),
    '#downed': downedTables(results),
    '#units': unitsTable(results),
    '#sizes .panels': sizes.map(show),
    '#agreement .panels': agreement.map(show),
    '#growth .panels': costs().map(show),
    '#growth': growth === undefined ? [] : [element('p', {}, growthSentences(growth).join(' '))],
    '#work': workTables(results),
    '#results': [...resultsTable(results), ...costsTable(results)],
    '#setup': setupTables(report),
  })
}

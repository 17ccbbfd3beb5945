/**
 * Builds the report sections that compare replayed detectors. The keys of the result are CSS selectors in
 * `body.html`, which `main.ts` fills.
 */
import type { Drawing } from '../../../report/page/drawing.js'
import type { AccuracyResult } from '../../result.js'
import { groupBy } from '../../summary/group.js'
import { conditionsText, type Panel, panelsOf } from '../../summary/panel.js'
import { drawAtRate } from './at-rate.js'
import { distributionsOf, drawDistributions } from './detection-times.js'
import { drawTradeOff, FALSE_POSITIVES, type Measure, SUSPECTED_SHARE, sharedAxis } from './trade-off.js'

export function comparedSections(
  results: readonly AccuracyResult[],
): Readonly<Record<string, readonly Drawing[]>> {
  const panels = panelsOf(results.filter(({ engine }) => engine === 'A'))
  const withDistributions = panelsOf(results).filter((panel) => distributionsOf(panel).length > 0)
  return {
    '#at-rate > div': byScenario(panels, (panel) => panel.case, drawAtRate),
    '#mistakes > div': tradeOffs(panels, FALSE_POSITIVES),
    '#distrust > div': tradeOffs(panels, SUSPECTED_SHARE),
    '#detection-times > div': byScenario(withDistributions, conditionsText, drawDistributions),
  }
}

function tradeOffs(panels: readonly Panel[], measure: Measure): Drawing[] {
  const axis = sharedAxis(panels, measure)
  const nameOf = (panel: Panel): string => panel.case
  return byScenario(panels, nameOf, (panel, width) => drawTradeOff(panel, measure, axis, width))
}

/** Creates one figure per scenario, with a selector for its cases. */
function byScenario(
  panels: readonly Panel[],
  nameOf: (panel: Panel) => string,
  draw: (panel: Panel, width: number) => Element,
): Drawing[] {
  return [...groupBy(panels, ({ scenario }) => scenario)].map(([{ id, title, happens }, scenarioPanels]) => ({
    title: `${id}  ${title}`,
    text: happens,
    cases: scenarioPanels.map((panel) => ({ name: nameOf(panel), draw: (width) => draw(panel, width) })),
  }))
}

export function titleOf({ scenario: { id, title } }: Panel): string {
  return `${id}  ${title}`
}

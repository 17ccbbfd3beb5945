/**
 * Builds the report sections that compare replayed detectors. The keys of the result are CSS selectors in
 * `body.html`, which `main.ts` fills.
 */
import * as Plot from '@observablehq/plot'
import { groupBy } from '../../../report/group.js'
import type { Drawing } from '../../../report/page/drawing.js'
import type { AccuracyResult } from '../../result.js'
import { timeText } from '../../summary/format.js'
import { conditionsText, type Panel, panelsOf } from '../../summary/panel.js'
import { settingShown } from '../../summary/standing.js'
import { drawAtRate } from './at-rate.js'
import { horizontalAxis, timeAxis } from './axes.js'
import { lineOf } from './series.js'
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

// Plots the cumulative distribution of detection times.

interface Point {
  readonly detector: string
  readonly timeMs: number
  readonly share: number
}

/** Selects detectors at an equal false-positive rate, and protocols at an equal message rate. */
function distributionsOf(panel: Panel): Point[][] {
  return panel.series
    .map((series) =>
      (settingShown(panel, series)?.tdQuantilesMs ?? []).map((timeMs, i, { length }) => ({
        detector: series.detector,
        timeMs,
        share: i / (length - 1),
      })),
    )
    .filter((points) => points.length > 0)
}

function drawDistributions(panel: Panel, width: number): Element {
  const curves = distributionsOf(panel)
  const all = curves.flat()
  const x = timeAxis(
    all.map(({ timeMs }) => timeMs),
    width,
  )
  return Plot.plot({
    width,
    height: Math.round(Math.min(280, Math.max(220, width * 0.65))),
    marginLeft: 46,
    marginTop: 26,
    marginBottom: 34,
    ariaLabel: `${panel.scenario.title}: share of crashes detected, against time`,
    x,
    y: { domain: [0, 100], label: '↑ % of all crashes detected', grid: true, percent: true, ticks: 5 },
    marks: [
      horizontalAxis(x, timeText, 'time since the crash'),
      curves.map((points) =>
        Plot.line(points, { ...lineOf(points[0]!.detector), x: 'timeMs', y: 'share', clip: true }),
      ),
      Plot.tip(
        all,
        Plot.pointer({
          x: 'timeMs',
          y: 'share',
          title: ({ detector, timeMs, share }: Point) =>
            `${detector}: ${Math.round(100 * share)} % within ${timeText(timeMs)}`,
          fontSize: 12,
        }),
      ),
    ],
  })
}

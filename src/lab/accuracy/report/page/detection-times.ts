/** Plots the cumulative distribution of detection times. */
import * as Plot from '@observablehq/plot'
import { timeText } from '../../summary/format.js'
import type { Panel } from '../../summary/panel.js'
import { settingShown } from '../../summary/standing.js'
import { horizontalAxis, timeAxis } from './axes.js'
import { classOf, styleOf } from './series.js'

interface Point {
  readonly detector: string
  readonly timeMs: number
  readonly share: number
}

/** Selects detectors at an equal false-positive rate, and protocols at an equal message rate. */
export function distributionsOf(panel: Panel): Point[][] {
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

export function drawDistributions(panel: Panel, width: number): Element {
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
      curves.map((points) => {
        const [{ detector }] = points as [Point]
        const { colour, dashes } = styleOf(detector)
        return Plot.line(points, {
          x: 'timeMs',
          y: 'share',
          stroke: colour,
          strokeWidth: 1.75,
          strokeDasharray: dashes,
          clip: true,
          className: `series ${classOf(detector)}`,
        })
      }),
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

/** Plots each detector's detection time and confidence interval at an equal false-positive rate. */
import * as Plot from '@observablehq/plot'
import { detectionMs, type TimeAtRate } from '../../summary/curve.js'
import {
  atRateText,
  countText,
  falsePositivesText,
  settingsText,
  timeText,
  withinText,
} from '../../summary/format.js'
import type { Panel } from '../../summary/panel.js'
import { rateOf, type Standing, standingsOf } from '../../summary/standing.js'
import { horizontalAxis, timeAxis } from './axes.js'
import { intervalOf, lineOf, markerOf } from './series.js'

const ROW_HEIGHT = 19
const CHARACTER_WIDTH = 6.4
const FIGURES_WIDTH = 88

interface Row {
  readonly name: string
  readonly detector: string
  readonly time: TimeAtRate
  /** The detection time at the default threshold. NaN in a tuned row. */
  readonly defaultMs: number
  readonly text: string
  readonly title: string
}

export function drawAtRate(panel: Panel, width: number): Element {
  const rows = standingsOf(panel).flatMap(rowsOf)
  const marginLeft = 12 + CHARACTER_WIDTH * Math.max(...rows.map(({ name }) => name.length))
  const x = timeAxis(
    rows.flatMap(({ time, defaultMs }) => [
      time.ms,
      time.upperMs,
      Math.min(time.lowerMs, time.slowestMs),
      defaultMs,
    ]),
    width - marginLeft - FIGURES_WIDTH,
  )
  const label = `detection time at ${countText(rateOf(panel))} false positives/day`
  const clampToAxis = (ms: number): number => Math.min(Math.max(ms, x.domain[0]), x.domain[1])
  return Plot.plot({
    width,
    height: rows.length * ROW_HEIGHT + 46,
    marginLeft,
    marginRight: FIGURES_WIDTH,
    marginTop: 40,
    marginBottom: 6,
    ariaLabel: `${panel.scenario.title}: ${label}`,
    x: { ...x, grid: true },
    y: { domain: rows.map(({ name }) => name), label: null, tickSize: 0 },
    marks: [
      horizontalAxis(x, timeText, label, 'top'),
      rows.map((row) => marksOf(row, clampToAxis)),
      Plot.text(rows, {
        y: 'name',
        text: 'text',
        frameAnchor: 'right',
        textAnchor: 'end',
        dx: FIGURES_WIDTH - 2,
      }),
      Plot.tip(rows, Plot.pointerY({ y: 'name', title: 'title', fontSize: 12 })),
    ],
  })
}

function marksOf(
  { name, detector, time, defaultMs }: Row,
  clampToAxis: (ms: number) => number,
): Plot.Markish[] {
  const { className } = lineOf(detector)
  const y = () => name
  const [x1, x2, x] = [time.lowerMs, time.upperMs, time.ms].map(clampToAxis)
  const usual = defaultMs > 0 ? [clampToAxis(defaultMs)] : []
  const reached = time.ms > 0 ? [{ x, isBound: time.edge !== undefined }] : []
  return [
    Plot.tickX(usual, { x: Number, y, stroke: 'var(--muted)', inset: 3, className }),
    Plot.ruleY(Number.isFinite(time.lowerMs) ? [time] : [], { ...intervalOf(detector), x1: x1!, x2: x2!, y }),
    Plot.dot(reached, { ...markerOf(detector), x: 'x', y, r: 4.5 }),
  ]
}

/** Returns a row for the default settings, and one for the best other settings if they are faster. */
function rowsOf({ series, usual, best, bestCurve, isWinner }: Standing): Row[] {
  const { detector, standard, settings } = series
  const row = (name: string, time: TimeAtRate, curve: typeof settings, isBest: boolean): Row => ({
    name,
    detector,
    time,
    defaultMs: curve === settings ? detectionMs(standard) : Number.NaN,
    text: `${isBest ? 'best: ' : ''}${atRateText(time).replace('<=', '≤')}`,
    title: [
      [detector, settingsText(curve[0]!)].filter(Boolean).join(', '),
      `${atRateText(time)}; confidence interval: ${withinText(time)}`,
      `threshold ${standard.threshold}: ${timeText(detectionMs(standard))}, ${falsePositivesText(standard)} false positives per day`,
    ].join('\n'),
  })
  if (bestCurve === settings) return [row(detector, usual, settings, isWinner)]
  return [row(detector, usual, settings, false), row(`${detector}, tuned`, best, bestCurve, isWinner)]
}

/** What a detector pays for being faster: a panel for each scenario, a curve for each detector. */
import * as Plot from '@observablehq/plot'
import type { AccuracyResult } from '../../result.js'
import { detectionMs, rateShown } from '../../summary/curve.js'
import type { Panel, Series } from '../../summary/panel.js'
import { standingsOf } from '../../summary/standing.js'
import { countText, mistakesText, settingsText, shareText, timeText } from '../../summary/words.js'
import { type Domain, horizontalAxis, type LogAxis, logAxis, timeAxis } from './axes.js'
import { classOf, lookOf } from './series.js'

/** What is drawn upwards. */
export interface Measure {
  readonly label: string
  measured(result: AccuracyResult): number
  /** The upper end of its 95 % interval; NaN without one. */
  upper(result: AccuracyResult): number
  tick(value: number): string
  /** What is worth drawing. */
  readonly bounds: Domain
  /** Drawn as a line. */
  readonly reference?: number
}

export const MISTAKES: Measure = {
  label: 'mistakes a node and day',
  measured: rateShown,
  upper: ({ mistakesUpper95 }) => mistakesUpper95,
  tick: countText,
  bounds: [0.001, 100_000],
  reference: 1,
}

/** Query accuracy is all nines: what it lacks can be seen. */
export const DISTRUST: Measure = {
  label: 'of the time a living peer is suspected',
  measured: ({ pA }) => 1 - pA,
  upper: () => Number.NaN,
  tick: (value) => `${countText(100 * value)} %`,
  bounds: [1e-8, 1],
}

/** Of a label at the axis. */
const LETTER_PX = 7

interface Point {
  readonly result: AccuracyResult
  readonly detector: string
  readonly x: number
  readonly y: number
  readonly upper: number
  readonly isStandard: boolean
  /** No mistake was seen: the point is a bound. */
  readonly isBound: boolean
}

/** The same for all panels, so that they can be compared. */
export function sharedAxis(panels: readonly Panel[], { measured, bounds }: Measure): LogAxis {
  return logAxis(
    panels.flatMap(({ series }) => series.flatMap(({ settings }) => settings.map(measured))),
    6,
    bounds,
  )
}

export function drawTradeOff(panel: Panel, measure: Measure, axis: LogAxis, width: number): Element {
  const curves = standingsOf(panel).flatMap(({ series, bestCurve }) =>
    [...new Set([series.settings, bestCurve])].map((settings) => pointsOf({ ...series, settings }, measure)),
  )
  const x = timeAxis(
    curves.flat().map((point) => point.x),
    width,
  )
  const isInside = (point: Point): boolean =>
    point.x <= x.domain[1] && point.y >= axis.domain[0] && point.y <= axis.domain[1]
  return Plot.plot({
    width,
    height: Math.round(Math.min(300, Math.max(230, width * 0.7))),
    marginLeft: Math.max(54, 10 + LETTER_PX * measure.tick(axis.domain[0]).length),
    marginTop: 26,
    marginBottom: 34,
    ariaLabel: `${panel.scenario.title}: ${measure.label}, against mean detection time`,
    x,
    y: { ...axis, label: `↑ ${measure.label}`, grid: true, tickFormat: measure.tick },
    marks: [
      horizontalAxis(x, timeText, 'mean detection time'),
      Plot.ruleY(referencesOf(measure, axis), { stroke: 'var(--muted)' }),
      curves.map((points) => curveMarks(points, isInside)),
      Plot.tip(
        curves.flat().filter(isInside),
        Plot.pointer({ x: 'x', y: 'y', title: titleOf, fontSize: 12 }),
      ),
    ],
  })
}

function referencesOf({ reference }: Measure, { domain: [from, until] }: LogAxis): readonly number[] {
  return reference !== undefined && reference >= from && reference <= until ? [reference] : []
}

function pointsOf({ detector, settings, standard }: Series, { measured, upper }: Measure): Point[] {
  return settings
    .map((result) => ({
      result,
      detector,
      x: detectionMs(result),
      y: measured(result),
      upper: upper(result),
      isStandard: result === standard,
      isBound: result.mistakesPerNodeDay === 0,
    }))
    .filter(({ x, y }) => x > 0 && y > 0)
}

function curveMarks(points: readonly Point[], isInside: (point: Point) => boolean): Plot.Markish[] {
  const [first] = points
  if (first === undefined) return []
  const { colour, mark, dashes } = lookOf(first.detector)
  const className = `series ${classOf(first.detector)}`
  const standards = points.filter((point) => point.isStandard && isInside(point))
  const seen = points.filter(({ isBound }) => !isBound)
  const unseen = points.filter(({ isBound }) => isBound)
  const at = { x: 'x', y: 'y', stroke: colour, className, clip: true } as const
  return [
    // Shown when the detector is pointed out: a dozen bands would hide each other.
    Plot.areaY(seen, {
      x: 'x',
      y1: 'y',
      y2: 'upper',
      fill: colour,
      fillOpacity: 0.15,
      className: `band ${className}`,
      clip: true,
    }),
    Plot.line(seen, {
      ...at,
      strokeWidth: points.some(({ isStandard }) => isStandard) ? 1.75 : 1,
      strokeDasharray: dashes,
    }),
    // Not joined to what was seen: it would rise where mistakes end.
    Plot.line(unseen, { ...at, strokeWidth: 1, strokeOpacity: 0.5 }),
    Plot.ruleX(standards, { x: 'x', y1: 'y', y2: 'upper', stroke: colour, className, clip: true }),
    Plot.dot(standards, {
      ...at,
      clip: false,
      symbol: mark,
      r: 5,
      fill: ({ isBound }: Point) => (isBound ? 'var(--page)' : colour),
      stroke: ({ isBound }: Point) => (isBound ? colour : 'var(--page)'),
    }),
  ]
}

function titleOf({ result, detector, isStandard }: Point): string {
  const setting = Number.isNaN(result.threshold) ? '' : `, threshold ${countText(result.threshold)}`
  return [
    [`${detector}${setting}`, settingsText(result), isStandard ? 'default' : ''].filter(Boolean).join(', '),
    `detects in ${timeText(detectionMs(result))} on average, 99 % in ${timeText(result.tdP99Ms)}`,
    `${mistakesText(result)} mistakes a node and day, at most ${countText(result.mistakesUpper95)}`,
    `trusts a living peer ${shareText(result.pA)} of the time`,
  ].join('\n')
}

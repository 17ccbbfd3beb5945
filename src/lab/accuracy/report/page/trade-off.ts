/** Plots accuracy against detection time, with one curve per detector. */
import * as Plot from '@observablehq/plot'
import type { AccuracyResult } from '../../result.js'
import { detectionMs, rateShown } from '../../summary/curve.js'
import { countText, falsePositivesText, settingsText, shareText, timeText } from '../../summary/format.js'
import type { Panel, Series } from '../../summary/panel.js'
import { standingsOf } from '../../summary/standing.js'
import { type Domain, horizontalAxis, type LogAxis, logAxis, timeAxis } from './axes.js'
import { lineOf, markerOf } from './series.js'

/** The metric on the y axis. */
export interface Measure {
  readonly label: string
  measured(result: AccuracyResult): number
  /** The upper end of its 95 % interval; NaN without one. */
  upper(result: AccuracyResult): number
  tick(value: number): string
  /** Values outside this range are not plotted. */
  readonly bounds: Domain
  /** The position of a horizontal reference line. */
  readonly reference?: number
}

export const FALSE_POSITIVES: Measure = {
  label: 'false positives per node-day',
  measured: rateShown,
  upper: ({ mistakesUpper95 }) => mistakesUpper95,
  tick: countText,
  bounds: [0.001, 100_000],
  reference: 1,
}

/** Plots 1 - P_A, because query accuracy itself is too close to 1 to compare. */
export const SUSPECTED_SHARE: Measure = {
  label: 'share of time a live peer is suspected',
  measured: ({ pA }) => 1 - pA,
  upper: () => Number.NaN,
  tick: (value) => `${countText(100 * value)} %`,
  bounds: [1e-8, 1],
}

/** Character width of an axis label. */
const LETTER_PX = 7

interface Point {
  readonly result: AccuracyResult
  readonly detector: string
  readonly x: number
  readonly y: number
  readonly upper: number
  readonly isStandard: boolean
  /** True if no false positive was observed, so that the point is an upper bound. */
  readonly isBound: boolean
}

/** Builds one y axis for all panels, so that they are comparable. */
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
  const { stroke: colour, strokeDasharray: dashes, className } = lineOf(first.detector)
  const defaultPoints = points.filter((point) => point.isStandard && isInside(point))
  const observedPoints = points.filter(({ isBound }) => !isBound)
  const boundPoints = points.filter(({ isBound }) => isBound)
  const at = { x: 'x', y: 'y', stroke: colour, className, clip: true } as const
  return [
    // The confidence band appears only when highlighted, because a dozen bands would overlap.
    Plot.areaY(observedPoints, {
      x: 'x',
      y1: 'y',
      y2: 'upper',
      fill: colour,
      fillOpacity: 0.15,
      className: `band ${className}`,
      clip: true,
    }),
    Plot.line(observedPoints, {
      ...at,
      strokeWidth: points.some(({ isStandard }) => isStandard) ? 1.75 : 1,
      strokeDasharray: dashes,
    }),
    // Upper bounds get a separate line. A joined curve would appear to rise where false positives end.
    Plot.line(boundPoints, { ...at, strokeWidth: 1, strokeOpacity: 0.5 }),
    Plot.ruleX(defaultPoints, { x: 'x', y1: 'y', y2: 'upper', stroke: colour, className, clip: true }),
    Plot.dot(defaultPoints, { ...markerOf(first.detector), x: 'x', y: 'y' }),
  ]
}

function titleOf({ result, detector, isStandard }: Point): string {
  const setting = Number.isNaN(result.threshold) ? '' : `, threshold ${countText(result.threshold)}`
  return [
    [`${detector}${setting}`, settingsText(result), isStandard ? 'default' : ''].filter(Boolean).join(', '),
    `detection time: mean ${timeText(detectionMs(result))}, p99 ${timeText(result.tdP99Ms)}`,
    `${falsePositivesText(result)} false positives per node-day (upper bound ${countText(result.mistakesUpper95)})`,
    `query accuracy: ${shareText(result.pA)}`,
  ].join('\n')
}

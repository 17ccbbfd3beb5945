/**
 * Plots the false positives of scenario S7 (CPU starvation), in which some nodes alternate between paused and
 * running. One plot varies the number of starved nodes (`concurrent`). A heat map varies the two durations.
 */
import * as Plot from '@observablehq/plot'
import type { AccuracyResult } from '../../result.js'
import { rateShown } from '../../summary/curve.js'
import { countText, falsePositivesText, timeText } from '../../summary/format.js'
import { groupBy } from '../../summary/group.js'
import { pool } from '../../summary/pool.js'
import { logAxis } from './axes.js'
import { classOf, styleOf } from './series.js'

interface Step {
  readonly detector: string
  readonly concurrent: number
  readonly rate: number
  /** True if no false positive was observed, so that `rate` is an upper bound. */
  readonly isBound: boolean
  readonly title: string
}

export function drawByConcurrency(results: readonly AccuracyResult[], width: number): Element {
  const steps = stepsOf(results)
  const rates = steps.map(({ rate }) => rate)
  const numbers = [...new Set(steps.map(({ concurrent }) => concurrent))].sort((a, b) => a - b)
  const label = 'false positives per node-day'
  return Plot.plot({
    width,
    height: 290,
    marginLeft: 50,
    marginTop: 26,
    marginBottom: 34,
    ariaLabel: `${label}, against the number of starved nodes`,
    x: { type: 'point', domain: numbers, label: 'starved nodes →' },
    y: { ...logAxis(rates, 6), label: `↑ ${label}`, grid: true, tickFormat: countText },
    marks: [
      [...groupBy(steps, ({ detector }) => detector)].map(([detector, own]) => curveOf(detector, own)),
      Plot.tip(steps, Plot.pointer({ x: 'concurrent', y: 'rate', title: 'title', fontSize: 12 })),
    ],
  })
}

function stepsOf(results: readonly AccuracyResult[]): Step[] {
  const groups = groupBy(results, ({ detector, parameters }) => `${detector} ${parameters?.['concurrent']}`)
  return [...groups.values()]
    .map((own) => {
      const result = pool(own)
      const concurrent = Number(own[0].parameters?.['concurrent'])
      return {
        detector: result.detector,
        concurrent,
        rate: rateShown(result),
        isBound: result.mistakesPerNodeDay === 0,
        title: `${result.detector}, ${concurrent} starved: ${falsePositivesText(result)} per node-day`,
      }
    })
    .sort((a, b) => a.concurrent - b.concurrent)
}

function curveOf(detector: string, steps: readonly Step[]): Plot.Markish[] {
  const { colour, mark, dashes } = styleOf(detector)
  const at = { x: 'concurrent', y: 'rate', className: `series ${classOf(detector)}` } as const
  return [
    Plot.line(steps, { ...at, stroke: colour, strokeWidth: 1.75, strokeDasharray: dashes }),
    Plot.dot(steps, {
      ...at,
      symbol: mark,
      r: 5,
      fill: ({ isBound }: Step) => (isBound ? 'var(--page)' : colour),
      stroke: ({ isBound }: Step) => (isBound ? colour : 'var(--page)'),
    }),
  ]
}

/** Draws one detector's heat map by pause and run length. The darkest shade is `rateMax`. */
export function drawTurns(results: readonly AccuracyResult[], rateMax: number, width: number): Element {
  const cells = turnsOf(results).map((result) => ({
    ...result.parameters,
    shade: Math.log1p(result.mistakesPerNodeDay) / Math.log1p(rateMax),
    text: falsePositivesText(result),
  }))
  const at = { x: 'frozenMs', y: 'runningMs' } as const
  return Plot.plot({
    width,
    height: 210,
    marginLeft: 56,
    marginTop: 26,
    marginBottom: 34,
    padding: 0.05,
    ariaLabel: 'false positives per node-day, by pause and run length',
    x: { type: 'band', label: 'paused for →', tickFormat: timeText },
    y: { type: 'band', label: '↑ then running for', tickFormat: timeText, reverse: true, labelAnchor: 'top' },
    opacity: { domain: [0, 1], range: [0.07, 1] },
    marks: [
      Plot.cell(cells, { ...at, fill: 'var(--heat)', fillOpacity: 'shade' }),
      Plot.text(cells, {
        ...at,
        text: 'text',
        fill: ({ shade }) => (shade > 0.5 ? 'var(--page)' : 'var(--text)'),
      }),
    ],
  })
}

/** Pools the results for each combination of pause and run length. */
export function turnsOf(results: readonly AccuracyResult[]): AccuracyResult[] {
  const groups = groupBy(
    results,
    ({ parameters }) => `${parameters?.['frozenMs']} ${parameters?.['runningMs']}`,
  )
  return [...groups.values()].map((own) => ({ ...pool(own), parameters: own[0].parameters ?? {} }))
}

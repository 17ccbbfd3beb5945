/** Builds the report sections on protocols: rankings, CPU starvation and ablations. */
import * as Plot from '@observablehq/plot'
import { groupBy } from '../../../report/group.js'
import type { Case, Drawing } from '../../../report/page/drawing.js'
import type { AccuracyResult } from '../../result.js'
import { detectionMs, rateShown } from '../../summary/curve.js'
import {
  countText,
  falsePositivesText,
  meanDetectionText,
  settingsText,
  timeText,
  wordsOf,
} from '../../summary/format.js'
import { conditionsText, type Panel, panelsOf, type Series, widestViews } from '../../summary/panel.js'
import { atHealthy, pool } from '../../summary/pool.js'
import { atBudget, bestAtBudget, winnerOf } from '../../summary/standing.js'
import { horizontalAxis, logAxis } from './axes.js'
import { titleOf } from './compared-sections.js'
import { drawRankings, type RankedValue, type Ranking } from './ranking.js'
import { lineOf, markerOf } from './series.js'

export function protocolSections(
  results: readonly AccuracyResult[],
): Readonly<Record<string, readonly Drawing[]>> {
  const panels = panelsOf(results.filter(({ engine }) => engine !== 'A'))
  const starved = results.filter(
    ({ scenario, isAtBudget, settings, parameters = {} }) =>
      scenario === 'S7' && isAtBudget === true && settings === undefined && !('without' in parameters),
  )
  return {
    '#protocols > div': rankings(widestViews(panels)),
    '#starvation > .pair': byConcurrency(starved),
    '#starvation > .cells': pauseHeatMaps(starved),
    '#ablation > div': ablationDrawings(panels),
  }
}

type SettingOf = (series: Series) => AccuracyResult | undefined

/** Shows the equal-cost comparison first. Each view includes only the runs that match its label. */
function rankings(panels: readonly Panel[]): Drawing[] {
  const view = (name: string, settingOf: SettingOf, labelsWinner = false): Case[] => {
    const shown = panels.filter(({ series }) => series.some((own) => settingOf(own) !== undefined))
    const names = shown.map((panel) => {
      const winner = labelsWinner ? winnerOf(panel) : undefined
      const best = winner === undefined ? '' : ` (best: ${winner.detector})`
      return { name: titleOf(panel) + best, detail: conditionsText(panel) }
    })
    const figures = rankingsAt(shown, settingOf)
    return shown.length === 0 ? [] : [{ name, draw: (width) => drawRankings(names, figures, width) }]
  }
  const cases = [
    ...view('equal message rate, default settings', atBudget),
    ...view('equal message rate, best settings', bestAtBudget, true),
    ...view('published defaults, unequal message rates', ({ standard }) => standard),
  ]
  return cases.length === 0 ? [] : [{ title: '', cases }]
}

type Figure = Pick<RankedValue, 'value' | 'lower' | 'upper' | 'isBound'>

function rankingsAt(panels: readonly Panel[], settingOf: SettingOf): Ranking[] {
  const ranking = (
    label: string,
    tick: Ranking['tick'],
    figureOf: (result: AccuracyResult) => Figure,
  ): Ranking => {
    const values = panels.flatMap(({ series }, row) =>
      series
        .flatMap((own) => settingOf(own) ?? [])
        .map((result) => ({ row, detector: result.detector, title: tipOf(result), ...figureOf(result) })),
    )
    return { label, tick, values: values.filter(({ value }) => value > 0) }
  }
  return [
    ranking('mean detection time', timeText, (result) => ({
      value: detectionMs(result),
      lower: result.tdMeanLowerMs,
      upper: result.tdMeanUpperMs,
    })),
    ranking('false positives per node-day', countText, (result) =>
      result.mistakesPerNodeDay === 0
        ? { value: rateShown(result), isBound: true }
        : { value: rateShown(result), lower: result.mistakesLower95, upper: result.mistakesUpper95 },
    ),
    ranking('bytes/s per node', countText, ({ bytesPerNodeSecond }) => ({
      value: bytesPerNodeSecond,
    })),
  ].filter(({ values }) => values.length > 0)
}

function tipOf(result: AccuracyResult): string {
  const { detector, mistakesUpper95, messagesPerNodeSecond = Number.NaN, bytesPerNodeSecond } = result
  return [
    [detector, settingsText(result)].filter(Boolean).join(', '),
    `detection: ${meanDetectionText(result)}`,
    `${falsePositivesText(result)} false positives per node-day (upper bound ${countText(mistakesUpper95)})`,
    `${countText(messagesPerNodeSecond)} messages/s and ${countText(bytesPerNodeSecond)} bytes/s per node`,
  ].join('\n')
}

function byConcurrency(results: readonly AccuracyResult[]): Drawing[] {
  const healthy = results.filter(({ mistakesAtHealthy }) => mistakesAtHealthy !== undefined).map(atHealthy)
  return [
    { title: 'All false positives', own: results },
    { title: 'Reported by healthy nodes', own: healthy },
  ]
    .filter(({ own }) => own.length > 0)
    .map(({ title, own }) => ({
      title,
      cases: [{ name: '', draw: (width) => drawByConcurrency(own, width) }],
    }))
}

function pauseHeatMaps(results: readonly AccuracyResult[]): Drawing[] {
  const detectors = [...groupBy(results, ({ detector }) => detector)]
  const rates = detectors.flatMap(([, own]) =>
    turnsOf(own).map(({ mistakesPerNodeDay }) => mistakesPerNodeDay),
  )
  const rateMax = Math.max(...rates)
  return detectors.map(([title, own]) => ({
    title,
    cases: [{ name: '', draw: (width) => drawTurns(own, rateMax, width) }],
  }))
}

function ablationDrawings(panels: readonly Panel[]): Drawing[] {
  return panels.flatMap((panel) =>
    panel.series
      .filter(({ ablations }) => ablations.length > 0)
      .map((series) => ({
        title: titleOf(panel),
        text: conditionsText(panel),
        cases: [FALSE_POSITIVES, DETECTION_TIME]
          .filter(({ measured }) => measured(series.standard) > 0)
          .map((loss) => ({ name: loss.label, draw: (width: number) => drawAblation(series, loss, width) })),
      })),
  )
}

/** A metric to compare, with its formatting. */
interface Loss {
  readonly label: string
  measured(result: AccuracyResult): number
  text(value: number): string
}

const FALSE_POSITIVES: Loss = {
  label: 'false positives per node-day',
  measured: rateShown,
  text: countText,
}
const DETECTION_TIME: Loss = { label: 'mean detection time', measured: detectionMs, text: timeText }

const ROW_HEIGHT = 30

/**
 * Plots the effect of disabling each detection feature. Each bar runs from the result with all features to
 * the result without one.
 */
function drawAblation({ detector, standard, ablations }: Series, metric: Loss, width: number): Element {
  const baseline = metric.measured(standard)
  const bars = ablations
    .map((result) => ({
      part: wordsOf(String(result.parameters?.['without'])),
      value: metric.measured(result),
    }))
    .sort((a, b) => b.value - a.value)
  const axis = logAxis([baseline, ...bars.map(({ value }) => value)], Math.floor(width / 90))
  return Plot.plot({
    width,
    height: bars.length * ROW_HEIGHT + 56,
    marginLeft: 130,
    marginRight: 56,
    marginTop: 40,
    marginBottom: 10,
    ariaLabel: `${metric.label} without each feature of ${detector}`,
    x: { ...axis, grid: true },
    y: { domain: bars.map(({ part }) => part), label: null, padding: 0.35 },
    marks: [
      horizontalAxis(axis, metric.text, metric.label, 'top'),
      Plot.barX(bars, { y: 'part', x1: baseline, x2: 'value', fill: 'var(--skein)' }),
      Plot.ruleX([baseline], { stroke: 'var(--text)', strokeWidth: 1.5 }),
      Plot.text(bars, {
        y: 'part',
        x: ({ value }) => Math.max(value, baseline),
        text: ({ value }) => metric.text(value),
        textAnchor: 'start',
        dx: 6,
      }),
    ],
  })
}

// Plots the false positives of scenario S7 (CPU starvation), in which some nodes alternate between paused and
// running. One plot varies the number of starved nodes (`concurrent`). A heat map varies the two durations.

interface Step {
  readonly detector: string
  readonly concurrent: number
  readonly rate: number
  /** True if no false positive was observed, so that `rate` is an upper bound. */
  readonly isBound: boolean
  readonly title: string
}

function drawByConcurrency(results: readonly AccuracyResult[], width: number): Element {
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
  const at = { x: 'concurrent', y: 'rate' } as const
  return [Plot.line(steps, { ...lineOf(detector), ...at }), Plot.dot(steps, { ...markerOf(detector), ...at })]
}

/** Draws one detector's heat map by pause and run length. The darkest shade is `rateMax`. */
function drawTurns(results: readonly AccuracyResult[], rateMax: number, width: number): Element {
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
function turnsOf(results: readonly AccuracyResult[]): AccuracyResult[] {
  const groups = groupBy(
    results,
    ({ parameters }) => `${parameters?.['frozenMs']} ${parameters?.['runningMs']}`,
  )
  return [...groups.values()].map((own) => ({ ...pool(own), parameters: own[0].parameters ?? {} }))
}

/**
 * Plots the effect of disabling each detection feature. Each bar runs from the result with all features to
 * the result without one.
 */
import * as Plot from '@observablehq/plot'
import type { AccuracyResult } from '../../result.js'
import { detectionMs, rateShown } from '../../summary/curve.js'
import { countText, timeText, wordsOf } from '../../summary/format.js'
import type { Series } from '../../summary/panel.js'
import { horizontalAxis, logAxis } from './axes.js'

/** A metric to compare, with its formatting. */
export interface Loss {
  readonly label: string
  measured(result: AccuracyResult): number
  text(value: number): string
}

export const FALSE_POSITIVES: Loss = {
  label: 'false positives per node-day',
  measured: rateShown,
  text: countText,
}
export const DETECTION_TIME: Loss = { label: 'mean detection time', measured: detectionMs, text: timeText }

const ROW_HEIGHT = 30

export function drawAblation(
  { detector, standard, ablations }: Series,
  metric: Loss,
  width: number,
): Element {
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

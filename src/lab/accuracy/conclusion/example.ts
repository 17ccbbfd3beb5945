/** Illustrates a ranking with one of its cases: a sentence with the figures, and the lines of a plot. */
import type { AccuracyResult } from '../result.js'
import { detectionMs, rateShown, settingAtRate, usableSettings } from '../summary/curve.js'
import { atRateText, countText, falsePositivesText, settingsText, timeText } from '../summary/format.js'
import type { Panel } from '../summary/panel.js'
import { bestAtBudget, rateOf, standingsOf } from '../summary/standing.js'
import { thresholdText } from '../summary/threshold.js'
import { ALL_OF, type Line, type Point, type TradeOff } from './answer.js'

/** With more lines, only those that the conclusion names get a label. */
const LABELS_MAX = 6

/** True if the case has a mean detection time, and not only a bound, for each of `names`. */
export function hasTimes(panel: Panel, names: readonly string[]): boolean {
  const timed =
    panel.engine === 'A'
      ? standingsOf(panel).flatMap(({ series, best }) => (best.edge === undefined ? series.detector : []))
      : timedRuns(panel).map(({ detector }) => detector)
  return names.every((name) => timed.includes(name))
}

/** States what the first of `names` costs, beside the others. Empty if the case has no figure for it. */
export function costText(panel: Panel, names: readonly string[]): string[] {
  const place = panel.scenario.id === 'trace' ? 'On this trace' : `In the case "${caseName(panel)}"`
  if (panel.engine !== 'A') {
    const run = timedRuns(panel).find(({ detector }) => detector === names[0])
    if (run === undefined) return []
    const tuning = settingsText(run) && ` and ${settingsText(run)}`
    return [
      `${place}, with a probe every ${timeText(run.threshold)}${tuning}, "${run.detector}" detects a failure in a mean of ${timeText(detectionMs(run))}, has ${inWords(falsePositivesText(run))} false positives per node and day, and sends ${countText(run.bytesPerNodeSecond)} bytes/s.`,
    ]
  }
  const rate = rateOf(panel)
  const standings = standingsOf(panel)
  const times = names
    .flatMap((name) => standings.filter(({ series }) => series.detector === name))
    .filter(({ best }) => /\d/.test(atRateText(best)))
    .map(({ series, best, bestCurve }, i) => {
      const setting = i === 0 && best.edge !== 'slowest' ? settingAtRate(bestCurve, rate) : undefined
      const how =
        setting && [`threshold ${thresholdText(setting)} or more`, settingsText(setting)].filter(Boolean)
      const within = how === undefined ? '' : ` (${how.join(', ')})`
      return `${inWords(atRateText(best))} for "${series.detector}"${within}`
    })
  const perDay = `${countText(rate)} false positive${rate === 1 ? '' : 's'} per day`
  return times.length === 0
    ? []
    : [`${place}, at ${perDay}, the mean detection time is ${ALL_OF.format(times)}.`]
}

export interface Roles {
  readonly named: readonly string[]
  readonly owns: readonly string[]
  readonly recommended: string | undefined
}

export function tradeOffOf(panel: Panel, { named, owns, recommended }: Roles): TradeOff {
  const isReplay = panel.engine === 'A'
  const curves = isReplay
    ? standingsOf(panel).map(({ bestCurve }) => untilNoMistakes(usableSettings(bestCurve)))
    : timedRuns(panel).map((run) => [run])
  const lines = curves.flatMap((curve): Line[] => {
    const points = curve.map((result) => pointOf(result, curve.length === 1))
    const detector = curve[0]?.detector
    if (detector === undefined) return []
    const roles = [owns.includes(detector) && 'yours', detector === recommended && 'recommended'].filter(
      Boolean,
    )
    const isLabelled = curves.length <= LABELS_MAX || named.includes(detector)
    const label = roles.length === 0 ? detector : `${detector} (${roles.join(', ')})`
    return [{ detector, label: isLabelled ? label : undefined, isStressed: roles.length > 0, points }]
  })
  const unlabelled = lines.filter(({ label }) => label === undefined).length
  const hasBounds = curves.flat().some(({ mistakesPerNodeDay }) => mistakesPerNodeDay === 0)
  return {
    title: `Detection time against false positives: ${caseName(panel)}`,
    note: [
      'Lower left is better.',
      isReplay ? 'Each line is one detector, at rising thresholds.' : 'All send at the same rate.',
      ...(unlabelled > 0 ? [`The faint lines are the other ${unlabelled}.`] : []),
      ...(hasBounds ? ['A hollow marker is an upper bound: no false positive was observed.'] : []),
    ].join(' '),
    timeLabel: 'mean detection time',
    countLabel: `false positives per ${isReplay ? 'link' : 'node'} and day`,
    isRate: true,
    ...(isReplay && { rate: rateOf(panel) }),
    lines,
  }
}

export function pointOf(result: AccuracyResult, isMarked: boolean): Point {
  const marker = result.mistakesPerNodeDay === 0 ? 'hollow' : isMarked ? 'filled' : undefined
  return { ms: detectionMs(result), count: rateShown(result), marker }
}

/** Further settings without a false positive would only repeat the same bound. */
function untilNoMistakes(curve: readonly AccuracyResult[]): readonly AccuracyResult[] {
  return curve.slice(0, curve.findLastIndex(({ mistakesPerNodeDay }) => mistakesPerNodeDay > 0) + 2)
}

/** The best run of each protocol, if it detected all of its faults. */
function timedRuns({ series }: Panel): AccuracyResult[] {
  return series
    .flatMap((own) => bestAtBudget(own) ?? [])
    .filter((run) => Number.isFinite(detectionMs(run)) && (run.undetected ?? 0) === 0)
}

function caseName({ scenario: { id, title }, case: name }: Panel): string {
  return [id === 'trace' ? 'your trace' : /^S\d/.test(id) ? title : id, name].filter(Boolean).join(', ')
}

/** Spells out the sign of a bound. */
function inWords(figure: string): string {
  return figure.replace('<=', 'at most').replace('<', 'under').replace('>', 'over')
}

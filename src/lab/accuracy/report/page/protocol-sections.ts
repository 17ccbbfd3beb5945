/** Builds the report sections on protocols: rankings, CPU starvation and ablations. */
import type { Case, Drawing } from '../../../report/page/drawing.js'
import type { AccuracyResult } from '../../result.js'
import { detectionMs, rateShown } from '../../summary/curve.js'
import {
  countText,
  falsePositivesText,
  meanDetectionText,
  settingsText,
  timeText,
} from '../../summary/format.js'
import { groupBy } from '../../summary/group.js'
import { conditionsText, type Panel, panelsOf, type Series, widestViews } from '../../summary/panel.js'
import { atHealthy } from '../../summary/pool.js'
import { atBudget, bestAtBudget, winnerOf } from '../../summary/standing.js'
import { DETECTION_TIME, drawAblation, FALSE_POSITIVES } from './ablation.js'
import { titleOf } from './compared-sections.js'
import { drawRankings, type RankedValue, type Ranking } from './ranking.js'
import { drawByConcurrency, drawTurns, turnsOf } from './starvation.js'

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

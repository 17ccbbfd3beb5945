/** What was measured, for people: detectors below each other, and a star for one that is surely the best. */
import type { AccuracyResult } from '../../lab/accuracy/result.js'
import {
  conditionsText,
  type Panel,
  panelsOf,
  type Series,
  widestViews,
} from '../../lab/accuracy/summary/panel.js'
import { rateOf, standingsOf, winnerOf } from '../../lab/accuracy/summary/standing.js'
import {
  atRateText,
  countText,
  meanDetectionText,
  mistakesText,
  settingsText,
  shareText,
  timeText,
  withinText,
  wordsOf,
} from '../../lab/accuracy/summary/words.js'
import type { Paint } from '../style.js'
import { tableLines } from '../table.js'
import { overviewLines } from './overview-table.js'

/** So many are told in full, whatever they are. */
const FULL_MAX = 3

const EXPLANATION = [
  'T_D: from a crash to its detection. T_M: how long a mistake lasts. P_A: share of time in which a living peer is trusted.',
  'UP TO, and each end of an interval, holds with 95 % confidence. < no mistake was seen. <= or >: the settings played, or the time watched, end there.',
  '* surely the best: the fastest at equal mistakes; of protocols at equal messages, better in speed or mistakes and worse in neither.',
  'No star: the first cannot be told apart. --repeat narrows the intervals of scenarios.',
]

const FIGURES = ['T_D P50', 'P99', 'MISTAKES/DAY', 'UP TO', 'T_M', 'P_A', 'BYTES/S']

/** `columns`: as wide as the terminal; Infinity if it is none. */
export function resultLines(results: readonly AccuracyResult[], paint: Paint, columns: number): string[] {
  const panels = panelsOf(results)
  const replayed = panels.filter(({ engine }) => engine === 'A')
  const hasOverview = panels.length > FULL_MAX && replayed.length > 0
  const inFull =
    panels.length <= FULL_MAX ? panels : widestViews(panels).filter(({ engine }) => engine !== 'A')
  return [
    ...(hasOverview ? overviewLines(replayed, paint, columns) : []),
    ...inFull.flatMap((panel) => panelLines(panel, paint)),
    ...EXPLANATION,
  ]
}

interface Table {
  readonly headings: readonly string[]
  readonly rows: readonly { readonly isWinner: boolean; readonly cells: readonly string[] }[]
}

function panelLines(panel: Panel, paint: Paint): string[] {
  const { scenario, engine, series } = panel
  const { headings, rows } = engine === 'A' ? sweptTable(panel) : protocolTable(panel)
  const lines = tableLines(
    ['', 'DETECTOR', ...headings],
    rows.map(({ isWinner, cells }) => [isWinner ? '*' : '', ...cells]),
    (text, row) => (rows[row]!.isWinner ? paint('green', text) : text),
  )
  const title = `${paint('bold', `${scenario.id}  ${scenario.title}`)} (${conditionsText(panel)})`
  return [title, ...lines, ...machineLines(series, paint), '']
}

/** Times of live processes are those of the machine, too. */
function machineLines(series: readonly Series[], paint: Paint): string[] {
  const faults = new Set(series.map(({ standard }) => standard.parameters?.['machine']))
  return [...faults].filter((fault) => fault !== undefined).map((fault) => paint('yellow', `! ${fault}`))
}

/** Each detector at equal mistakes and at its default; below it its other settings, where they are faster. */
function sweptTable(panel: Panel): Table {
  const rows = standingsOf(panel).flatMap(({ series, usual, best, bestCurve, isWinner }) => {
    const cells = [series.detector, atRateText(usual), withinText(usual), ...figureCells(series.standard)]
    if (bestCurve === series.settings) return [{ isWinner, cells }]
    return [
      { isWinner: false, cells },
      {
        isWinner,
        cells: [
          `- ${settingsText(bestCurve[0]!)}`,
          atRateText(best),
          withinText(best),
          ...FIGURES.map(() => ''),
        ],
      },
    ]
  })
  return { headings: [`AT ${countText(rateOf(panel))}/DAY`, 'WITHIN', ...FIGURES], rows }
}

/** Each protocol as it comes, at its other paces, with other constants, and without its parts. */
function protocolTable(panel: Panel): Table {
  const winner = winnerOf(panel)
  const row = (name: string, result: AccuracyResult) => ({
    isWinner: result === winner,
    cells: [
      name,
      meanDetectionText(result),
      ...figureCells(result),
      countText(result.messagesPerNodeSecond ?? Number.NaN),
    ],
  })
  const rows = panel.series.flatMap(({ detector, settings, variants, standard, crippled }) => [
    row(detector, standard),
    ...[...settings.filter((setting) => setting !== standard), ...variants.flat()].map((result) =>
      row(`- every ${timeText(result.threshold)}${result.settings === undefined ? '' : ', tuned'}`, result),
    ),
    ...crippled.map((result) => row(`- without ${wordsOf(String(result.parameters?.['without']))}`, result)),
  ])
  return { headings: ['T_D MEAN', ...FIGURES, 'MESSAGES/S'], rows }
}

function figureCells(result: AccuracyResult): string[] {
  return [
    timeText(result.tdP50Ms),
    timeText(result.tdP99Ms),
    mistakesText(result),
    countText(result.mistakesUpper95),
    timeText(result.tmMeanMs),
    shareText(result.pA),
    countText(result.bytesPerNodeSecond),
  ]
}

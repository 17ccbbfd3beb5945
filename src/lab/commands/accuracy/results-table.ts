/** Formats the detailed result tables. A star marks a detector that is significantly the best. */
import type { Paint } from '../../../cli/style.js'
import { columnWidths, tableLines } from '../../../cli/table.js'
import { wrapText } from '../../../cli/wrap-text.js'
import type { AccuracyResult } from '../../accuracy/result.js'
import {
  atRateText,
  countText,
  falsePositivesText,
  meanDetectionText,
  settingsText,
  shareText,
  timeText,
  withinText,
  wordsOf,
} from '../../accuracy/summary/format.js'
import {
  conditionsText,
  type Panel,
  panelsOf,
  type Series,
  widestViews,
} from '../../accuracy/summary/panel.js'
import { rateOf, standingsOf, winnerOf } from '../../accuracy/summary/standing.js'
import { thresholdText } from '../../accuracy/summary/threshold.js'

/** With more cases, the results of engine A (heartbeat replay) are condensed into an overview. */
const FULL_MAX = 3

/** Each entry is printed only if a table contains its heading or sign. */
const LEGEND: readonly (readonly [shown: RegExp, text: string])[] = [
  [
    / {2}AT {2}/,
    'AT: the false positives per day to which every detector is tuned. A false positive suspects a live peer.',
  ],
  [
    / AT \S+\/DAY/,
    'AT n/DAY: the mean time to detect a crash, if the detector is tuned to n false positives per day.',
  ],
  [/ WITHIN /, 'WITHIN: the confidence interval of that time.'],
  [
    / THRESHOLD /,
    "THRESHOLD: the detector's usual setting at this heartbeat interval. The later columns use it.",
  ],
  [/ - tuned /, '- tuned: the detector above with its best other settings.'],
  [/ skein, advised /, 'skein, advised: skein with the recommendation above.'],
  [/ MEAN DETECTION /, 'MEAN DETECTION: the mean time to detect a failure.'],
  [/ P50 /, 'P50, P99: the median and the 99th percentile of the detection time.'],
  [/ FP\/DAY /, 'FP/DAY: false positives (suspicions of a live peer) per day. UP TO: their 95% upper bound.'],
  [/ ACCURACY/, 'ACCURACY: the share of the time in which a live peer is trusted.'],
  [/ BYTES\/S /, 'BYTES/S, MESSAGES/S: the traffic of one node.'],
  [/< \d/, '<: no false positive was observed, so this is the upper bound.'],
  [
    /(?:<=|>) \d/,
    '<= or >: not a mean but a bound of it, because the tested thresholds or the trace allow no more.',
  ],
  [/\*/, '*: significantly better than all others.'],
]

const FIGURES = ['P50', 'P99', 'FP/DAY', 'UP TO', 'ACCURACY']

/**
 * `columns` is the terminal width, or Infinity without a terminal.
 * `advised` are the results behind a replay's advice.
 */
export function resultLines(
  results: readonly AccuracyResult[],
  paint: Paint,
  columns: number,
  advised: readonly AccuracyResult[] = [],
): string[] {
  const panels = panelsOf(results)
  const replayed = panels.filter(({ engine }) => engine === 'A')
  const hasOverview = panels.length > FULL_MAX && replayed.length > 0
  const inFull =
    panels.length <= FULL_MAX ? panels : widestViews(panels).filter(({ engine }) => engine !== 'A')
  const tables = [
    ...(hasOverview ? overviewLines(replayed, paint, columns) : []),
    ...inFull.flatMap((panel) => panelLines(panel, paint, advised)),
  ]
  const legend = LEGEND.filter(([shown]) => tables.some((line) => shown.test(line)))
  return [...tables, ...legend.flatMap(([, text]) => wrapText(text, '  '))]
}

interface Table {
  readonly headings: readonly string[]
  readonly rows: readonly {
    readonly isWinner: boolean
    readonly settings?: string
    readonly cells: readonly string[]
  }[]
}

function panelLines(panel: Panel, paint: Paint, advised: readonly AccuracyResult[]): string[] {
  const { scenario, engine, series } = panel
  const { headings, rows } = engine === 'A' ? sweptTable(panel, advised) : protocolTable(panel)
  const lines = tableLines(
    ['', 'DETECTOR', ...headings],
    rows.map(({ isWinner, cells }) => [isWinner ? '*' : '', ...cells]),
    (text, row) => (rows[row]!.isWinner && text.trim() !== '' ? paint('green', text) : text),
  )
  const title = `${paint('bold', `${scenario.id}  ${scenario.title}`)} (${conditionsText(panel)})`
  // The settings of a tuned row take the place of its empty columns.
  const labelled = lines.map((line, i) => [line, rows[i - 1]?.settings].filter(Boolean).join('  '))
  return [title, ...labelled, ...machineLines(series, paint), '']
}

/** Warns if the machine was overloaded during a live run. */
function machineLines(series: readonly Series[], paint: Paint): string[] {
  const faults = new Set(series.map(({ standard }) => standard.parameters?.['machine']))
  return [...faults].filter((fault) => fault !== undefined).map((fault) => paint('yellow', `! ${fault}`))
}

/** One row per detector, plus a row for its best other settings if they are faster, and one for the advice. */
function sweptTable(panel: Panel, advised: readonly AccuracyResult[]): Table {
  const rows = standingsOf(panel).flatMap(({ series, usual, best, bestCurve, isWinner }) => {
    const cells = [
      series.detector,
      atRateText(usual),
      withinText(usual),
      thresholdText(series.standard),
      ...figureCells(series.standard),
    ]
    if (bestCurve === series.settings) return [{ isWinner, cells }]
    return [
      { isWinner: false, cells },
      {
        isWinner,
        settings: settingsText(bestCurve[0]!),
        cells: ['- tuned', atRateText(best), withinText(best), '', ...FIGURES.map(() => '')],
      },
    ]
  })
  const intervalOf = ({ parameters }: AccuracyResult) => parameters?.['intervalMs']
  const advice = advised
    .filter((result) => intervalOf(result) === intervalOf(panel.series[0]!.standard))
    .map((result) => ({
      isWinner: false,
      cells: ['skein, advised', '', '', thresholdText(result), ...figureCells(result)],
    }))
  return {
    headings: [`AT ${countText(rateOf(panel))}/DAY`, 'WITHIN', 'THRESHOLD', ...FIGURES],
    rows: [...rows, ...advice],
  }
}

/** One row for each protocol's defaults, other intervals, tunings and ablations. */
function protocolTable(panel: Panel): Table {
  const winner = winnerOf(panel)
  const row = (name: string, result: AccuracyResult) => ({
    isWinner: result === winner,
    cells: [
      name,
      meanDetectionText(result),
      ...figureCells(result),
      countText(result.bytesPerNodeSecond),
      countText(result.messagesPerNodeSecond ?? Number.NaN),
    ],
  })
  const rows = panel.series.flatMap(({ detector, settings, variants, standard, ablations }) => [
    row(detector, standard),
    ...[...settings.filter((setting) => setting !== standard), ...variants.flat()].map((result) =>
      row(`- every ${timeText(result.threshold)}${result.settings === undefined ? '' : ', tuned'}`, result),
    ),
    ...ablations.map((result) => row(`- without ${wordsOf(String(result.parameters?.['without']))}`, result)),
  ])
  return { headings: ['MEAN DETECTION', ...FIGURES, 'BYTES/S', 'MESSAGES/S'], rows }
}

function figureCells(result: AccuracyResult): string[] {
  return [
    timeText(result.tdP50Ms),
    timeText(result.tdP99Ms),
    falsePositivesText(result),
    countText(result.mistakesUpper95),

    shareText(result.pA),
  ]
}

// Formats detection times at an equal false-positive rate: one row per case, one column per detector.

/** `columns` is the terminal width, or Infinity without a terminal. */
export function overviewLines(panels: readonly Panel[], paint: Paint, columns: number): string[] {
  const detectors = [...new Set(panels.flatMap(({ series }) => series.map(({ detector }) => detector)))]
  const rows = panels.map((panel) => [panel.scenario.id, panel.case, ...timesOf(panel, detectors)])
  const headings = ['', 'CASE', 'AT', ...detectors.map((name) => name.toUpperCase())]
  const shown = columnsWithin(columnWidths(headings, rows), columns)
  const lines = tableLines(
    headings.slice(0, shown),
    rows.map((row) => row.slice(0, shown)),
    (text) => (text.includes('*') ? paint('green', text) : text),
  )
  const hidden = headings.slice(shown).map((name) => name.toLowerCase())
  return [
    paint('bold', 'Mean detection time at an equal false-positive rate, with the best settings'),
    ...lines,
    ...(hidden.length === 0
      ? []
      : [`Not shown: ${hidden.join(', ')}. Widen the terminal or use --detectors.`]),
    '',
  ]
}

/** Returns the false-positive rate of the comparison, followed by each detector's time. */
function timesOf(panel: Panel, detectors: readonly string[]): string[] {
  const standings = standingsOf(panel)
  const cells = detectors.map((detector) => {
    const own = standings.find(({ series }) => series.detector === detector)
    return own === undefined ? '' : `${atRateText(own.best)}${own.isWinner ? ' *' : ''}`
  })
  return [`${countText(rateOf(panel))}/day`, ...cells]
}

function columnsWithin(widths: readonly number[], room: number): number {
  let used = 0
  const beyond = widths.findIndex((width) => {
    used += width + 2
    return used - 2 > room
  })
  return beyond < 0 ? widths.length : beyond
}

// Formats the progress and the result of a load comparison.
import { tableLines } from '../../../dist/cli/table.js'
import { wrapText } from '../../../dist/cli/wrap-text.js'
import { SIDES } from './compare.mjs'

const plain = (value) => (Number.isFinite(value) ? `${Number(value.toPrecision(3))}` : 'never')
const seconds = (ms) => plain(ms / 1000)

const FIGURES = {
  lastMs: ['last node converged, s', seconds],
  p50Ms: ['p50 converged, s', seconds],
  loopLagP99Ms: ['p99 loop lag, s', seconds],
  cpuMsPerNodeSecond: ['CPU per node, ms/s', plain],
  steps: ['steps per node', plain],
  copiesPerUpdate: ['copies per update', plain],
  failedCalls: ['failed or lost calls', String],
  ownersMax: ['most owners of a unit', String],
}
const OUTCOMES = {
  failed: ({ failed, missing, runs }) =>
    `${failed + missing} of ${runs}${missing > 0 ? ` (${missing} no result)` : ''}`,
  overloaded: ({ overloaded, missing, runs }) =>
    missing === runs ? '-' : `${overloaded} of ${runs - missing}`,
  'false unreachables': ({ falseUnreachable, missing, runs }) =>
    missing === runs ? '-' : `${falseUnreachable}`,
}

export function progressText({ scenario, ok, lastMs, overloaded, falseUnreachable }) {
  return [
    `${scenario} ${lastMs === null ? 'never converged' : `${seconds(lastMs)} s`}`,
    !ok && 'FAILED',
    overloaded && 'overloaded',
    falseUnreachable > 0 && `${falseUnreachable} false unreachables`,
  ]
    .filter(Boolean)
    .join(', ')
}

export function comparisonLines(comparisons) {
  return ['', ...tableLines(['median (range)', ...SIDES, 'baseline / current'], comparisons.flatMap(rowsOf))]
}

export function failureLines(runs) {
  const failed = runs.filter(({ failure }) => failure !== null)
  if (failed.length === 0) return [`All ${runs.length} runs passed.`]
  return [
    `${failed.length} of ${runs.length} runs failed:`,
    ...failed.flatMap(({ round, side, failure }) =>
      wrapText(`  round ${round}, ${side}: ${failure}`, '    '),
    ),
  ]
}

function rowsOf({ scenario, current, baseline, figures }) {
  const measured = Object.entries(figures).filter(([, figure]) =>
    SIDES.some((side) => figure[side].count > 0),
  )
  return [
    [scenario, '', '', ''],
    ...measured.map(([name, figure]) => {
      const [label, format] = FIGURES[name]
      const { ratio } = figure
      const rounds = ratio.count > 0 && ratio.count < current.runs ? `, n=${ratio.count}` : ''
      return [
        `  ${label}`,
        ...SIDES.map((side) => spreadText(figure[side], format)),
        spreadText(ratio, plain) + rounds,
      ]
    }),
    ...Object.entries(OUTCOMES).map(([label, format]) => [
      `  ${label}`,
      format(current),
      format(baseline),
      '',
    ]),
  ]
}

function spreadText({ median, min, max, count }, format) {
  if (count === 0) return '-'
  return min === max ? format(median) : `${format(median)} (${format(min)} to ${format(max)})`
}

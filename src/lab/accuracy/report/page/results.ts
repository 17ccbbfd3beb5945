/** Builds the sortable, filterable table of all results. */
import { element } from '../../../../operate/page/element.js'
import { type Column, sortableTable } from '../../../report/page/sortable-table.js'
import type { AccuracyResult } from '../../result.js'
import { detectionMs, rateShown } from '../../summary/curve.js'
import {
  caseText,
  countText,
  falsePositivesText,
  settingsText,
  shareText,
  timeText,
} from '../../summary/format.js'

const COLUMNS: readonly Column<AccuracyResult>[] = [
  { heading: 'Scenario', text: ({ scenario }) => scenario },
  { heading: 'Engine', text: ({ engine }) => engine },
  { heading: 'Detector', text: ({ detector }) => detector },
  { heading: 'Case', text: ({ parameters = {} }) => caseText(parameters) },
  { heading: 'Level', text: ({ level }) => level },
  numeric('Threshold', ({ threshold }) => threshold, countText),
  { heading: 'Settings', text: settingsText },
  numeric('Detection mean', detectionMs, timeText),
  numeric('p50', ({ tdP50Ms }) => tdP50Ms, timeText),
  numeric('p99', ({ tdP99Ms }) => tdP99Ms, timeText),
  {
    heading: 'False positives/day',
    hint: 'per node; < marks the 95% upper bound if none was observed',
    text: falsePositivesText,
    value: rateShown,
  },
  numeric('Upper bound', ({ mistakesUpper95 }) => mistakesUpper95, countText),
  numeric('FP duration', ({ tmMeanMs }) => tmMeanMs, timeText),
  numeric('Query accuracy', ({ pA }) => pA, shareText),
  numeric('Messages/s', ({ messagesPerNodeSecond = Number.NaN }) => messagesPerNodeSecond, countText),
  numeric('Bytes/s', ({ bytesPerNodeSecond }) => bytesPerNodeSecond, countText),
]

export function resultsTable(results: readonly AccuracyResult[]): HTMLElement {
  const table = sortableTable('Results', COLUMNS)
  const search = element('input', { type: 'search', placeholder: 'S5a skein', id: 'search' })
  const all = element('input', { type: 'checkbox', id: 'all-settings' })
  const count = element('output', { class: 'muted' })
  const show = (): void => {
    const words = search.value.toLowerCase().split(/\s+/).filter(Boolean)
    const shown = results.filter((result) => {
      if (!all.checked && result.isDefault === false) return false
      const line = COLUMNS.map(({ text }) => text(result).toLowerCase())
      return words.every((word) => line.some((cell) => cell.startsWith(word)))
    })
    table.show(shown)
    count.value = `${shown.length} of ${results.length}`
  }
  search.addEventListener('input', show)
  all.addEventListener('change', show)
  show()
  const controls = element(
    'div',
    { class: 'controls' },
    element('label', { for: 'search' }, 'Filter '),
    search,
    element('label', {}, all, ' include non-default settings'),
    count,
  )
  return element('div', {}, controls, table.element)
}

function numeric(
  heading: string,
  value: (result: AccuracyResult) => number,
  text: (value: number) => string,
): Column<AccuracyResult> {
  return { heading, value, text: (result) => text(value(result)) }
}

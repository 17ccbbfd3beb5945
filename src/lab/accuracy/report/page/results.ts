/** All results as a table that is sorted and filtered. */
import { element } from '../../../../page/element.js'
import { type Column, sortableTable } from '../../../report/page/sortable-table.js'
import type { AccuracyResult } from '../../result.js'
import { detectionMs, rateShown } from '../../summary/curve.js'
import { caseText, countText, mistakesText, settingsText, shareText, timeText } from '../../summary/words.js'

const COLUMNS: readonly Column<AccuracyResult>[] = [
  { heading: 'Scenario', text: ({ scenario }) => scenario },
  { heading: 'Engine', text: ({ engine }) => engine },
  { heading: 'Detector', text: ({ detector }) => detector },
  { heading: 'Case', text: ({ parameters = {} }) => caseText(parameters) },
  { heading: 'Level', text: ({ level }) => level },
  numeric('Threshold', ({ threshold }) => threshold, countText),
  { heading: 'Settings', text: settingsText },
  numeric('T_D mean', detectionMs, timeText),
  numeric('T_D p50', ({ tdP50Ms }) => tdP50Ms, timeText),
  numeric('T_D p99', ({ tdP99Ms }) => tdP99Ms, timeText),
  {
    heading: 'Mistakes/day',
    hint: 'a node and day; < where none was seen: what the time allows for',
    text: mistakesText,
    value: rateShown,
  },
  numeric('at most', ({ mistakesUpper95 }) => mistakesUpper95, countText),
  numeric('T_M', ({ tmMeanMs }) => tmMeanMs, timeText),
  numeric('P_A', ({ pA }) => pA, shareText),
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
    element('label', { for: 'search' }, 'Find '),
    search,
    element('label', {}, all, ' all settings, not only defaults'),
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

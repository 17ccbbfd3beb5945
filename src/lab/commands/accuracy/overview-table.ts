/** Formats detection times at an equal false-positive rate: one row per case, one column per detector. */

import type { Paint } from '../../../cli/style.js'
import { columnWidths, tableLines } from '../../../cli/table.js'
import { atRateText, countText } from '../../accuracy/summary/format.js'
import type { Panel } from '../../accuracy/summary/panel.js'
import { rateOf, standingsOf } from '../../accuracy/summary/standing.js'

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

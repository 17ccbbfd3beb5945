/** Many traces at a glance: a row for each, a column for each detector, its detection time at equal mistakes. */
import type { Panel } from '../../lab/accuracy/summary/panel.js'
import { rateOf, standingsOf } from '../../lab/accuracy/summary/standing.js'
import { countText, withinText } from '../../lab/accuracy/summary/words.js'
import type { Paint } from '../style.js'
import { columnWidths, tableLines } from '../table.js'

/** `columns`: as wide as the terminal; Infinity if it is none. */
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
    paint(
      'bold',
      'Where the mean detection time lies at the same number of mistakes a node and day, each at its best settings',
    ),
    ...lines,
    ...(hidden.length === 0
      ? []
      : [`no room for ${hidden.join(', ')}: widen the terminal, or take --detectors`]),
    '',
  ]
}

/** The rate at which they are compared, then each detector's interval. */
function timesOf(panel: Panel, detectors: readonly string[]): string[] {
  const standings = standingsOf(panel)
  const cells = detectors.map((detector) => {
    const own = standings.find(({ series }) => series.detector === detector)
    return own === undefined ? '' : `${withinText(own.best)}${own.isWinner ? ' *' : ''}`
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

/** Formats the one-screen conclusion of `skein accuracy`. */
import type { AccuracyResult } from '../../lab/accuracy/result.js'
import {
  againstSkein,
  type Conclusion,
  conclusionOf,
  type Ranking,
} from '../../lab/accuracy/summary/conclusion.js'
import { timeText } from '../../lab/accuracy/summary/format.js'
import { groupBy } from '../../lab/accuracy/summary/group.js'
import { type Panel, panelsOf, widestViews } from '../../lab/accuracy/summary/panel.js'
import type { Paint } from '../style.js'
import { tableLines } from '../table.js'
import { wrapText } from '../wrap-text.js'

const SECTIONS = [
  { engine: 'A', title: 'Detectors, by detection time and false positives on the same heartbeats' },
  { engine: 'B', title: 'Protocols, by detection time and false positives at an equal message rate' },
] as const

/** Empty if the results contain no comparison. */
export function conclusionLines(results: readonly AccuracyResult[], paint: Paint): string[] {
  const panels = panelsOf(results)
  const compared = SECTIONS.flatMap(({ engine, title }) => {
    const conclusion = conclusionOf(panels, engine)
    return conclusion === undefined
      ? []
      : [
          paint('bold', title),
          ...findings(conclusion).flatMap((text) => wrapText(`  ${text}`, '      ')),
          ...(engine === 'A' && conclusion.overall.cases > 1 ? headToHeadLines(panels) : []),
        ]
  })
  if (compared.length === 0) return []
  return [
    ...compared,
    ...liveLines(panels),
    'A tie means no significant difference in this sample, or a trade-off between speed and accuracy.',
  ]
}

function headToHeadLines(panels: readonly Panel[]): string[] {
  const rows = againstSkein(panels).map(({ detector, better, worse, alike, undecided }) =>
    [detector, better, worse, alike, undecided].map(String),
  )
  if (rows.length === 0) return []
  return tableLines(
    ['Cases in which', 'beats skein', 'loses to skein', 'errs like skein', 'is undecided'],
    rows,
  ).map((line) => `  ${line}`)
}

/** Scenarios with the same outcome share a line. */
function findings({ overall, scenarios }: Conclusion): string[] {
  const lines = [...groupBy(scenarios, outcomeText)].map(
    ([outcome, group]) =>
      `${outcome}: ${group.map(({ scenario: { id, title } }) => (/^S\d/.test(id) ? title : id)).join(', ')}`,
  )
  if (scenarios.length === 1) return lines
  return [
    `Most often unbeaten (${overall.leadingCases} of ${overall.cases} cases): ${overall.leaders.join(', ')}`,
    ...lines,
  ]
}

function outcomeText({ leaders, others, cases, leadingCases }: Ranking): string {
  if (leadingCases < cases) return `${leaders.join(', ')} unbeaten in ${leadingCases} of ${cases} cases`
  if (others.length === 0) return 'all tie'
  if (leaders.length === 1) return `${leaders[0]} leads`
  return others.length < leaders.length
    ? `${others.join(', ')} behind, the rest tie`
    : `${leaders.join(', ')} share the lead`
}

function liveLines(panels: readonly Panel[]): string[] {
  const live = widestViews(panels).filter(({ engine }) => engine === 'C')
  const outcomes = [...groupBy(live, ({ scenario }) => scenario)].map(([{ title }, group]) => {
    const results = group.map(({ series }) => series[0]!.standard)
    const times = results.map(({ tdP50Ms }) => tdP50Ms).filter(Number.isFinite)
    const count = results.reduce((sum, { mistakes = 0 }) => sum + mistakes, 0)
    return `${title}: ${times.length > 0 ? `p50 detection ${times.map(timeText).join(' / ')}` : `${count} false positives`}`
  })
  return live.length === 0 ? [] : wrapText(`Live skein nodes. ${outcomes.join('; ')}`, '      ')
}

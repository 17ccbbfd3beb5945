/** Builds the tables of membership work per node. */
import { element } from '../../../../operate/page/element.js'
import type { Column } from '../../../report/page/sortable-table.js'
import type { LiveWorkPerNode } from '../../../report/work-per-node.js'
import { breakdownText, meanText } from '../../../report/work-text.js'
import type { LoadLine, LoadResult } from '../../result.js'
import { numbers, table } from './table.js'

type Row = LiveWorkPerNode & Pick<LoadLine, 'scenario' | 'nodes'>

const LABEL_COLUMNS: readonly Column<Row>[] = [
  { heading: 'Scenario', text: ({ scenario }) => scenario },
  numbers('Nodes', ({ nodes }) => nodes),
]

const MEANS = [
  ['Steps', 'steps'],
  ['Time in steps (ms)', 'handleMs'],
  ['Rule evaluations', 'evaluations'],
  ['Links opened', 'linksOpened'],
  ['Messages', 'messages'],
  ['Gossip messages', 'gossipMessages'],
  ['Gossip entries', 'gossipEntries'],
  ['New entries', 'newEntries'],
] as const

export function workTables(results: readonly LoadResult[]): HTMLElement[] {
  const rows = results.flatMap(({ line: { scenario, nodes, work } }) =>
    work === undefined ? [] : [{ scenario, nodes, ...work }],
  )
  if (rows.length === 0) return []
  const byType = 'Messages and entries received'
  return [
    ...table('Work counts', rows, [
      ...LABEL_COLUMNS,
      ...MEANS.map(([heading, name]) => numbers<Row>(heading, (row) => row[name], meanText)),
      numbers('Copies per update', (row) => row.copiesPerUpdate, copiesText),
    ]),
    element(
      'details',
      {},
      element('summary', {}, byType),
      ...table(
        byType,
        rows,
        [
          ...LABEL_COLUMNS,
          { heading: 'Gossip entries by kind', text: (row) => breakdownText(row.entriesByKind) || 'none' },
          { heading: 'Messages by type', text: (row) => breakdownText(row.messagesByType) || 'none' },
        ],
        false,
      ),
    ),
  ]
}

function copiesText(copies: number): string {
  return Number.isNaN(copies) ? 'no updates' : String(copies)
}

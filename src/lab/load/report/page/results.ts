/** Every result in tables, and what it was measured with. */

import { countText, timeText } from '../../../../page/words.js'
import type { Column } from '../../../report/page/sortable-table.js'
import type { HostFacts, LoadLine, LoadResult } from '../../result.js'
import { counted, settingText } from '../../verdicts/words.js'
import type { LoadReport } from '../report-data.js'
import { numbers, table } from './table.js'

type Figure = { [K in keyof LoadLine]: LoadLine[K] extends number | null ? K : never }[keyof LoadLine]

const NAMING: readonly Column<LoadResult>[] = [
  { heading: 'Scenario', text: ({ line }) => line.scenario },
  figure('Nodes', 'nodes', String),
]

export function resultsTable(results: readonly LoadResult[]): HTMLElement[] {
  return table('When the nodes agreed', results, [
    ...NAMING,
    { heading: 'Outcome', text: ({ line, remark }) => [outcomeOf(line), remark].filter(Boolean).join('; ') },
    figure('First', 'firstMs', timeText),
    figure('Half', 'p50Ms', timeText),
    figure('99 %', 'p99Ms', timeText),
    figure('Last', 'lastMs', timeText),
    figure('Views', 'views', countText),
    figure(
      'False alarms',
      'falseUnreachable',
      countText,
      'members told unreachable by mistake, summed over all nodes',
    ),
    figure('Flaps', 'flaps', countText),
  ])
}

export function costsTable(results: readonly LoadResult[]): HTMLElement[] {
  return table('What each node cost', results, [
    ...NAMING,
    figure('Bytes/s', 'bytesPerNodeSecond', countText, 'sent by each node on its control links'),
    figure('CPU ms/s', 'cpuMsPerNodeSecond', countText, 'of each node'),
    figure('KiB', 'rssKiBPerNode', countText, 'of memory for each node, everything included'),
    figure('Descriptors', 'fdsPerNode', countText, 'of each node'),
    figure(
      'Loops late by',
      'loopLagP99Ms',
      timeText,
      '99 % of the time less, in the process where it was worst',
    ),
    {
      heading: 'The machine',
      text: ({ advice }) =>
        advice === undefined
          ? ''
          : `answers for about ${advice.nodesMax} nodes; this takes ${counted(advice.coresNeeded, 'core')}`,
    },
  ])
}

export function setupTables({ settings, flows, hosts }: LoadReport): HTMLElement[] {
  const pairs = (name: string): Column<[string, unknown]>[] => [
    { heading: name, text: ([key]) => key },
    { heading: 'Is', text: ([, value]) => settingText(value) },
  ]
  return [
    ...table('Options of the nodes', Object.entries(settings), pairs('Option')),
    ...table('Calls', Object.entries(flows), pairs('Flow')),
    ...table<HostFacts>('Hosts', hosts, [
      { heading: 'Address', text: ({ address }) => address },
      { heading: 'Machine', text: ({ machine }) => machine },
      numbers('Round trip', ({ roundTripMs }) => roundTripMs, timeText),
      numbers('Clock differs by', ({ clockOffsetMs }) => Math.abs(clockOffsetMs), timeText),
      numbers('Known within', ({ clockErrorMs }) => clockErrorMs, timeText),
    ]),
  ]
}

function figure(
  heading: string,
  name: Figure,
  words: (value: number) => string,
  hint?: string,
): Column<LoadResult> {
  const value = ({ line }: LoadResult): number => line[name] ?? Number.NaN
  return { heading, ...(hint === undefined ? {} : { hint }), text: (row) => words(value(row)), value }
}

function outcomeOf({ ok, overloaded }: LoadLine): string {
  return `${ok ? 'one view' : 'no one view'}${overloaded ? ', on an overloaded machine' : ''}`
}

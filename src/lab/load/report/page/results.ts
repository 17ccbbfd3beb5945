/** Builds the tables of convergence times, costs and test setup. */

import { element } from '../../../../operate/page/element.js'
import { countText, timeText } from '../../../../operate/page/format.js'
import type { Column } from '../../../report/page/sortable-table.js'
import type { HostFacts, LoadLine, LoadResult } from '../../result.js'
import { dilationNote, factorsOf, hasVaried } from '../../verdicts/dilation.js'
import { largestTypeOf, outcomeText, settingText } from '../../verdicts/format.js'
import type { LoadReport } from '../report-data.js'
import { numbers, table } from './table.js'

type Figure = {
  [K in keyof LoadLine]-?: LoadLine[K] extends number | null | undefined ? K : never
}[keyof LoadLine]

const LABEL_COLUMNS: readonly Column<LoadResult>[] = [
  { heading: 'Scenario', text: ({ line }) => line.scenario },
  metricColumn('Nodes', 'nodes', String),
]

export function resultsTable(results: readonly LoadResult[]): HTMLElement[] {
  return table('Convergence time', results, [
    ...LABEL_COLUMNS,
    {
      heading: 'Outcome',
      text: (result) =>
        [outcomeText(result), result.line.overloaded && 'machine overloaded', result.remark]
          .filter(Boolean)
          .join('; '),
    },
    metricColumn('First', 'firstMs', timeText),
    metricColumn('p50', 'p50Ms', timeText),
    metricColumn('p99', 'p99Ms', timeText),
    metricColumn('Last', 'lastMs', timeText),
    metricColumn('Views', 'views', countText),
    metricColumn(
      'False unreachables',
      'falseUnreachable',
      countText,
      'unreachable events about healthy members, summed over all nodes',
    ),
    metricColumn('Flaps', 'flaps', countText),
  ])
}

export function costsTable(results: readonly LoadResult[]): HTMLElement[] {
  return table('Cost per node', results, [
    ...LABEL_COLUMNS,
    numbers('Bytes/s', ({ line }) => line.traffic?.bytesPerNodeSecond ?? null, countText),
    metricColumn('Of which control', 'bytesPerNodeSecond', countText, 'heartbeats, gossip and handshakes'),
    {
      heading: 'Largest message type',
      text: ({ line }) => (line.traffic && largestTypeOf(line.traffic)) ?? '',
    },
    metricColumn('CPU ms/s', 'cpuMsPerNodeSecond', countText, 'per node'),
    metricColumn('KiB', 'rssKiBPerNode', countText, 'resident memory per node, including process overhead'),
    metricColumn('Descriptors', 'fdsPerNode', countText, 'per node'),
    metricColumn('Event loop lag', 'loopLagP99Ms', timeText, 'p99 in the worst process'),
  ])
}

export function dilationSection(results: readonly LoadResult[]): HTMLElement[] {
  const varies = results.some(({ line }) => hasVaried(line))
  const notes = factorsOf(results).map((factor) => element('p', {}, dilationNote(factor, varies)))
  return [...notes, ...dilationTable(results)]
}

function dilationTable(results: readonly LoadResult[]): HTMLElement[] {
  const cpu =
    (name: 'cpuMsPerSecond' | 'peakCpuMsPerSecond') =>
    ({ line }: LoadResult) =>
      line.busiestNode?.[name] ?? Number.NaN
  return table(
    'Both times, and the busiest node',
    results.filter(({ line }) => line.dilation !== undefined),
    [
      ...LABEL_COLUMNS,
      metricColumn('Highest factor', 'dilation', String),
      metricColumn('Cluster time', 'clusterMs', timeText),
      metricColumn('Real time', 'realMs', timeText),
      { heading: 'Busiest node', text: ({ line }) => line.busiestNode?.nodeId ?? '' },
      numbers('Its CPU ms/s', cpu('cpuMsPerSecond'), countText),
      numbers('In its busiest second', cpu('peakCpuMsPerSecond'), countText),
    ],
  )
}

export function setupTables({ settings, flows, hosts }: LoadReport): HTMLElement[] {
  const pairs = (name: string): Column<[string, unknown]>[] => [
    { heading: name, text: ([key]) => key },
    { heading: 'Value', text: ([, value]) => settingText(value) },
  ]
  return [
    ...table('Node options', Object.entries(settings), pairs('Option')),
    ...table('Calls', Object.entries(flows), pairs('Flow')),
    ...table<HostFacts>('Hosts', hosts, [
      { heading: 'Address', text: ({ address }) => address },
      { heading: 'Machine', text: ({ machine }) => machine },
      numbers('Round trip', ({ roundTripMs }) => roundTripMs, timeText),
      numbers('Clock offset', ({ clockOffsetMs }) => Math.abs(clockOffsetMs), timeText),
      numbers('Clock error', ({ clockErrorMs }) => clockErrorMs, timeText),
    ]),
  ]
}

function metricColumn(
  heading: string,
  name: Figure,
  format: (value: number) => string,
  hint?: string,
): Column<LoadResult> {
  const value = ({ line }: LoadResult): number => line[name] ?? Number.NaN
  return { heading, ...(hint === undefined ? {} : { hint }), text: (row) => format(value(row)), value }
}

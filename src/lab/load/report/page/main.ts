/** The entry point of the load report. Fills the sections of `body.html`. */
import * as Plot from '@observablehq/plot'
import { element } from '../../../../operate/page/element.js'
import { countText, timeText } from '../../../../operate/page/format.js'
import { groupBy } from '../../../report/group.js'
import { type Drawing, show } from '../../../report/page/drawing.js'
import { embeddedData } from '../../../report/page/embedded-data.js'
import { fillPage } from '../../../report/page/fill-page.js'
import { prose } from '../../../report/page/prose.js'
import type { Column } from '../../../report/page/sortable-table.js'
import { COSTS, type CostName, comparableRuns } from '../../growth.js'
import type { HostFacts, LoadLine, LoadResult, Verdict } from '../../result.js'
import { dilationNote, factorsOf, hasVaried } from '../../verdicts/dilation.js'
import {
  CALLS_QUESTION,
  growthSentences,
  largestTypeOf,
  outcomeText,
  settingText,
  valueText,
  wholeText,
} from '../../verdicts/format.js'
import type { Answer, LoadReport, Summary } from '../report-data.js'
import { numbers, table } from './table.js'
import { eventMarks, timelines } from './timeline.js'
import { callsTables, downedTables, unitsTable, usersDrawings } from './users.js'
import { workTables } from './work.js'

export function main(): void {
  const report = embeddedData<LoadReport>()
  const { run, results, growth, summary } = report

  const scenarios = [...groupBy(results, ({ line }) => line.scenario)]

  const sizes = scenarios.map(
    ([scenario, results]): Drawing => ({
      title: scenario,
      cases: results.map((result) => ({
        name: `${result.line.nodes} nodes`,
        draw: (width) => drawSizes(result, width),
      })),
    }),
  )

  /** Omits scenarios in which all nodes had the expected view from the start. */
  const agreement = scenarios
    .filter(([, results]) =>
      results.some(({ agreedMs, unconverged }) => unconverged > 0 || agreedMs.at(-1)! > 0),
    )
    .map(
      ([scenario, results]): Drawing => ({
        title: scenario,
        text: results.flatMap(shortfallText).join('; '),
        cases: [{ name: scenario, draw: (width) => drawAgreement(results, width) }],
      }),
    )

  function costs(): Drawing[] {
    if (growth === undefined) return []
    const last = comparableRuns(results)
    return (Object.keys(growth.exponents) as CostName[]).map((name) => ({
      title: COST_LABELS[name],
      text: `growth exponent ${growth.exponents[name]}`,
      cases: [{ name, draw: (width) => drawCost(name, last.map(pointOf(name)), width) }],
    }))
  }

  function pointOf(name: CostName): (result: LoadResult) => { nodes: number; cost: number } {
    return (result) => ({ nodes: result.line.nodes, cost: COSTS[name](result)! })
  }

  // The cards for detection, failover and calls precede the timeline.
  const leading = summary.answers.findIndex(({ question }) => question === CALLS_QUESTION) + 1
  fillPage(run, {
    '#verdict': [verdictText(summary)],
    '#verdict-notes': summary.notes.map((note) => element('p', {}, ...prose(note))),
    '#story': summary.story.map((text) => element('p', {}, ...prose(text))),
    '#timeline': timelines(results),
    '#answers': answerCards(summary.answers.slice(0, leading)),
    '#further-answers': answerCards(summary.answers.slice(leading)),
    '#dilation': dilationSection(results),
    '#limits': limitsTable(report.verdicts),
    '#users .panels': usersDrawings(results).map(show),
    '#users': callsTables(results),
    '#downed': downedTables(results),
    '#units': unitsTable(results),
    '#sizes .panels': sizes.map(show),
    '#agreement .panels': agreement.map(show),
    '#growth .panels': costs().map(show),
    '#growth': growth === undefined ? [] : [element('p', {}, growthSentences(growth).join(' '))],
    '#work': workTables(results),
    '#results': [...resultsTable(results), ...costsTable(results)],
    '#setup': setupTables(report),
  })
}

// Plots the cluster size over time, convergence, and the cost per node.

const HEIGHT = 260
const MARGINS = { marginLeft: 50, marginTop: 26, marginBottom: 36 } as const

function drawSizes(result: LoadResult, width: number): Element {
  const { line, sizes, timeline } = result
  const dots = sizes.map(([second, members, nodes]) => ({ second, members, nodes }))
  const seconds = dots.map(({ second }) => second)
  const domain = [seconds.reduce((a, b) => Math.min(a, b), 0), seconds.reduce((a, b) => Math.max(a, b), 1)]
  const most = dots.reduce((a, { members }) => Math.max(a, members), line.nodes)
  const events = eventMarks(result, timeline.timedFromMs, domain)
  const plot = Plot.plot({
    width,
    height: HEIGHT,
    ...MARGINS,
    ariaLabel: `${line.scenario}: reachable members per node over time`,
    x: { label: 'seconds →', ticks: 5, domain, inset: 8 },
    y: { label: '↑ reachable members', grid: true, domain: [0, most], insetTop: 8 },
    r: { domain: [0, most], range: [1.5, 6] },
    marks: [
      events.rules(),
      Plot.dot(dots, { x: 'second', y: 'members', r: 'nodes', fill: 'var(--line)', fillOpacity: 0.75 }),
      Plot.tip(
        dots,
        Plot.pointer({
          x: 'second',
          y: 'members',
          title: ({ second, members, nodes }) => `${nodes} nodes see ${members} members after ${second} s`,
        }),
      ),
    ],
  })
  return element('div', {}, plot, element('p', { class: 'keys' }, ...events.keys))
}

function shortfallText({ agreedMs: { length }, unconverged }: LoadResult): string[] {
  return unconverged > 0 ? [`${wholeText(length)} of ${wholeText(length + unconverged)} nodes converged`] : []
}

/** Plots convergence, with one curve per cluster size. An incomplete curve runs to the end of its scenario. */
function drawAgreement(results: readonly LoadResult[], width: number): Element {
  const steps = results.flatMap(({ line: { nodes }, agreedMs, unconverged, timeline }) => {
    const step = (ms: number, count: number) => ({
      nodes,
      ms,
      share: count / (agreedMs.length + unconverged),
    })
    const endMs = Math.max(timeline.durationMs - timeline.timedFromMs, agreedMs.at(-1) ?? 0)
    const end = unconverged > 0 ? [step(endMs, agreedMs.length)] : []
    return [step(0, 0), ...agreedMs.map((ms, i) => step(ms, i + 1)), ...end]
  })
  return Plot.plot({
    width,
    height: HEIGHT,
    ...MARGINS,
    ariaLabel: `${results[0]?.line.scenario}: share of converged nodes over time`,
    x: { label: 'time →', ticks: Math.floor(width / 80), tickFormat: timeText, zero: true },
    y: { label: '↑ converged nodes', grid: true, domain: [0, 1], tickFormat: '.0%' },
    color: { type: 'ordinal', scheme: 'viridis', legend: results.length > 1, label: 'nodes' },
    marks: [
      Plot.line(steps, {
        x: 'ms',
        y: 'share',
        z: 'nodes',
        stroke: results.length > 1 ? 'nodes' : 'var(--line)',
        curve: 'step-after',
      }),
      Plot.tip(
        steps,
        Plot.pointer({
          x: 'ms',
          y: 'share',
          title: ({ nodes, ms, share }) =>
            `${nodes} nodes: ${Math.floor(100 * share)} % after ${timeText(ms)}`,
        }),
      ),
    ],
  })
}

const COST_LABELS = {
  cpu: 'CPU ms/s',
  bytes: 'bytes/s of heartbeats and gossip',
  traffic: 'bytes/s of all traffic',
  busiestTraffic: 'bytes/s of the busiest node',
  busiestCpu: 'CPU ms/s of the busiest node',
  memory: 'KiB of memory',
} as const satisfies Record<CostName, string>

function drawCost(
  name: CostName,
  points: readonly { readonly nodes: number; readonly cost: number }[],
  width: number,
): Element {
  return Plot.plot({
    width,
    height: HEIGHT,
    ...MARGINS,
    marginLeft: 60,
    ariaLabel: `${COST_LABELS[name]} per node, against cluster size`,
    x: { type: 'log', label: 'nodes →', ticks: points.map(({ nodes }) => nodes), tickFormat: 'd' },
    y: { label: `↑ ${COST_LABELS[name]}`, grid: true, zero: true },
    marks: [
      Plot.line(points, { x: 'nodes', y: 'cost', stroke: 'var(--line)' }),
      Plot.dot(points, { x: 'nodes', y: 'cost', fill: 'var(--line)', r: 4 }),
      Plot.tip(points, Plot.pointer({ x: 'nodes', y: 'cost' })),
    ],
  })
}

// Builds the tables of convergence times, costs and test setup.

type Figure = {
  [K in keyof LoadLine]-?: LoadLine[K] extends number | null | undefined ? K : never
}[keyof LoadLine]

const LABEL_COLUMNS: readonly Column<LoadResult>[] = [
  { heading: 'Scenario', text: ({ line }) => line.scenario },
  metricColumn('Nodes', 'nodes', String),
]

function resultsTable(results: readonly LoadResult[]): HTMLElement[] {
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
    metricColumn('Views', 'views', wholeText),
    metricColumn(
      'False unreachables',
      'falseUnreachable',
      wholeText,
      'unreachable events about healthy members, summed over all nodes',
    ),
    metricColumn('Flaps', 'flaps', wholeText),
  ])
}

function costsTable(results: readonly LoadResult[]): HTMLElement[] {
  return table('Cost per node', results, [
    ...LABEL_COLUMNS,
    numbers('Bytes/s', ({ line }) => line.traffic?.bytesPerNodeSecond ?? null),
    metricColumn('Of which control', 'bytesPerNodeSecond', wholeText, 'heartbeats, gossip and handshakes'),
    {
      heading: 'Largest message type',
      text: ({ line }) => (line.traffic && largestTypeOf(line.traffic)) ?? '',
    },
    metricColumn('CPU ms/s', 'cpuMsPerNodeSecond', countText, 'per node'),
    metricColumn('KiB', 'rssKiBPerNode', wholeText, 'resident memory per node, including process overhead'),
    metricColumn('Descriptors', 'fdsPerNode', countText, 'per node'),
    metricColumn('Event loop lag', 'loopLagP99Ms', timeText, 'p99 in the worst process'),
  ])
}

function dilationSection(results: readonly LoadResult[]): HTMLElement[] {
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

function setupTables({ settings, flows, hosts }: LoadReport): HTMLElement[] {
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
  return { ...numbers(heading, ({ line }: LoadResult) => line[name] ?? null, format), ...(hint && { hint }) }
}

// Builds the top of the report: the verdict, the summary cards and the limits.

function verdictText({ hasPassed, hasWarnings, verdict }: Summary): HTMLElement {
  return element(
    'strong',
    { class: hasPassed ? (hasWarnings ? 'warning' : 'good') : 'bad' },
    ...prose(`${verdict}.`),
  )
}

function answerCards(answers: readonly Answer[]): HTMLElement[] {
  return answers.map(({ question, answer, details, isBad }) =>
    element(
      'article',
      {},
      element('h2', {}, question),
      element('p', { class: isBad ? 'answer bad' : 'answer' }, answer),
      element('ul', {}, ...details.map((detail) => element('li', {}, ...prose(detail)))),
    ),
  )
}

/** Shows one row per limit, failed limits first, with its value in each scenario. */
function limitsTable(verdicts: readonly Verdict[]): HTMLElement[] {
  const isSweep = new Set(verdicts.map(({ size }) => size)).size > 1
  const rows = [...groupBy(verdicts, ({ limit }) => limit)]
    .map(([limit, all]) => ({ limit, all, holds: all.every(({ holds }) => holds) }))
    .sort((a, b) => Number(a.holds) - Number(b.holds))
  const measuredText = (verdict: Verdict): string =>
    `${verdict.scenario}${isSweep ? ` of ${verdict.size}` : ''}: ${valueText(verdict)}${verdict.holds ? '' : ' ✗'}`
  return table(
    'Limits',
    rows,
    [
      { heading: 'Verdict', text: ({ holds }) => (holds ? '✓ passed' : '✗ failed') },
      { heading: 'Limit', text: ({ limit }) => limit },
      { heading: 'Measured', text: ({ all }) => all.map(measuredText).join(' · ') },
    ],
    false,
  )
}

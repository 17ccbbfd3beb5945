/**
 * Builds the report sections on calls, downed members and units. A result's `users` field holds the call
 * statistics.
 */
import * as Plot from '@observablehq/plot'
import { element } from '../../../../operate/page/element.js'
import { timeText } from '../../../../operate/page/format.js'
import { groupBy } from '../../../report/group.js'
import type { Drawing } from '../../../report/page/drawing.js'
import type { CallFigures, Downed, LoadResult, UserFigures } from '../../result.js'
import { countsText, impactText, namesText, whyText } from '../../verdicts/format.js'
import { numbers, table } from './table.js'
import { eventMarks } from './timeline.js'

const MARGINS = { marginLeft: 54, marginRight: 12, marginTop: 24 } as const
const BAD_OUTCOMES = ['late', 'failed', 'lost'] as const

export function usersDrawings(results: readonly LoadResult[]): Drawing[] {
  const called = results.filter(({ users }) => users !== undefined)
  const times = called.flatMap(({ users }) => users!.seconds.flatMap(({ p50Ms, p99Ms }) => [p50Ms, p99Ms]))
  const known = times.filter((ms): ms is number => Number.isFinite(ms))
  // One scale for all, so that scenarios can be compared.
  const least = known.reduce((a, b) => Math.min(a, b), 10)
  const most = known.reduce((a, b) => Math.max(a, b), 10)
  const scale = [10 ** Math.floor(Math.log10(least)), 10 ** Math.ceil(Math.log10(most + 1))] as const
  return called.map((result) => {
    const users = result.users!
    const harm = impactText(users.during, users.after)
    return {
      title: nameOf(result, results),
      text:
        users.noticedMs === 0
          ? 'no calls were affected'
          : `affected for ${timeText(users.noticedMs)}: ${harm}`,
      cases: [
        {
          name: 'all',
          draw: (width) => drawCalls(result, scale, width),
        },
      ],
    }
  })
}

function drawCalls(result: LoadResult, scale: readonly [number, number], width: number): Element {
  const users = result.users!
  const events = eventMarks(result, result.timeline.callsFromMs, frame(users).domain)
  const key = (name: string, text = name) => element('span', { class: `key ${name}` }, text)
  const keys = [key('median', 'p50'), key('tail', 'p99'), ...BAD_OUTCOMES.map((name) => key(name))]
  return element(
    'div',
    {},
    drawLatency(users, scale, events.rules(), width),
    drawAffectedCalls(users, events.rules(), width),
    element('p', { class: 'keys' }, ...keys, ...events.keys),
  )
}

function frame({ seconds, duringMs }: UserFigures) {
  return {
    domain: [Math.min(0, seconds[0]!.second), seconds.at(-1)!.second + 1],
    shade: Plot.rectX([0], { x1: () => 0, x2: () => duringMs / 1000, fill: 'var(--raised)' }),
  }
}

function drawLatency(
  users: UserFigures,
  [least, most]: readonly [number, number],
  rules: Plot.Markish[],
  width: number,
): Element {
  const { domain, shade } = frame(users)
  const x = ({ second }: { second: number }): number => second + 0.5
  const ticks = Array.from({ length: Math.round(Math.log10(most / least)) + 1 }, (_, i) => least * 10 ** i)
  return Plot.plot({
    ...{ width, height: 170, ...MARGINS, marginBottom: 8 },
    ariaLabel: 'call latency per second',
    x: { domain, axis: null },
    y: { type: 'log', label: '↑ latency', domain: [least, most], ticks, tickFormat: timeText },
    marks: [
      shade,
      Plot.gridY(ticks),
      rules,
      Plot.line(users.seconds, { x, y: 'p99Ms', stroke: 'var(--tail)' }),
      Plot.line(users.seconds, { x, y: 'p50Ms', stroke: 'var(--line)' }),
      Plot.tip(
        users.seconds,
        Plot.pointerX({
          x,
          y: 'p99Ms',
          title: ({ second, p50Ms, p99Ms }) =>
            `second ${second}: p50 ${timeText(p50Ms)}, p99 ${timeText(p99Ms)}`,
        }),
      ),
    ],
  })
}

function drawAffectedCalls(users: UserFigures, rules: Plot.Markish[], width: number): Element {
  const { domain, shade } = frame(users)
  const bars = users.seconds.flatMap((second) =>
    BAD_OUTCOMES.map((harm) => ({
      second: second.second,
      harm,
      share: second[harm] / Math.max(1, second.calls),
    })),
  )
  const most = users.seconds.reduce(
    (a, { calls, late, failed, lost }) => Math.max(a, (late + failed + lost) / calls || 0),
    0.1,
  )
  return Plot.plot({
    ...{ width, height: 130, ...MARGINS, marginBottom: 34 },
    ariaLabel: 'share of late, failed and lost calls per second',
    x: { domain, label: 'seconds →', ticks: 6 },
    y: { label: '↑ affected calls', domain: [0, most], nice: true, ticks: 2, tickFormat: '.0%' },
    color: { domain: BAD_OUTCOMES, range: BAD_OUTCOMES.map((harm) => `var(--${harm})`) },
    marks: [
      shade,
      Plot.rectY(bars, { x1: 'second', x2: ({ second }) => second + 1, y: 'share', fill: 'harm' }),
      Plot.ruleY([0]),
      rules,
    ],
  })
}

export function callsTables(results: readonly LoadResult[]): HTMLElement[] {
  return results.flatMap((result) => {
    const rows = Object.entries(result.users?.flows ?? {}).flatMap(([flow, phases]) =>
      Object.entries(phases).map(([phase, figures]: [string, CallFigures]) => ({ flow, phase, ...figures })),
    )
    const calls = table(nameOf(result, results), rows, [
      { heading: 'Flow', text: ({ flow }) => flow },
      { heading: 'Phase', text: ({ phase }) => phase },
      numbers('Calls', ({ calls }) => calls),
      numbers('p50', ({ p50Ms }) => p50Ms, timeText),
      numbers('p99', ({ p99Ms }) => p99Ms, timeText),
      numbers('p99.9', ({ p999Ms }) => p999Ms, timeText),
      numbers('Max', ({ maxMs }) => maxMs, timeText),
      ...BAD_OUTCOMES.map((harm) =>
        numbers<(typeof rows)[number]>(harm[0]!.toUpperCase() + harm.slice(1), (row) => row[harm]),
      ),
      { heading: 'Errors', text: whyText },
    ])
    const remarks = Object.entries({
      'Error events:': result.troubles,
      'Program counters:': result.counts,
    })
      .filter(([, counts]) => Object.keys(counts).length > 0)
      .map(([who, counts]) => `${who} ${countsText(counts)}.`)
    return remarks.length === 0 || rows.length === 0
      ? calls
      : [...calls, element('p', { class: 'remarks' }, remarks.join(' '))]
  })
}

export function downedTables(results: readonly LoadResult[]): HTMLElement[] {
  const rowsOf = <T>(of: (result: LoadResult) => readonly T[]) =>
    results.flatMap((result) => of(result).map((row) => ({ ...row, name: nameOf(result, results) })))
  const decisions = rowsOf(({ decisions }) => grouped(decisions, ({ decision }) => decision))
  const downed = rowsOf(({ downed }) =>
    grouped(downed, ({ by, endedAfterMs }) => `${by.toSorted()} ${Number.isFinite(endedAfterMs)}`),
  )
  const suspected = rowsOf(({ suspected }) => grouped(suspected, () => ''))
  const first = (rows: readonly { afterMs: number }[]): number =>
    Math.min(...rows.map(({ afterMs }) => afterMs))
  const last = (rows: readonly Downed[], key: 'endedAfterMs' | 'backAfterMs'): number =>
    Math.max(...rows.map((row) => row[key] ?? Number.NaN))
  return [
    ...table('Downed members (times from the start of the scenario)', downed, [
      { heading: 'Scenario', text: ({ name }) => name },
      { heading: 'Members', text: ({ all }) => namesText(all.map(({ nodeId }) => nodeId)) },
      { heading: 'By', text: ({ all }) => all[0]!.by.join(', ') || 'no strategy' },
      numbers('First downed', ({ all }) => first(all), timeText),
      numbers('Last stopped', ({ all }) => last(all, 'endedAfterMs'), timeText),
      numbers('Last rejoined', ({ all }) => last(all, 'backAfterMs'), timeText),
    ]),
    ...table('Downing decisions', decisions, [
      { heading: 'Scenario', text: ({ name }) => name },
      { heading: 'Decided by', text: ({ all }) => namesText([...new Set(all.map(({ by }) => by))]) },
      numbers('After', ({ all }) => first(all), timeText),
      { heading: 'Decision', text: ({ all }) => all[0]!.decision },
      { heading: 'Reason', text: ({ all }) => all[0]!.why },
    ]),
    ...table('Healthy members reported unreachable', suspected, [
      { heading: 'Scenario', text: ({ name }) => name },
      { heading: 'Members', text: ({ all }) => namesText(all.map(({ nodeId }) => nodeId)) },
      numbers('Reports', ({ all }) => all.reduce((sum, { reports }) => sum + reports, 0)),
    ]),
  ]
}

export function unitsTable(results: readonly LoadResult[]): HTMLElement[] {
  const rows = results.flatMap((result) =>
    result.units === undefined ? [] : { ...result.units, name: nameOf(result, results) },
  )
  return table(
    'Units',
    rows,
    [
      { heading: 'Scenario', text: ({ name }) => name },
      numbers('Units', ({ units }) => units),
      numbers('Starts', ({ starts }) => starts),
      numbers('Max owners', ({ ownersMax }) => ownersMax),
      numbers('Time with two owners', ({ twoOwnersMs }) => twoOwnersMs, timeText),
      numbers('Longest without owner', ({ ownerlessMs }) => ownerlessMs, timeText),
      numbers('Unowned at end', ({ withoutOwner }) => withoutOwner),
      numbers('Fencing token violations', ({ fencesFallen }) => fencesFallen),
    ],
    false,
  )
}

function grouped<T>(rows: readonly T[], keyOf: (row: T) => string): { readonly all: readonly T[] }[] {
  return [...groupBy(rows, keyOf).values()].map((all) => ({ all }))
}

function nameOf({ line, size }: LoadResult, results: readonly LoadResult[]): string {
  return results.every((result) => result.size === size) ? line.scenario : `${line.scenario} at ${size} nodes`
}

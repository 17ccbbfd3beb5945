/** Formats the setup, scenario results and verdict of `skein load` for the terminal. */

import type { Paint } from '../../../cli/style.js'
import { tableLines } from '../../../cli/table.js'
import { wrapText } from '../../../cli/wrap-text.js'
import { countText, timeText } from '../../../operate/page/format.js'
import type { Growth } from '../../load/growth.js'
import type { Summary } from '../../load/report/report-data.js'
import type { CallFigures, HostFacts, LoadResult, UserFigures, Verdict } from '../../load/result.js'
import type { SetupFacts } from '../../load/setup/node-setup.js'
import { bothTimesText, nodeCpuText } from '../../load/verdicts/dilation.js'
import {
  countsText,
  downedText,
  growthSentences,
  largestTypeOf,
  namesText,
  outcomeText,
  settingsText,
  trafficTexts,
  unitsText,
  valueText,
  wholeText,
  whyText,
} from '../../load/verdicts/format.js'
import { faultOf, happeningsOf } from '../../load/verdicts/story.js'
import { timeCards } from '../../load/verdicts/time-cards.js'
import { flowText } from '../../load/work/flows.js'
import { workLines } from '../work-lines.js'

export function setupLines({ settings, flows, replaced }: SetupFacts): string[] {
  return [
    ...wrapText(`Node options: ${settingsText(settings)}`, '  '),
    ...(replaced.length === 0 ? [] : [`The test overrides these options: ${replaced.join(', ')}`]),
    ...flows.map((flow) => `${flow.name}: ${flowText(flow)}`),
  ]
}

export function hostLine({ address, roundTripMs, clockOffsetMs, clockErrorMs }: HostFacts): string {
  const clock = `clock offset ${timeText(Math.abs(clockOffsetMs))} ± ${timeText(clockErrorMs)}`
  return `Host ${address}: round trip ${timeText(roundTripMs)}, ${clock}`
}

export function resultLines(result: LoadResult, paint: Paint, details: boolean): string[] {
  const { line, remark, disagreementNodeSeconds, fdsMaxPerNode, falseReports } = result
  const { scenario, nodes, ok, views, falseUnreachable, flaps } = line
  const steps = [
    ['first', line.firstMs],
    ['p50', line.p50Ms],
    ['p99', line.p99Ms],
    ['last', line.lastMs],
  ] as const
  const times = steps.map(([name, ms]) => `${name} ${ms === null ? 'never' : timeText(ms)}`).join(', ')
  const verdict = paint(ok ? 'green' : 'red', outcomeText(result))
  const falsePositives = `${wholeText(falseUnreachable)} false unreachables, ${wholeText(flaps)} flaps`
  const cost = [
    `${wholeText(line.traffic?.bytesPerNodeSecond ?? line.bytesPerNodeSecond)} bytes/s`,
    `${countText(line.cpuMsPerNodeSecond)} ms CPU/s`,
    `${wholeText(line.rssKiBPerNode)} KiB`,
    `${countText(line.fdsPerNode)} file descriptors (peak ${countText(fdsMaxPerNode)})`,
  ]
  return [
    `${paint('bold', scenario)}: ${nodes} nodes ${verdict}; ${times}`,
    `  ${wholeText(views)} views, ${disagreementNodeSeconds} node-seconds of disagreement, ${falseUnreachable + flaps > 0 ? paint('red', falsePositives) : falsePositives}`,
    ...(Number.isFinite(line.rssKiBPerNode)
      ? [`  per node: ${cost.join(', ')}`, `  event loop lag: ${timeText(line.loopLagP99Ms)} (p99)`]
      : []),
    ...(line.recoveryMs == null
      ? []
      : [`  recovery: all nodes agreed ${timeText(line.recoveryMs)} after the restart`]),
    ...trafficLines(result),
    ...(line.dilation === undefined ? [] : [`  ${bothTimesText(line)}`]),
    ...(line.busiestNode === undefined ? [] : [`  busiest node: ${nodeCpuText(line.busiestNode)}`]),
    ...(result.atRest?.busiestNode === undefined
      ? []
      : [`  busiest node afterwards: ${nodeCpuText(result.atRest.busiestNode)}`]),
    ...(line.work === undefined || !details ? [] : workLines(line.work, '  ')),
    ...falseReports
      .slice(0, 1)
      .map(
        ({ observer, subject, afterMs }) =>
          `  first false unreachable: ${observer} reported ${subject} at ${timeText(afterMs)}`,
      ),
    ...(remark === '' ? [] : [`  ${remark}`]),
    ...consequenceLines(result, paint).map((text) => `  ${text}`),
  ]
}

/** Omits a phase without messages. */
function trafficLines({ line, atRest }: LoadResult): string[] {
  const phases = Object.entries({ traffic: line.traffic, 'traffic afterwards': atRest?.traffic })
  return phases.flatMap(([label, traffic]) => {
    if (traffic === undefined || largestTypeOf(traffic) === undefined) return []
    const [mean, busiest] = trafficTexts(traffic)
    return [`  ${label}: ${mean}`, `    ${busiest}`]
  })
}

/** Warns once for all scenarios with event loop lag, and gives the advice of the worst. */
export function overloadLines(results: readonly LoadResult[], paint: Paint): string[] {
  const lagging = results
    .filter(({ line, advice }) => line.overloaded || advice !== undefined)
    .sort((a, b) => b.line.loopLagP99Ms - a.line.loopLagP99Ms)
  if (lagging.length === 0) return []
  const cause =
    lagging.find(({ advice }) => advice !== undefined)?.advice?.text ??
    'The machine was overloaded, or the program blocked the event loop. Try --dilate auto.'
  const text = `Timings are unreliable in ${namesText(lagging.map(({ line }) => line.scenario))}. ${cause}`
  return ['', ...wrapText(text).map((line) => paint('yellow', line))]
}

function consequenceLines(result: LoadResult, paint: Paint): string[] {
  const { downed, decisions, users, units, stoodStillMs = 0, troubles, counts } = result
  const largest = decisions.toSorted((a, b) => b.members - a.members).slice(0, 1)
  const callImpact = users?.noticedMs
    ? paint('red', `calls were affected for ${timeText(users.noticedMs)}`)
    : 'no calls were affected'
  return [
    ...faultLines(result),
    ...(downed.length === 0 ? [] : [paint('red', downedText(downed, faultOf(result)?.fromMs))]),
    ...largest.map(
      ({ by, strategy, decision, why }) => `${strategy} on ${by}: ${decision}${why === '' ? '' : `: ${why}`}`,
    ),
    ...(users === undefined
      ? []
      : [
          `${callImpact}; longest ${units === undefined ? 'call' : 'call or unit handover'} ${timeText(stoodStillMs)}`,
          ...callLines(users),
          ...((result.line.dilation ?? 1) > 1
            ? ['  these latencies are not valid, because time is dilated']
            : []),
        ]),
    ...(units === undefined ? [] : [unitsText(units)]),
    ...(Object.keys(troubles).length === 0 ? [] : [`error events: ${countsText(troubles)}`]),
    ...(Object.keys(counts).length === 0 ? [] : [`program counters: ${countsText(counts)}`]),
  ]
}

/** Names the nodes that the scenario hit, and gives its times beside their bounds. */
function faultLines(result: LoadResult): string[] {
  return [
    ...happeningsOf(result).flatMap(({ kind, text }) => (kind === 'fault' ? text : [])),
    ...timeCards([result], () => '').map(({ question, answer }) => `${question}: ${answer}`.toLowerCase()),
  ]
}

function callLines({ flows }: UserFigures): string[] {
  const rows = Object.entries(flows).flatMap(([name, phases]) =>
    Object.entries(phases).map(([phase, figures]: [string, CallFigures], i) => {
      const { calls, p50Ms, p99Ms, maxMs, late, failed, lost } = figures
      return [
        ...[i === 0 ? name : '', phase, wholeText(calls)],
        ...[p50Ms, p99Ms, maxMs].map((ms) => timeText(ms ?? Number.NaN)),
        ...[late, failed, lost].map(wholeText),
        whyText(figures),
      ]
    }),
  )
  const headings = ['', '', 'calls', 'p50', 'p99', 'max', 'late', 'failed', 'lost', '']
  return tableLines(headings, rows).map((text) => `  ${text}`)
}

export function verdictLines(
  verdicts: readonly Verdict[],
  { hasPassed, hasWarnings, verdict, notes }: Summary,
  paint: Paint,
): string[] {
  const rows = verdicts.map((each) => [
    ...[each.holds ? 'ok' : 'FAILED', each.limit, each.scenario],
    ...[`${each.size}`, valueText(each)],
  ])
  const colour = (text: string, row: number, column: number): string =>
    column === 0 ? paint(verdicts[row]!.holds ? 'green' : 'red', text) : text
  return [
    '',
    ...notes.flatMap((note) => [...wrapText(`Note: ${note}`, '  '), '']),
    ...(rows.length === 0 ? [] : tableLines(['', 'limit', 'scenario', 'nodes', 'measured'], rows, colour)),
    ...wrapText(verdict).map((line) => paint(hasPassed ? (hasWarnings ? 'yellow' : 'green') : 'red', line)),
  ]
}

export function growthLines(growth: Growth): string[] {
  return ['', ...growthSentences(growth).flatMap((sentence) => wrapText(sentence, '  '))]
}

/** What `skein load` tells people of one scenario. */
import { durationText } from '../../cluster/text/duration.js'
import type { Growth } from '../../lab/load/growth.js'
import type { Summary } from '../../lab/load/report/report-data.js'
import type { CallFigures, HostFacts, LoadResult, UserFigures, Verdict } from '../../lab/load/result.js'
import type { SetupFacts } from '../../lab/load/setup/node-setup.js'
import {
  countsText,
  downedText,
  settingsText,
  unitsText,
  valueText,
  wholeText,
} from '../../lab/load/verdicts/words.js'
import { flowText } from '../../lab/load/work/flows.js'
import { timeText } from '../../page/words.js'
import type { Paint } from '../style.js'
import { tableLines } from '../table.js'

export function setupLines({ settings, flows, replaced }: SetupFacts): string[] {
  return [
    `each node has ${settingsText(settings)}`,
    ...(replaced.length === 0 ? [] : [`the test sets these options itself: ${replaced.join(', ')}`]),
    ...flows.map((flow) => `${flow.name}: ${flowText(flow)}`),
  ]
}

export function hostLine({ address, roundTripMs, clockOffsetMs, clockErrorMs }: HostFacts): string {
  const clock = `its clock differs by ${timeText(Math.abs(clockOffsetMs))}, known within ${timeText(clockErrorMs)}`
  return `host ${address}: a round trip takes ${timeText(roundTripMs)}; ${clock}`
}

export function resultLines(result: LoadResult, paint: Paint): string[] {
  const { line, remark, disagreementNodeSeconds, fdsMaxPerNode, falseReports, advice } = result
  const { scenario, nodes, ok, views, falseUnreachable, flaps } = line
  const steps = [
    ['first', line.firstMs],
    ['half', line.p50Ms],
    ['99 %', line.p99Ms],
    ['last', line.lastMs],
  ] as const
  const times = steps.map(([name, ms]) => `${name} ${ms === null ? 'never' : durationText(ms)}`).join(', ')
  const verdict = ok ? paint('green', 'one view') : paint('red', 'no one view')
  const wrong = `${falseUnreachable} false unreachables, ${flaps} flaps`
  const cost = [
    `${line.bytesPerNodeSecond} bytes/s`,
    `${line.cpuMsPerNodeSecond} ms CPU/s`,
    `${line.rssKiBPerNode} KiB`,
    `${line.fdsPerNode} descriptors (at most ${fdsMaxPerNode})`,
  ]
  return [
    `${paint('bold', scenario)}: ${verdict} of ${nodes} nodes; ${times}`,
    `  ${views} views, ${disagreementNodeSeconds} node-seconds of disagreement, ${falseUnreachable + flaps > 0 ? paint('red', wrong) : wrong}`,
    `  each node: ${cost.join(', ')}; loops late by ${line.loopLagP99Ms} ms (p99)`,
    ...falseReports
      .slice(0, 1)
      .map(
        ({ observer, subject, afterMs }) =>
          `  the first: ${observer} lost ${subject}, ${Math.abs(afterMs)} ms ${afterMs < 0 ? 'before' : 'after'} the moment that times are taken from`,
      ),
    ...(remark === '' ? [] : [`  ${remark}`]),
    ...consequenceLines(result, paint).map((text) => `  ${text}`),
    ...(line.overloaded
      ? [paint('yellow', '  this machine was overloaded: the figures are its own, not those of the protocol')]
      : []),
    ...(advice === undefined ? [] : [paint('yellow', `  ${advice.text}`)]),
  ]
}

function consequenceLines(result: LoadResult, paint: Paint): string[] {
  const { downed, decisions, users, units, stoodStillMs = 0, troubles, counts } = result
  const largest = decisions.toSorted((a, b) => b.members - a.members).slice(0, 1)
  const noticed = users?.noticedMs
    ? paint('red', `users noticed for ${timeText(users.noticedMs)}`)
    : 'users noticed nothing'
  return [
    ...(downed.length === 0 ? [] : [paint('red', downedText(downed))]),
    ...largest.map(
      ({ by, strategy, decision, why }) => `${strategy} on ${by}: ${decision}${why === '' ? '' : `: ${why}`}`,
    ),
    ...(users === undefined
      ? []
      : [`${noticed}; work stood still for up to ${timeText(stoodStillMs)}`, ...callLines(users)]),
    ...(units === undefined ? [] : [unitsText(units)]),
    ...(Object.keys(troubles).length === 0 ? [] : [`the nodes told of ${countsText(troubles)}`]),
    ...(Object.keys(counts).length === 0 ? [] : [`the program counted ${countsText(counts)}`]),
  ]
}

function callLines({ flows }: UserFigures): string[] {
  const rows = Object.entries(flows).flatMap(([name, phases]) =>
    Object.entries(phases).map(([phase, figures]: [string, CallFigures], i) => {
      const { calls, p50Ms, p99Ms, maxMs, late, failed, lost, duplicates, disordered, why } = figures
      const others = Object.entries({ duplicates, disordered }).filter(([, count]) => count > 0)
      return [
        ...[i === 0 ? name : '', phase, wholeText(calls)],
        ...[p50Ms, p99Ms, maxMs].map((ms) => timeText(ms ?? Number.NaN)),
        ...[late, failed, lost].map(wholeText),
        countsText({ ...why, ...Object.fromEntries(others) }),
      ]
    }),
  )
  const headings = ['', '', 'calls', 'half', '99 %', 'longest', 'late', 'failed', 'lost', '']
  return tableLines(headings, rows).map((text) => `  ${text}`)
}

export function verdictLines(
  verdicts: readonly Verdict[],
  { hasPassed, verdict }: Summary,
  paint: Paint,
): string[] {
  const rows = verdicts.map((each) => [
    ...[each.holds ? 'holds' : 'FAILS', each.limit, each.scenario],
    ...[`${each.size}`, valueText(each)],
  ])
  const colour = (text: string, row: number, column: number): string =>
    column === 0 ? paint(verdicts[row]!.holds ? 'green' : 'red', text) : text
  return [
    '',
    ...tableLines(['', 'limit', 'scenario', 'nodes', 'measured'], rows, colour),
    paint(hasPassed ? 'green' : 'red', verdict),
  ]
}

export function growthLine({ nodes, exponents: { cpu, bytes, memory } }: Growth): string {
  const sizes = `${nodes.slice(0, -1).join(', ')} and ${nodes.at(-1)}`
  return `with ${sizes} nodes, what each costs grows as their number to the power of ${cpu} (CPU), ${bytes} (bytes), ${memory} (memory)`
}

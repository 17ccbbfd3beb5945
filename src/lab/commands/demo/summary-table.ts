/** Formats the demo's final table of measurements and targets. */
import type { Summary } from './report.js'

/** Targets for an idle machine. Missing one does not fail a step. */
const TARGETS = {
  formMs: 2000,
  fdsBeyondNode: 16,
  detectKillMs: 300,
  pauseDetectMs: 5000,
} as const

type Row = readonly [what: string, figure: string, target: string]

/** Returns the available measurements, followed by the verdict. */
export function summaryLines(summary: Summary): string[] {
  const rows = [...formRows(summary), ...faultRows(summary), ...refusalRows(summary)]
  const widths = [0, 1, 2].map((i) => Math.max(...rows.map((row) => row[i]!.length), 0))
  const verdict = summary.ok
    ? 'all steps passed'
    : `FAILED in step ${summary.failedStep ?? '?'}: ${summary.error ?? 'unknown'}`
  return [
    ...rows.map((row) => `  ${row.map((cell, i) => cell.padEnd(widths[i]!)).join('  ')}`.trimEnd()),
    '',
    verdict,
  ]
}

function formRows({ nodes, transport, formMs, fdsBeyondNode, quiet }: Summary): Row[] {
  const rows: Row[] = [['nodes, transport', `${nodes}, ${transport ?? 'not started'}`, '']]
  if (formMs !== undefined) rows.push(['all up everywhere', ms(formMs), atMost(formMs, TARGETS.formMs, 'ms')])
  if (typeof fdsBeyondNode === 'number') {
    rows.push([
      'extra file descriptors per agent',
      `${fdsBeyondNode}`,
      atMost(fdsBeyondNode, TARGETS.fdsBeyondNode, ''),
    ])
  }
  if (quiet !== undefined)
    rows.push([`false positives in ${quiet.ms} ms`, `${quiet.suspicionEvents}`, 'none'])
  return rows
}

function faultRows(s: Summary): Row[] {
  const rows: Row[] = []
  if (s.detectKillMs !== undefined) {
    rows.push([
      'killed: unreachable everywhere',
      ms(s.detectKillMs),
      atMost(s.detectKillMs, TARGETS.detectKillMs, 'ms'),
    ])
  }
  if (s.removeMs !== undefined) rows.push(['killed: removed everywhere', ms(s.removeMs), ''])
  if (s.rejoinMs !== undefined) rows.push(['restarted: up everywhere', ms(s.rejoinMs), ''])
  if (s.pauseDetectMs !== undefined) {
    // The net transport tolerates longer pauses by design.
    const target = s.transport === 'native' ? atMost(s.pauseDetectMs, TARGETS.pauseDetectMs, 'ms') : ''
    rows.push(['paused: unreachable everywhere', ms(s.pauseDetectMs), target])
  }
  if (s.pauseHealMs !== undefined) rows.push(['resumed: reachable everywhere', ms(s.pauseHealMs), ''])
  if (s.stall?.skipped !== undefined) rows.push(['blocked loop', 'skipped', s.stall.skipped])
  else if (s.stall !== undefined) {
    rows.push(['blocked loop: stalled events per observer', `${s.stall.stalledEvents}`, 'once'])
    rows.push(['blocked loop: unreachable', `${s.stall.unreachableEvents}`, 'never'])
  }
  return rows
}

function refusalRows({ leaveMs, duplicate, stray }: Summary): Row[] {
  const rows: Row[] = []
  if (leaveMs !== undefined) rows.push(['left: removed everywhere, not quarantined', ms(leaveMs), ''])
  if (duplicate !== undefined) rows.push(['duplicate nodeId', duplicate.code, 'member unaffected'])
  for (const [reason, count] of Object.entries(stray ?? {})) {
    rows.push([`stray connections closed as ${reason}`, `${count}`, ''])
  }
  return rows
}

function ms(value: number): string {
  return `${Math.round(value)} ms`
}

/** Formats a target, and marks a miss. */
function atMost(value: number, target: number, unit: string): string {
  const text = `at most ${target} ${unit}`.trimEnd()
  return value <= target ? text : `${text}: MISSED`
}

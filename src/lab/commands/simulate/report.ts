/** Formats the output of `skein simulate`, as text or as JSON lines. */

import type { Paint } from '../../../cli/style.js'
import { durationText } from '../../../cluster/text/duration.js'
import { workPerNode } from '../../report/work-per-node.js'
import type { Plan } from '../../sim/plan/plan.js'
import { ownSettings, planLines } from '../../sim/plan/plan-lines.js'
import type { Summary } from './totals.js'
import type { Answer, Finding, Smaller } from './worker.js'

/** Some violations list every node's view. */
const DETAIL_LINES_MAX = 12

export interface SeedReport {
  readonly plan: Plan
  readonly answer: Answer
  readonly smaller: Smaller | undefined
  /** The command that reproduces the run. */
  readonly replay: string
}

export function seedJson({ plan, answer, smaller, replay }: SeedReport): string {
  const { finding, work, nodesStarted, skippedFaults, ...figures } = answer
  const perNode = workPerNode(work, nodesStarted)
  const skipped = skippedFaults.length === 0 ? {} : { skippedFaults }
  const violation = finding === undefined ? {} : { violation: finding, replay }
  const shrunk = smaller === undefined ? {} : { shrunk: { plan: smaller.plan, violation: smaller.finding } }
  const { seed, nodes } = plan
  return JSON.stringify({ seed, nodes, ...figures, perNode, ...skipped, ...violation, ...shrunk })
}

export function seedLines({ plan, answer, smaller, replay }: SeedReport, paint: Paint): string[] {
  const { finding, steps, virtualMs, twoOwnersMs } = answer
  const name = `seed ${plan.seed}`
  const owners = twoOwnersMs === 0 ? '' : `two owners for ${durationText(twoOwnersMs)}; `
  if (finding === undefined)
    return [
      `${name}: all rules kept; ${owners}${plan.nodes} nodes, ${steps} steps, ${durationText(virtualMs)}`,
    ]
  const lines = [`${paint('red', `${name}: ${finding.rule}`)} broken ${timeAndKindText(finding)}`]
  const details = finding.detail.split('\n')
  lines.push(...indented(details.slice(0, DETAIL_LINES_MAX)))
  if (details.length > DETAIL_LINES_MAX) lines.push('  (truncated: use --json for more)')
  lines.push(`  ${paint('bold', 'replay')}  ${replay}`)
  if (smaller === undefined) return lines
  const { finding: shrunkFinding, runs } = smaller
  return [
    ...lines,
    `  ${paint('bold', 'shrunk')}  in ${runs} runs; the same rule breaks ${timeAndKindText(shrunkFinding)}: ${shrunkFinding.detail.split('\n')[0]}`,
    ...indented(planLines(smaller.plan)).map((line) => `  ${line}`),
    `          ${planCommand(smaller.plan)}`,
  ]
}

/** Omits default settings. A valid plan contains no single quote, so the shell quoting is safe. */
export function planCommand(plan: Plan): string {
  return `skein simulate --plan '${JSON.stringify({ ...plan, settings: ownSettings(plan) })}'`
}

export function summaryLine(summary: Summary, paint: Paint): string {
  const { seeds, steps, safetyViolations, livenessViolations, virtualMs, wallMs } = summary
  const { twoClustersRuns, twoClustersMs, twoOwnersRuns, twoOwnersMs } = summary
  const broken = safetyViolations + livenessViolations
  const verdict =
    broken === 0
      ? paint('green', 'all rules kept')
      : paint('red', `${safetyViolations} safety and ${livenessViolations} liveness violations`)
  const clusters =
    twoClustersRuns === 0
      ? 'never two clusters'
      : `two clusters in ${counted(twoClustersRuns)} for ${durationText(twoClustersMs)}`
  const owners =
    twoOwnersRuns === 0
      ? ''
      : `${paint('yellow', `two owners in ${counted(twoOwnersRuns)} for ${durationText(twoOwnersMs)}`)}; `
  return `${counted(seeds)}: ${verdict}; ${owners}${clusters}; ${steps} steps, ${durationText(virtualMs)} of virtual time in ${durationText(wallMs)}`
}

export function counted(seeds: number): string {
  return `${seeds} seed${seeds === 1 ? '' : 's'}`
}

function timeAndKindText({ kind, atMs }: Finding): string {
  return `at ${(atMs / 1000).toFixed(3)} s (${kind})`
}

function indented(lines: readonly string[]): string[] {
  return lines.map((line) => `  ${line}`)
}

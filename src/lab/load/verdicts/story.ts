/** Tells what happened in a scenario, for the terminal, the summary and the timeline of the report. */
import { timeText } from '../../../operate/page/format.js'
import type { FaultKind, LoadResult, TimelineEvent } from '../result.js'
import { counted, nodesText } from './format.js'

/** One row of the timeline. Times are relative to the start of the scenario. */
export interface Happening extends Pick<TimelineEvent, 'fromMs' | 'untilMs' | 'nodes'> {
  readonly kind: Exclude<TimelineEvent['kind'], FaultKind> | 'fault' | 'converged' | 'missed'
  /** The moment that the text describes. For a wait, that is its end. */
  readonly atMs: number
  /** A clause whose "after" counts from the first fault. */
  readonly text: string
}

interface Words {
  /** The nodes, and the nodes with "was" or "were". */
  readonly nodes: string
  readonly nodesWere: string
  readonly span: string
}

const FAULTS: Readonly<Record<FaultKind, (words: Words) => string>> = {
  killed: ({ nodesWere }) => `${nodesWere} killed`,
  silenced: ({ nodes }) => `${nodes} froze and fell silent`,
  paused: ({ nodesWere, span }) => `${nodesWere} paused for ${span}`,
  flapped: ({ nodesWere, span }) => `${nodesWere} paused repeatedly for ${span}`,
  cut: ({ nodesWere, span }) => `${nodesWere} cut off from the others for ${span}`,
  lossy: ({ span }) => `packets were dropped for ${span}`,
  starved: ({ span }) => `the nodes were starved of CPU for ${span}`,
  left: ({ nodes }) => `${nodes} left gracefully`,
  closed: ({ nodes }) => `${nodes} closed abruptly`,
}

/** Completes "2 s after". */
const ORIGINS: Readonly<Record<FaultKind, string>> = {
  killed: 'the kill',
  silenced: 'the freeze',
  paused: 'the pause began',
  flapped: 'the first pause began',
  cut: 'the cut',
  lossy: 'the packet loss began',
  starved: 'the CPU shortage began',
  left: 'the leave began',
  closed: 'the close',
}

/** The first thing that the test did to its nodes in this scenario. */
export function faultOf({ timeline }: LoadResult): TimelineEvent | undefined {
  return timeline.events.find(({ kind }) => kind in FAULTS)
}

/**
 * The time until every node had detected the failure, or NaN if one never did. Undefined if the scenario does
 * not wait for that.
 */
export function detectionMsOf(result: LoadResult): number | undefined {
  const kind = faultOf(result)?.kind
  if (kind === 'cut') return result.line.detectedMs ?? Number.NaN
  return kind === 'killed' || kind === 'silenced' ? (result.line.lastMs ?? Number.NaN) : undefined
}

/** Returns the rows in the order of time. */
export function happeningsOf(result: LoadResult): Happening[] {
  const { line, timeline } = result
  const fault = faultOf(result)
  const originMs = fault?.fromMs ?? 0
  const detectionMs = detectionMsOf(result)
  const rows = timeline.events
    .filter(({ kind }) => kind !== 'detected' || detectionMs === undefined)
    .map((event): Happening => {
      // A fault also hits calls that were due just before it.
      const fromMs =
        event.kind === 'failed' || event.kind === 'late' ? Math.max(event.fromMs, originMs) : event.fromMs
      const kind = event.kind in FAULTS ? 'fault' : (event.kind as Happening['kind'])
      const untilMs = Math.max(fromMs, event.untilMs)
      // Units lose their owner at once, but the news is when they have moved.
      const atMs = kind === 'moved' || kind === 'joined' ? untilMs : fromMs
      return { ...event, kind, fromMs, untilMs, atMs, text: clauseOf(event, fault) }
    })
  const addWait = (
    kind: Happening['kind'],
    fromMs: number,
    ms: number,
    done: string,
    missed: string,
  ): void => {
    const hasEnded = Number.isFinite(ms)
    const untilMs = hasEnded ? fromMs + ms : timeline.durationMs
    const text = hasEnded ? `${done} within ${timeText(ms)}` : missed
    rows.push({ kind: hasEnded ? kind : 'missed', fromMs, untilMs, atMs: untilMs, nodes: [], text })
  }
  if (detectionMs !== undefined)
    addWait(
      'detected',
      originMs,
      detectionMs,
      'every node detected the failure',
      'not every node detected the failure',
    )
  const lastMs = line.lastMs ?? Number.NaN
  if ((detectionMs === undefined || fault?.kind === 'cut') && lastMs !== 0)
    addWait(
      'converged',
      timeline.timedFromMs,
      lastMs,
      `all nodes ${fault === undefined ? '' : 'then '}agreed on the members`,
      'the nodes did not agree on the members',
    )
  return rows.sort((a, b) => a.atMs - b.atMs || Number(b.kind === 'fault') - Number(a.kind === 'fault'))
}

/** Returns undefined for a scenario in which the test disturbed no node, and nothing went wrong. */
export function storyOf(result: LoadResult, name: string): string | undefined {
  const rows = happeningsOf(result)
  const isNews = rows.some(({ kind }) => ['fault', 'failed', 'suspected', 'downed'].includes(kind))
  if (!isNews && result.line.ok) return undefined
  const told = rows.filter(({ kind }) => kind !== 'late' && kind !== 'rebalanced')
  const clauses = told.map(({ text }) => text)
  if (result.users !== undefined && !rows.some(({ kind }) => kind === 'failed'))
    clauses.push('no call failed')
  if (result.isTimedOut === true) clauses.push('the step timed out')
  const [opening = 'the step failed', ...others] = clauses
  const sentences = others.map((text) => text.replace(/^(?!node-)./, (letter) => letter.toUpperCase()))
  return `${[`${testTimeText(result, told[0]?.atMs ?? 0)} into the test (${name}), ${opening}`, ...sentences].join('. ')}.`
}

/** Formats a time of the scenario as seconds since the start of the test. */
export function testTimeText({ timeline }: LoadResult, afterMs: number): string {
  return `${(Math.max(0, timeline.startMs + afterMs) / 1000).toFixed(1)} s`
}

function clauseOf(
  { kind, fromMs, untilMs, count, ...event }: TimelineEvent,
  fault: TimelineEvent | undefined,
): string {
  const nodes = nodesText(event.nodes)
  const nodesWere = `${nodes} ${event.nodes.length === 1 ? 'was' : 'were'}`
  const origin = fault === undefined ? 'the step began' : ORIGINS[fault.kind as FaultKind]
  const after = (ms: number): string => `${timeText(Math.max(0, ms - (fault?.fromMs ?? 0)))} after ${origin}`
  const isSame = fault !== undefined && fault.nodes.length > 1 && nodesText(fault.nodes) === nodes
  const these = `these ${counted(event.nodes.length, 'node')}`
  const [they, theyWere] = isSame ? [these, `${these} were`] : [nodes, nodesWere]
  switch (kind) {
    case 'detected':
      return `${theyWere} reported unreachable ${after(fromMs)}`
    case 'suspected':
      return `${nodesWere} falsely reported unreachable ${after(fromMs)}`
    case 'downed':
      return `${theyWere} downed ${after(fromMs)}`
    case 'moved':
      return `${counted(count, 'unit')} of work moved to ${counted(event.nodes.length, 'node')}${count === 1 ? ',' : ', the last one'} ${after(untilMs)}`
    case 'rebalanced':
      return `${counted(count, 'unit was', 'units were')} rebalanced`
    case 'failed':
      return `${counted(count, 'call failed or was', 'calls failed or were')} lost`
    case 'late':
      return `${counted(count, 'call was', 'calls were')} late`
    case 'joined':
      return fault === undefined ? `${nodes} joined` : `${they} rejoined ${after(untilMs)}`
    default:
      return FAULTS[kind]({ nodes, nodesWere, span: timeText(untilMs - fromMs) })
  }
}

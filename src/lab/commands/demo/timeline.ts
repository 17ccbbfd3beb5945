/**
 * The demo's human-readable reporter. On a terminal, it redraws the member table below a scrolling timeline.
 * Otherwise it prints the table after each change, without ANSI sequences.
 */
import type { Line } from '../../../cli/agent-lines.js'
import { type Paint as PaintText, painter, visibleLength } from '../../../cli/style.js'
import type { ShellEvent } from '../../../cluster/events/events.js'
import { eventText } from '../../../cluster/text/events.js'
import type { DemoAgent, Stamped } from './demo-agent.js'
import { type MemberRow, memberLines, type Paint } from './member-table.js'
import { type Reporter, STEP_NAMES, type StepName, type Summary } from './report.js'

/** Where the timeline is drawn. */
export interface Screen {
  write(text: string): void
  /** A terminal that understands ANSI. */
  readonly live: boolean
  readonly coloured: boolean
  columns(): number
}

/** The quiet period is a pause between the numbered steps. */
const NUMBERED: readonly StepName[] = STEP_NAMES.filter((name) => name !== 'quiet')

/** The timeline shows no event of another type. */
const SHOWN_TYPES: ReadonlySet<Line['type']> = new Set([
  'memberUp',
  'memberWeaklyUp',
  'memberLeft',
  'memberExited',
  'memberDowned',
  'memberRemoved',
  'unreachable',
  'reachable',
  'stalled',
  'recovered',
  'downingDecision',
  'quarantined',
  'joinRejected',
  'connectionRejected',
  'selfPaused',
])

function isShown(line: Line): line is Extract<Line, ShellEvent> {
  return SHOWN_TYPES.has(line.type)
}

export class Timeline implements Reporter {
  /** Lines of the newest table. */
  #table: readonly string[] = []
  readonly #style: PaintText
  /** Lines that are on the screen below the timeline, and must be erased before it grows. */
  #drawnLines = 0

  constructor(
    private readonly screen: Screen,
    private readonly sinceStartMs: () => number,
    /** Only this agent's events are shown, to avoid duplicates. */
    private readonly viewpoint: () => DemoAgent | undefined,
  ) {
    this.#style = painter(screen.coloured)
  }

  intro(text: string): void {
    this.#print(text)
  }

  begin(step: StepName, title: string): void {
    const number = NUMBERED.indexOf(step) + 1
    this.#print('')
    this.#print(this.#style('bold', number === 0 ? title : `${number}. ${title}`))
  }

  note(text: string): void {
    this.#print(`${this.#time()}  ${text}`)
  }

  event(agent: DemoAgent, line: Stamped<Line>): void {
    if (agent !== this.viewpoint() || !isShown(line)) return
    this.#print(this.#style('dim', `${this.#time()}  ${agent.name}: ${eventText(line).text}`))
  }

  table(rows: readonly MemberRow[]): void {
    this.#table = memberLines(rows, this.#paint)
    if (this.screen.live) this.#redraw()
    else for (const line of this.#table) this.screen.write(`            | ${line}\n`)
  }

  passed(text: string): void {
    this.#print(`${this.#time()}  ${this.#style('green', 'ok')}  ${text}`)
  }

  failed(text: string): void {
    this.#print(`${this.#time()}  ${this.#style('red', 'FAILED')}  ${text}`)
  }

  /** The table stays where it is, and the verdict is the last line. */
  summary(summary: Summary): void {
    this.#table = []
    this.#drawnLines = 0
    this.#print('')
    for (const line of summaryLines(summary)) this.#print(line)
  }

  #time(): string {
    return `${(this.sinceStartMs() / 1000).toFixed(3).padStart(8)} s`
  }

  /** Prints a line above the table. */
  #print(text: string): void {
    this.#erase()
    this.screen.write(`${text}\n`)
    this.#draw()
  }

  #redraw(): void {
    this.#erase()
    this.#draw()
  }

  #erase(): void {
    if (this.#drawnLines > 0) this.screen.write(`\x1b[${this.#drawnLines}A\x1b[J`)
    this.#drawnLines = 0
  }

  #draw(): void {
    if (!this.screen.live || this.#table.length === 0) return
    // Wrapped lines would break the line count that `#erase` uses.
    if (this.#table.some((line) => visibleLength(line) > this.screen.columns())) return
    for (const line of ['', ...this.#table]) this.screen.write(`${line}\n`)
    this.#drawnLines = this.#table.length + 1
  }

  readonly #paint: Paint = (text, row, column) => {
    if (row.membership === 'removed') return this.#style('dim', text)
    if (column === 'membership') return this.#style(row.membership === 'up' ? 'green' : 'cyan', text)
    if (column !== 'reachability' || row.reachability === 'reachable') return text
    return this.#style(row.reachability.startsWith('stalled') ? 'yellow' : 'red', text)
  }
}

// Formats the demo's final table of measurements and targets.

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
  const rows = rowsOf(summary).filter((row) => row !== undefined)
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

/** A measurement that is missing has no row. */
function rowsOf(s: Summary): (Row | undefined)[] {
  const { quiet, stall, duplicate } = s
  const row = (what: string, value: number | null | undefined, target?: number, unit = ' ms') =>
    typeof value === 'number'
      ? ([what, `${Math.round(value)}${unit}`, atMost(value, target, unit)] as const)
      : undefined
  const stallRows = ({ skipped, stalledEvents, unreachableEvents }: NonNullable<typeof stall>): Row[] =>
    skipped === undefined
      ? [
          ['blocked loop: stalled events per observer', `${stalledEvents}`, 'once'],
          ['blocked loop: unreachable', `${unreachableEvents}`, 'never'],
        ]
      : [['blocked loop', 'skipped', skipped]]
  // The net transport tolerates longer pauses by design.
  const pauseTargetMs = s.transport === 'native' ? TARGETS.pauseDetectMs : undefined
  return [
    ['nodes, transport', `${s.nodes}, ${s.transport ?? 'not started'}`, ''],
    row('all up everywhere', s.formMs, TARGETS.formMs),
    row('extra file descriptors per agent', s.fdsBeyondNode, TARGETS.fdsBeyondNode, ''),
    quiet && [`false positives in ${quiet.ms} ms`, `${quiet.suspicionEvents}`, 'none'],
    row('killed: unreachable everywhere', s.detectKillMs, TARGETS.detectKillMs),
    row('killed: removed everywhere', s.removeMs),
    row('restarted: up everywhere', s.rejoinMs),
    row('paused: unreachable everywhere', s.pauseDetectMs, pauseTargetMs),
    row('resumed: reachable everywhere', s.pauseHealMs),
    ...(stall === undefined ? [] : stallRows(stall)),
    row('left: removed everywhere, not quarantined', s.leaveMs),
    duplicate && ['duplicate nodeId', duplicate.code, 'member unaffected'],
    ...Object.entries(s.stray ?? {}).map(
      ([reason, count]): Row => [`stray connections closed as ${reason}`, `${count}`, ''],
    ),
  ]
}

/** Formats a target, and marks a miss. */
function atMost(value: number, target: number | undefined, unit: string): string {
  return target === undefined ? '' : `at most ${target}${unit}${value <= target ? '' : ': MISSED'}`
}

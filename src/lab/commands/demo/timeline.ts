/**
 * The demo's human-readable reporter. On a terminal, it redraws the member table below a scrolling timeline.
 * Otherwise it prints the table after each change, without ANSI sequences.
 */

import type { Line } from '../../../cli/agent-lines.js'
import { type Paint as PaintText, painter, visibleLength } from '../../../cli/style.js'
import { eventText } from '../../../cluster/text/events.js'
import type { DemoAgent, Stamped } from './demo-agent.js'
import { type MemberRow, memberLines, type Paint } from './member-table.js'
import { type Reporter, STEP_NAMES, type StepName, type Summary } from './report.js'
import { summaryLines } from './summary-table.js'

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
  'failed',
])

export class Timeline implements Reporter {
  readonly #screen: Screen
  readonly #sinceStartMs: () => number
  /** Only this agent's events are shown, to avoid duplicates. */
  readonly #viewpoint: () => DemoAgent | undefined
  /** Lines of the newest table. */
  #table: readonly string[] = []
  readonly #style: PaintText
  /** Lines that are on the screen below the timeline, and must be erased before it grows. */
  #drawnLines = 0

  constructor(screen: Screen, sinceStartMs: () => number, viewpoint: () => DemoAgent | undefined) {
    this.#screen = screen
    this.#style = painter(screen.coloured)
    this.#sinceStartMs = sinceStartMs
    this.#viewpoint = viewpoint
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
    if (
      agent !== this.#viewpoint() ||
      !SHOWN_TYPES.has(line.type) ||
      line.type === 'started' ||
      line.type === 'failed' ||
      line.type === 'summary' ||
      line.type === 'outputLost' ||
      line.type === 'uncontrolled' ||
      line.type === 'memoryFault' ||
      line.type === 'management' ||
      line.type === 'certificateLoaded' ||
      line.type === 'certificateFault'
    )
      return
    this.#print(this.#style('dim', `${this.#time()}  ${agent.name}: ${eventText(line).text}`))
  }

  table(rows: readonly MemberRow[]): void {
    this.#table = memberLines(rows, this.#paint)
    if (this.#screen.live) this.#redraw()
    else for (const line of this.#table) this.#screen.write(`            | ${line}\n`)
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
    return `${(this.#sinceStartMs() / 1000).toFixed(3).padStart(8)} s`
  }

  /** Prints a line above the table. */
  #print(text: string): void {
    this.#erase()
    this.#screen.write(`${text}\n`)
    this.#draw()
  }

  #redraw(): void {
    this.#erase()
    this.#draw()
  }

  #erase(): void {
    if (this.#drawnLines > 0) this.#screen.write(`\x1b[${this.#drawnLines}A\x1b[J`)
    this.#drawnLines = 0
  }

  #draw(): void {
    if (!this.#screen.live || this.#table.length === 0) return
    // Wrapped lines would break the line count that `#erase` uses.
    if (this.#table.some((line) => visibleLength(line) > this.#screen.columns())) return
    for (const line of ['', ...this.#table]) this.#screen.write(`${line}\n`)
    this.#drawnLines = this.#table.length + 1
  }

  readonly #paint: Paint = (text, row, column) => {
    if (row.membership === 'removed') return this.#style('dim', text)
    if (column === 'membership') return this.#style(row.membership === 'up' ? 'green' : 'cyan', text)
    if (column !== 'reachability' || row.reachability === 'reachable') return text
    return this.#style(row.reachability.startsWith('stalled') ? 'yellow' : 'red', text)
  }
}

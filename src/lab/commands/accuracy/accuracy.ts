/** Runs the accuracy benchmark and writes its results to the terminal and to files. */
import { existsSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { EXIT } from '../../../cli/exit.js'
import { linePrinter } from '../../../cli/line-printer.js'
import { type Paint, painter, wantsColours } from '../../../cli/style.js'
import { tableLines } from '../../../cli/table.js'
import { wrapText } from '../../../cli/wrap-text.js'
import type { Answer, Conclusion, Table } from '../../accuracy/conclusion/answer.js'
import { conclusionOf } from '../../accuracy/conclusion/conclusion.js'
import { inputOf, settingsAnswer } from '../../accuracy/conclusion/settings-answer.js'
import { accuracyReport } from '../../accuracy/report/accuracy-report.js'
import type { AccuracyResult } from '../../accuracy/result.js'
import { resultsCsv } from '../../accuracy/result-csv.js'
import { resultJson } from '../../accuracy/result-json.js'
import { SHIPPED } from '../../accuracy/scenarios.js'
import { notesOf, timingNotes } from '../../accuracy/summary/notes.js'
import { describeMachine, machineText } from '../../report/machine.js'
import type { Job } from './jobs.js'
import { type Measured, measure } from './measure.js'
import { resultLines } from './results-table.js'

const { version } = createRequire(import.meta.url)('../../../../package.json') as { version: string }

export interface AccuracyOutput {
  readonly json: boolean
  /** Prints the detailed tables after the conclusion. */
  readonly details: boolean
  /** Identifies the run in every JSON line and CSV row. */
  readonly origin: Pick<AccuracyResult, 'seed' | 'trace' | 'isQuick'>
  /** Path of the CSV file to write. */
  readonly csv?: string | undefined
  /** Path of the HTML report to write. */
  readonly report?: string | undefined
}

/** Resolves with the exit code. A signal ends the run early with partial results. */
export async function accuracy(
  jobs: readonly Job[],
  { json, details, origin, ...files }: AccuracyOutput,
): Promise<number> {
  const startedAt = new Date()
  const machine = machineText(describeMachine())
  const print = linePrinter()
  const withOrigin = (result: AccuracyResult): AccuracyResult => ({ ...result, ...origin, version })
  const printJson = (result: AccuracyResult, conclusion?: Conclusion): void =>
    print(
      resultJson(
        withOrigin(result.isDefault === false ? { ...result, tdQuantilesMs: [] } : result),
        conclusion,
      ),
    )
  // Every line stays a result, so the last one waits for the conclusion.
  let last: AccuracyResult | undefined
  const measured = await measure(jobs, (result) => {
    if (json && last !== undefined) printJson(last)
    last = result
  })
  const { results, recommendations, errors, exit } = measured
  const conclusion = conclusionOf({
    results,
    recommendations,
    isQuick: origin.isQuick,
    isIncomplete: errors.length > 0,
  })
  // The files come first, because the process ends if a reader such as `head` closes its output.
  const [csv, report] = [files.csv, files.report].map((file) => (mayWrite(file, measured) ? file : undefined))
  if (csv !== undefined) writeFileSync(csv, resultsCsv(results.map(withOrigin)))
  if (report !== undefined) {
    const command = ['skein', ...process.argv.slice(2)].join(' ')
    const tookMs = Date.now() - startedAt.getTime()
    const run = { command, startedAt: startedAt.toISOString(), tookMs, machine }
    const notes = [...errors, ...notesOf(results)]
    writeFileSync(report, accuracyReport({ results, conclusion, run: { ...run, notes } }))
  }
  if (json) {
    if (last !== undefined) printJson(last, conclusion)
    const advice = recommendations.flatMap((one) => [
      ...inputOf(one),
      ...sentenceLines(settingsAnswer(one, undefined)),
    ])
    for (const note of [...timingNotes(results), ...advice]) console.error(note)
  } else if (conclusion !== undefined) for (const line of textOf(conclusion, measured, details)) print(line)
  if (csv !== undefined) console.error(`Wrote the results to ${csv}`)
  if (report !== undefined) console.error(`Wrote the report to ${report}`)
  return exit
}

/** A run without results writes no file, and one with invalid input replaces none. */
function mayWrite(file: string | undefined, { results, exit }: Measured): boolean {
  if (file === undefined || results.length === 0) return false
  const isKept = exit === EXIT.notBegun && existsSync(file)
  if (isKept) console.error(`Left ${file} unchanged, because the run failed`)
  return !isKept
}

function textOf(conclusion: Conclusion, { results, recommendations }: Measured, details: boolean): string[] {
  const paint = painter(wantsColours(process.stdout))
  const lines = conclusionLines(conclusion, paint, details)
  const hasAllFigures = conclusion.best.length > 0 && results.every(({ scenario }) => scenario === SHIPPED.id)
  if (hasAllFigures && !details) return lines
  const advised = recommendations.flatMap(({ result, doubts }) => (doubts === undefined ? result : []))
  const figures = details
    ? resultLines(results, paint, process.stdout.columns ?? Number.POSITIVE_INFINITY, advised)
    : ['For all figures, add --details or --report <file.html>.']
  return paragraphs(lines, [...figures, ...notesOf(results).flatMap((note) => wrapText(note))])
}

// Formats the conclusion of `skein accuracy` for the terminal.

/** Without `details`, a further answer has only its sentences. */
export function conclusionLines(conclusion: Conclusion, paint: Paint, details: boolean): string[] {
  const { input, tables, further } = conclusion
  return paragraphs(
    [conclusion.question, ...sentenceLines(conclusion, paint)],
    input.flatMap((text) => wrapText(text)),
    ...tables.map(linesOfTable),
    ...further.flatMap((answer) => [
      [`Another question: ${answer.question}`, ...sentenceLines(answer)],
      ...(details ? answer.tables.map(linesOfTable) : []),
    ]),
  )
}

/** Paints the first sentence bold. */
export function sentenceLines({ sentences, options }: Answer, paint: Paint = (_, text) => text): string[] {
  const [first = '', ...others] = sentences
  return [
    ...wrapText(first, '  ').map((line) => paint('bold', line)),
    ...(options === undefined ? [] : [`  ${options}`]),
    ...others.flatMap((text) => wrapText(text, '  ')),
  ]
}

/** Separates the non-empty groups of lines by blank lines. */
function paragraphs(...groups: readonly (readonly string[])[]): string[] {
  return groups.flatMap((lines) => (lines.length === 0 ? [] : ['', ...lines])).slice(1)
}

function linesOfTable({ title, headings: [corner = '', ...headings], rows, note = '' }: Table): string[] {
  return [
    ...wrapText(title),
    ...tableLines([corner.toUpperCase(), ...headings], rows),
    ...(note === '' ? [] : wrapText(note)),
  ]
}

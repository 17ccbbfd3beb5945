/** Runs the benchmark, and tells what it measured. */
import { writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { accuracyReport } from '../../lab/accuracy/report/accuracy-report.js'
import type { AccuracyResult } from '../../lab/accuracy/result.js'
import { resultsCsv } from '../../lab/accuracy/result-csv.js'
import { resultJson } from '../../lab/accuracy/result-json.js'
import { notesOf, timingNotes } from '../../lab/accuracy/summary/notes.js'
import { describeMachine, machineText } from '../../lab/report/machine.js'
import { linePrinter } from '../line-printer.js'
import { painter, wantsColours } from '../style.js'
import type { Job } from './jobs.js'
import { measure } from './measure.js'
import { resultLines } from './results-table.js'

const { version } = createRequire(import.meta.url)('../../../package.json') as { version: string }

export interface AccuracyOutput {
  readonly json: boolean
  /** What each line of JSON and each row of the table says of its run. */
  readonly origin: Pick<AccuracyResult, 'seed' | 'trace' | 'isQuick'>
  /** A file for the table. */
  readonly csv?: string | undefined
  /** A file for the page. */
  readonly report?: string | undefined
  /** What a reader has to know first, a sentence each. */
  readonly remarks: readonly string[]
}

/** Resolves with the exit code. A signal ends it early, with what is known by then. */
export async function accuracy(
  jobs: readonly Job[],
  { json, origin, csv, report, remarks }: AccuracyOutput,
): Promise<number> {
  const startedAt = new Date()
  const machine = machineText(describeMachine())
  const print = linePrinter()
  const signed = (result: AccuracyResult): AccuracyResult => ({ ...result, ...origin, version })
  const { results, troubles, exit } = await measure(jobs, (result) => {
    if (json)
      print(resultJson(signed(result.isDefault === false ? { ...result, tdQuantilesMs: [] } : result)))
  })
  const notes = [...remarks, ...notesOf(results)]
  if (!json && results.length > 0) {
    const columns = process.stdout.columns ?? Number.POSITIVE_INFINITY
    const lines = resultLines(results, painter(wantsColours(process.stdout)), columns)
    for (const line of [...lines, ...notes]) print(line)
  }
  if (json) for (const note of timingNotes(results)) console.error(note)
  if (csv !== undefined && results.length > 0) {
    writeFileSync(csv, resultsCsv(results.map(signed)))
    console.error(`the table is in ${csv}`)
  }
  if (report !== undefined) {
    const command = ['skein', ...process.argv.slice(2)].join(' ')
    const tookMs = Date.now() - startedAt.getTime()
    const run = { command, startedAt: startedAt.toISOString(), tookMs, machine }
    writeFileSync(report, accuracyReport({ results, run: { ...run, notes: [...troubles, ...notes] } }))
    console.error(`the report is in ${report}`)
  }
  return exit
}

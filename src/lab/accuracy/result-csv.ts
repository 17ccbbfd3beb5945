/** Results as a tidy table: a row for each, a column for each variable. */
import type { AccuracyResult } from './result.js'
import { resultJson } from './result-json.js'

type Cell = number | string | boolean | null | undefined

/** Columns that every table has, whatever was measured. Those of settings and cases follow. */
const COLUMNS = [
  'version',
  'seed',
  'trace',
  'scenario',
  'engine',
  'level',
  'detector',
  'threshold',
  'isDefault',
  'isAtBudget',
  'isQuick',
  'replicates',
  'timing',
  'mistakes',
  'mistakesAtHealthy',
  'nodeDays',
  'mistakesPerNodeDay',
  'mistakesLower95',
  'mistakesUpper95',
  'tdMeanMs',
  'tdMeanLowerMs',
  'tdMeanUpperMs',
  'tdP50Ms',
  'tdP99Ms',
  'faults',
  'undetected',
  'tmMeanMs',
  'pA',
  'bytesPerNodeSecond',
  'messagesPerNodeSecond',
  'viewChanges',
] as const satisfies readonly (keyof AccuracyResult)[]

/** With the digits of the lines of JSON. What was not measured is empty. */
export function resultsCsv(results: readonly AccuracyResult[]): string {
  const rows = results.map(
    (result) => JSON.parse(resultJson({ ...result, tdQuantilesMs: [] })) as AccuracyResult,
  )
  const nested = (['settings', 'parameters'] as const).flatMap((group) =>
    [...new Set(rows.flatMap((row) => Object.keys(row[group] ?? {})))].map((name) => ({ group, name })),
  )
  return [
    [...COLUMNS, ...nested.map(({ group, name }) => `${group}.${name}`)],
    ...rows.map((row) => [
      ...COLUMNS.map((name) => row[name]),
      ...nested.map(({ group, name }) => row[group]?.[name]),
    ]),
  ]
    .map((cells) => `${cells.map(csvCell).join()}\n`)
    .join('')
}

/** A text stays a text: a spreadsheet would run one that begins like a formula. */
export function csvCell(value: Cell): string {
  if (typeof value !== 'string') return String(value ?? '')
  const text = /^[=+\-@\t\r]/.test(value) ? `'${value}` : value
  return /[",;\r\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text
}

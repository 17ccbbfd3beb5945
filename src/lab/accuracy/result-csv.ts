/** Serialises results as CSV, with one row per result. */
import type { AccuracyResult } from './result.js'
import { resultJson } from './result-json.js'

type Cell = number | string | boolean | null | undefined

/** The fixed columns. Columns for settings and case parameters follow them. */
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
  'packetsPerNodeSecond',
] as const satisfies readonly (keyof AccuracyResult)[]

/** Rounds as `resultJson` does. Values that were not measured are empty. */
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

/** Quotes a cell, and escapes a string that a spreadsheet would execute as a formula. */
export function csvCell(value: Cell): string {
  if (typeof value !== 'string') return String(value ?? '')
  const text = /^[=+\-@\t\r]/.test(value) ? `'${value}` : value
  return /[",;\r\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text
}

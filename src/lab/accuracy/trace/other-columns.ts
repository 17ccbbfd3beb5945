/**
 * Keeps what the further columns of a round-trip CSV file say about one link: sequence numbers, and labels
 * that may tell several series apart.
 */

import { groupBy } from '../../report/group.js'
import { TRACE_LIMITS } from './limits.js'
import { countMisfits, type Probes, probesOf, SERIES_ROWS_MIN } from './probe-times.js'
import type { LinkTrace } from './trace.js'

/** A column with few different values. */
export interface Label {
  readonly name: string
  readonly values: readonly string[]
  /** For each row, the index of its value. */
  readonly codes: readonly number[]
}

export interface Column {
  readonly name: string
  readonly index: number
}

export class OtherColumns {
  /** NaN for a row without a number. Empty if the file has no such column. */
  readonly sequences: number[] = []
  readonly #labels: Set<Column & { readonly values: Map<string, number>; readonly codes: number[] }>

  constructor(columns: readonly Column[]) {
    const kept = columns.slice(0, TRACE_LIMITS.labelColumnsMax)
    this.#labels = new Set(kept.map((column) => ({ ...column, values: new Map(), codes: [] })))
  }

  add(cells: readonly string[], sequence: number | undefined): void {
    if (sequence !== undefined) this.sequences.push(sequence)
    for (const label of this.#labels) {
      const { index, values, codes } = label
      const cell = cells[index] ?? ''
      if (!values.has(cell)) values.set(cell, values.size)
      codes.push(values.get(cell)!)
      if (values.size > TRACE_LIMITS.labelValuesMax) this.#labels.delete(label)
    }
  }

  /** Omits constant columns, and those whose values have too few rows to be series. */
  get labels(): Label[] {
    return [...this.#labels]
      .filter(({ values, codes }) => values.size > 1 && codes.length >= SERIES_ROWS_MIN * values.size)
      .map(({ name, values, codes }) => ({ name, values: [...values.keys()], codes }))
  }
}

/** The choice of labels looks only at this many of the earliest rows. */
const SAMPLE_ROWS = 20_000
/** Series run side by side if their label changes at least this often per value. */
const CHANGES_PER_VALUE_MIN = 5
/** A series is regular if at most this share of its gaps differs from the interval. */
const REGULAR_MISFITS_MAX = 0.1

/**
 * Returns the one or two labels that separate concurrent series, or none. Labels qualify if they halve the
 * irregular gaps. Evenly staggered series have none, so a text that changes in most rows need only keep
 * the series regular.
 */
export function seriesLabels(
  link: LinkTrace,
  all: Probes,
  labels: readonly Label[],
  resolutionMs: number,
): readonly Label[] {
  const rows = all.rows.subarray(0, SAMPLE_ROWS)
  const changesOf = ({ codes }: Label) =>
    rows.filter((row, i) => i > 0 && codes[row] !== codes[rows[i - 1]!]).length
  const concurrent = labels.filter((label) => changesOf(label) >= CHANGES_PER_VALUE_MIN * label.values.length)
  if (concurrent.length === 0) return []
  const misfitsBy = (chosen: readonly Label[]): number => {
    const groups = [...rowsBy(chosen, rows).values()]
    if (rows.length < SERIES_ROWS_MIN * groups.length) return Number.POSITIVE_INFINITY
    return groups.reduce(
      (sum, own) => sum + countMisfits(probesOf(link, own, resolutionMs).sentMs, resolutionMs),
      0,
    )
  }
  const pairs = concurrent.flatMap((first, i) => concurrent.slice(i + 1).map((second) => [first, second]))
  let best = { chosen: [] as readonly Label[], misfits: misfitsBy([]) }
  for (const chosen of [...concurrent.map((label) => [label]), ...pairs]) {
    const misfits = misfitsBy(chosen)
    const isStaggered = (label: Label) => 2 * changesOf(label) > rows.length && label.values.some(isText)
    const isRegular =
      best.chosen.length === 0 && misfits <= REGULAR_MISFITS_MAX * rows.length && chosen.every(isStaggered)
    if (misfits < best.misfits / 2 || isRegular) best = { chosen, misfits }
  }
  return best.chosen
}

/** Groups rows by the values of the labels. */
export function rowsBy(labels: readonly Label[], rows: Uint32Array): Map<string, Uint32Array> {
  if (labels.length === 0) return new Map([['', rows]])
  const groups = groupBy(rows, (row) => labels.map(({ values, codes }) => values[codes[row]!]).join(' '))
  return new Map([...groups].map(([key, group]) => [key, Uint32Array.from(group)]))
}

function isText(value: string): boolean {
  return !/^-?\d*(?:[.,]\d+)?$/.test(value)
}

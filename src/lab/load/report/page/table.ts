/** Table helpers for the load report. */
import { element } from '../../../../operate/page/element.js'
import { type Column, sortableTable } from '../../../report/page/sortable-table.js'
import { wholeText } from '../../verdicts/format.js'

/** Returns a table with an optional heading, or nothing if there are no rows. */
export function table<T>(
  title: string,
  rows: readonly T[],
  columns: readonly Column<T>[],
  isHeaded = true,
): HTMLElement[] {
  if (rows.length === 0) return []
  const made = sortableTable(title, columns)
  made.show(rows)
  return [...(isHeaded ? [element('h3', {}, title)] : []), made.element]
}

/** Returns a numeric column. A null value becomes NaN, which sorts last. */
export function numbers<T>(heading: string, of: (row: T) => number | null, format = wholeText): Column<T> {
  const value = (row: T): number => of(row) ?? Number.NaN
  return { heading, value, text: (row) => format(value(row)) }
}

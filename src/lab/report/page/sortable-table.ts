/** Tables of the reports. On a small screen, a wide one shows each row as a block of labelled cells. */
import { element } from '../../../operate/page/element.js'

export interface Column<T> {
  readonly heading: string
  /** The tooltip of the heading. */
  readonly hint?: string
  text(row: T): string
  /** The sort key. NaN always sorts last. Default: the cell text. */
  value?(row: T): number
}

const NARROW_COLUMNS_MAX = 3

export interface SortableTable<T> {
  readonly element: HTMLElement
  show(rows: readonly T[]): void
}

/** A table whose header buttons sort it by any column. */
export function sortableTable<T>(caption: string, columns: readonly Column<T>[]): SortableTable<T> {
  const body = element('tbody')
  let rows: readonly T[] = []
  let sorted: { readonly column: Column<T>; readonly sign: 1 | -1 } | undefined
  const draw = (): void => {
    const { column, sign } = sorted ?? {}
    const ordered = column === undefined ? rows : [...rows].sort((a, b) => compare(column, a, b, sign!))
    body.replaceChildren(...ordered.map((row) => lineOf(columns, row)))
  }
  const headings = columns.map((column) => {
    const button = element('button', { type: 'button', title: column.hint }, column.heading)
    const heading = element('th', { scope: 'col', class: kindOf(column) }, button)
    button.addEventListener('click', () => {
      sorted = { column, sign: sorted?.column === column && sorted.sign === 1 ? -1 : 1 }
      for (const other of headings) other.removeAttribute('aria-sort')
      heading.setAttribute('aria-sort', sorted.sign === 1 ? 'ascending' : 'descending')
      draw()
    })
    return heading
  })
  return {
    element: framed(caption, headings, body),
    show: (next) => {
      rows = next
      draw()
    },
  }
}

/** A table of texts in a fixed order. */
export function plainTable(
  caption: string,
  headings: readonly string[],
  rows: readonly (readonly string[])[],
): HTMLElement {
  const columns = headings.map(
    (heading, i): Column<readonly string[]> => ({ heading, text: (row) => row[i] ?? '' }),
  )
  return framed(
    caption,
    headings.map((heading) => element('th', { scope: 'col', class: 'plain' }, heading)),
    element('tbody', {}, ...rows.map((row) => lineOf(columns, row))),
  )
}

function framed(caption: string, headings: readonly HTMLElement[], body: HTMLElement): HTMLElement {
  const table = element(
    'table',
    { class: headings.length > NARROW_COLUMNS_MAX ? 'wide' : undefined },
    element('caption', {}, caption),
    element('thead', {}, element('tr', {}, ...headings)),
    body,
  )
  // `tabindex` lets keyboard users scroll a wide table.
  return element('div', { class: 'scroll', tabindex: '0', role: 'region', 'aria-label': caption }, table)
}

function lineOf<T>(columns: readonly Column<T>[], row: T): HTMLElement {
  return element(
    'tr',
    {},
    ...columns.map((column) =>
      element('td', { class: kindOf(column), 'data-label': column.heading }, column.text(row)),
    ),
  )
}

function kindOf<T>({ value }: Column<T>): string | undefined {
  return value === undefined ? undefined : 'number'
}

function compare<T>(column: Column<T>, a: T, b: T, sign: 1 | -1): number {
  const { value } = column
  if (value === undefined) return sign * column.text(a).localeCompare(column.text(b), 'en', { numeric: true })
  const [left, right] = [value(a), value(b)]
  if (Number.isNaN(left) || Number.isNaN(right))
    return Number(Number.isNaN(left)) - Number(Number.isNaN(right))
  return sign * (left - right)
}

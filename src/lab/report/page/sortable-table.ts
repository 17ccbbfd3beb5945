/** A table whose header buttons sort it by any column. */
import { element } from '../../../page/element.js'

export interface Column<T> {
  readonly heading: string
  /** The tooltip of the heading. */
  readonly hint?: string
  text(row: T): string
  /** The sort key. NaN always sorts last. Default: the cell text. */
  value?(row: T): number
}

export interface SortableTable<T> {
  readonly element: HTMLElement
  show(rows: readonly T[]): void
}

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
  const table = element(
    'table',
    {},
    element('caption', {}, caption),
    element('thead', {}, element('tr', {}, ...headings)),
    body,
  )
  return {
    // `tabindex` lets keyboard users scroll a wide table.
    element: element('div', { class: 'scroll', tabindex: '0', role: 'region', 'aria-label': caption }, table),
    show: (next) => {
      rows = next
      draw()
    },
  }
}

function lineOf<T>(columns: readonly Column<T>[], row: T): HTMLElement {
  return element(
    'tr',
    {},
    ...columns.map((column) => element('td', { class: kindOf(column) }, column.text(row))),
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

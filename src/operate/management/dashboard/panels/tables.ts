/** The Members and Links tabs. */
import { formatAddress } from '../../../../base/address.js'
import { durationText } from '../../../../cluster/text/duration.js'
import type { Member } from '../../../../membership/model/model.js'
import type { PeerStatus } from '../../../../transport/transport.js'
import { element } from '../../../page/element.js'
import { digits, MISSING } from '../../../page/format.js'
import { signIcon } from '../ring/sign-icon.js'
import { ranksOf } from '../view/notes.js'
import { type PageState, type Show, update } from './panel.js'

export interface Shown {
  readonly element: HTMLElement
  readonly show: Show
}

const nameButton = (name: string): HTMLElement =>
  element('button', { type: 'button', class: 'node', title: name }, name)

/** Higher values are shown as "over 100". JSON encodes infinity as null. */
const PHI_SHOWN_MAX = 100
const PHI_SHOWN_MIN = 0.001

export function phiText(phi: number | null): string {
  if (phi === null || phi > PHI_SHOWN_MAX) return `over ${PHI_SHOWN_MAX}`
  return phi < PHI_SHOWN_MIN ? '0' : digits(phi, 2)
}

export function membersTable({ view, focus }: Pick<PageState, 'view' | 'focus'>): Shown {
  const ranks = (m: Member) => ranksOf(view, m).join(', ')
  const table = new VirtualTable<Member>(
    'Members',
    [
      {
        heading: 'Node',
        cell: (m) => element('span', { class: 'with-sign' }, signIcon(m), nameButton(m.nodeId)),
        key: (m) => m.nodeId,
      },
      { heading: 'Status', cell: (m) => m.status, key: (m) => m.status },
      { heading: 'Reachability', cell: (m) => m.reachability, key: (m) => m.reachability },
      { heading: 'Note', cell: ranks, key: ranks },
      { heading: 'Address', cell: (m) => formatAddress(m.address), key: (m) => formatAddress(m.address) },
      { heading: 'Roles', cell: (m) => m.roles.join(', '), key: (m) => m.roles.join() },
    ],
    focus,
  )
  return {
    element: table.element,
    show: () => {
      const { found, selected } = focus
      const rows = found === undefined ? view.members : view.members.filter(({ uid }) => found.has(uid))
      table.show(rows, `${view.version} ${selected} ${found === undefined ? '' : [...found].join()}`)
    },
  }
}

export function linksTable({ view, focus }: Pick<PageState, 'view' | 'focus'>): Shown {
  const figure = (value: number | null, unit: string): string =>
    typeof value === 'number' ? `${digits(value, 2)}${unit}` : MISSING
  const name = ({ uid, address }: PeerStatus): string =>
    view.member(uid) === undefined ? formatAddress(address) : view.name(uid)
  const table = new VirtualTable<PeerStatus>(
    'Links of this node',
    [
      { heading: 'Peer', cell: (p) => nameButton(name(p)), key: name },
      { heading: 'Link', cell: (p) => (p.linked ? 'open' : 'closed'), key: (p) => Number(p.linked) },
      {
        heading: 'Phi',
        isNumber: true,
        cell: (p) => (p.watched ? phiText(p.phi) : MISSING),
        key: (p) => p.phi,
      },
      {
        heading: 'Round trip',
        isNumber: true,
        cell: (p) => figure(p.rttMs, ' ms'),
        key: (p) => p.rttMs ?? -1,
      },
      {
        heading: 'Silent for',
        isNumber: true,
        cell: (p) => (p.watched ? durationText(p.silentMs) : MISSING),
        key: (p) => p.silentMs,
      },
      {
        heading: 'Loop lag',
        isNumber: true,
        cell: (p) => (p.watched ? durationText(p.loopAgeMs) : MISSING),
        key: (p) => p.loopAgeMs,
      },
      { heading: 'Queued', isNumber: true, cell: (p) => `${p.outboxBytes} B`, key: (p) => p.outboxBytes },
    ],
    focus,
  )
  const note = element(
    'p',
    { class: 'muted' },
    'Connections of this node. Phi rises while a monitored peer is silent; by default, the peer is suspected at 8.',
  )
  return {
    element: element('div', { class: 'links' }, note, table.element),
    show: ({ peers, heardAtMs }) => table.show(peers, `${heardAtMs} ${focus.selected}`),
  }
}

interface TableColumn<T> {
  readonly heading: string
  readonly isNumber?: boolean
  cell(row: T): Node | string
  /** The sort key. */
  key(row: T): number | string
}

/** Must match dashboard.css. */
const ROW_HEIGHT = 26
const OVERSCAN_ROWS = 8

/** A sortable table that renders only its visible rows. */
class VirtualTable<T extends Pick<Member, 'uid'>> {
  readonly element: HTMLElement
  readonly #columns: readonly TableColumn<T>[]
  readonly #focus: PageState['focus']
  readonly #table = element('table')
  readonly #body = element('tbody')
  readonly #headings: readonly HTMLElement[]
  #ordered: T[] = []
  #sorted: { readonly column: TableColumn<T>; readonly sign: 1 | -1 } | undefined
  #version = ''
  #revealed: string | undefined

  constructor(caption: string, columns: readonly TableColumn<T>[], focus: PageState['focus']) {
    this.#columns = columns
    this.#focus = focus
    this.#headings = columns.map((column) => {
      const button = element('button', { type: 'button' }, column.heading)
      button.addEventListener('click', () => this.#sortBy(column))
      return element('th', { scope: 'col', class: kindOf(column) }, button)
    })
    const head = element('thead', {}, element('tr', {}, ...this.#headings))
    this.#table.append(element('caption', {}, caption), head, this.#body)
    const attributes = { class: 'scroll', tabindex: '0', role: 'region', 'aria-label': caption }
    this.element = element('div', attributes, this.#table)
    this.element.addEventListener('scroll', () => this.#draw(), { passive: true })
    new ResizeObserver(() => this.#draw()).observe(this.element)
  }

  /** Does nothing while `version` stays the same. */
  show(rows: readonly T[], version: string): void {
    if (version === this.#version) return
    this.#version = version
    this.#ordered = [...rows]
    this.#sort()
    this.#draw()
    this.#reveal()
  }

  /** Scrolls a newly selected row into view. The table must have been drawn, or it has no height to scroll. */
  #reveal(): void {
    const at = this.#ordered.findIndex(({ uid }) => uid === this.#focus.selected)
    const id = this.#ordered[at]?.uid
    if (id === this.#revealed) return
    this.#revealed = id
    const { scrollTop, clientHeight } = this.element
    const top = at * ROW_HEIGHT
    if (at !== -1 && (top < scrollTop || top > scrollTop + clientHeight - 3 * ROW_HEIGHT))
      this.element.scrollTop = top - clientHeight / 2
  }

  #sortBy(column: TableColumn<T>): void {
    this.#sorted = { column, sign: this.#sorted?.column === column && this.#sorted.sign === 1 ? -1 : 1 }
    for (const heading of this.#headings) heading.removeAttribute('aria-sort')
    const direction = this.#sorted.sign === 1 ? 'ascending' : 'descending'
    this.#headings[this.#columns.indexOf(column)]!.setAttribute('aria-sort', direction)
    this.#sort()
    this.#draw()
  }

  #sort(): void {
    if (this.#sorted === undefined) return
    const { column, sign } = this.#sorted
    this.#ordered.sort((a, b) => sign * compare(column.key(a), column.key(b)))
  }

  #draw(): void {
    const { scrollTop, clientHeight } = this.element
    const count = this.#ordered.length
    const first = Math.max(0, Math.min(count, Math.floor(scrollTop / ROW_HEIGHT)) - OVERSCAN_ROWS)
    const last = Math.min(count, first + Math.ceil(clientHeight / ROW_HEIGHT) + 2 * OVERSCAN_ROWS)
    this.#table.setAttribute('aria-rowcount', String(count + 1))
    const lines = this.#ordered.slice(first, last).map((row, i) => this.#line(row, first + i + 2))
    const focused = document.activeElement?.closest('tr')?.dataset['id']
    update(this.#body, element('tbody', {}, spacer(first), ...lines, spacer(count - last)))
    const again = [...this.#body.rows].find((line) => line.dataset['id'] === focused)
    again?.querySelector('button')?.focus({ preventScroll: true })
  }

  #line(row: T, ariaRowIndex: number): HTMLElement {
    const cells = this.#columns.map((column) => element('td', { class: kindOf(column) }, column.cell(row)))
    const kind = row.uid === this.#focus.selected ? 'selected' : undefined
    const line = element('tr', { 'aria-rowindex': String(ariaRowIndex), class: kind }, ...cells)
    line.dataset['id'] = row.uid
    line.addEventListener('click', () => this.#focus.select(row.uid))
    return line
  }
}

/** Stands in for rows that are not rendered. It has no button to focus. */
function spacer(rows: number): HTMLElement {
  const line = element('tr', { 'aria-hidden': 'true' })
  line.style.height = `${rows * ROW_HEIGHT}px`
  return line
}

function kindOf<T>({ isNumber }: TableColumn<T>): string | undefined {
  return isNumber === true ? 'number' : undefined
}

function compare(a: number | string, b: number | string): number {
  if (typeof a === 'number' && typeof b === 'number') return a - b
  return String(a).localeCompare(String(b), 'en', { numeric: true })
}

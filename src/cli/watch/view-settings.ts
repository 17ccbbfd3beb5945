/** The view settings of `skein watch`, and how keys change them. Pure. */
import { calmness, type MemberRow } from '../operate/members-view.js'

export const SORTS = ['attention', 'address', 'node', 'age'] as const
export type Sort = (typeof SORTS)[number]

export interface Wishes {
  readonly page: 'members' | 'member' | 'events' | 'help'
  /** Uid of a member. */
  readonly selected: string | undefined
  readonly sort: Sort
  /** A row must match all words of the filter. */
  readonly filter: string
  /** True while the user edits the filter. */
  readonly isTyping: boolean
  /** Newest events that are scrolled past. */
  readonly skipped: number
}

export const FIRST_WISHES: Wishes = {
  page: 'members',
  selected: undefined,
  sort: 'attention',
  filter: '',
  isTyping: false,
  skipped: 0,
}

export interface Key {
  /** As `node:readline` has it: `up`, `return`, `escape`, or a letter. */
  readonly name: string | undefined
  /** The typed character, if any. */
  readonly text: string
}

const FILTER_CHARACTERS_MAX = 60

/** The content that the keys navigate. */
export interface Shown {
  /** In display order. */
  readonly rows: readonly MemberRow[]
  readonly events: number
  /** The number of rows that Page Up and Page Down move. */
  readonly pageRows: number
}

/** Returns the new settings, or undefined to quit. */
export function press(wishes: Wishes, key: Key, shown: Shown): Wishes | undefined {
  if (wishes.isTyping) return typed(wishes, key)
  const { page } = wishes
  const { rows } = shown
  if (key.name === 'escape' || key.name === 'backspace')
    return page === 'members' ? { ...wishes, filter: '' } : { ...wishes, page: 'members' }
  if (page === 'members' && key.name === 'return')
    return { ...wishes, page: 'member', selected: rows[selectedIndex(wishes, rows)]?.uid }
  const steps = STEPS[key.name ?? '']?.(shown.pageRows)
  if (steps !== undefined)
    return page === 'events' ? scrolled(wishes, shown, steps) : moved(wishes, rows, steps)
  switch (key.text) {
    case 'q':
      return undefined
    case '?':
      return { ...wishes, page: page === 'help' ? 'members' : 'help' }
    case 'e':
      return { ...wishes, page: page === 'events' ? 'members' : 'events', skipped: 0 }
    case 's':
      return { ...wishes, sort: SORTS[(SORTS.indexOf(wishes.sort) + 1) % SORTS.length]! }
    case '/':
      return { ...wishes, page: 'members', isTyping: true }
    default:
      return wishes
  }
}

const STEPS: Readonly<Record<string, (pageRows: number) => number>> = {
  up: () => -1,
  k: () => -1,
  down: () => 1,
  j: () => 1,
  pageup: (pageRows) => -pageRows,
  pagedown: (pageRows) => pageRows,
  home: () => Number.NEGATIVE_INFINITY,
  end: () => Number.POSITIVE_INFINITY,
}

function typed(wishes: Wishes, { name, text }: Key): Wishes {
  const { filter } = wishes
  if (name === 'return') return { ...wishes, isTyping: false }
  if (name === 'escape') return { ...wishes, isTyping: false, filter: '' }
  if (name === 'backspace') return { ...wishes, filter: filter.slice(0, -1) }
  if (!/^[\x20-\x7e\u{a0}-\u{10ffff}]$/u.test(text)) return wishes
  return { ...wishes, filter: (filter + text).slice(0, FILTER_CHARACTERS_MAX) }
}

function moved(wishes: Wishes, rows: readonly MemberRow[], steps: number): Wishes {
  const from = selectedIndex(wishes, rows)
  const to = Math.min(rows.length - 1, Math.max(0, from + steps))
  return { ...wishes, selected: rows[to]?.uid }
}

/** Scrolls the events, stopping at the oldest page. */
function scrolled(wishes: Wishes, { events, pageRows }: Shown, steps: number): Wishes {
  return { ...wishes, skipped: Math.max(0, Math.min(wishes.skipped - steps, events - pageRows)) }
}

/** Defaults to the first row if the selected member is not listed. */
export function selectedIndex({ selected }: Wishes, rows: readonly MemberRow[]): number {
  return Math.max(
    0,
    rows.findIndex((row) => row.uid === selected),
  )
}

/** Filters and sorts the rows. */
export function arranged(members: readonly MemberRow[], { sort, filter }: Wishes): readonly MemberRow[] {
  const words = filter
    .toLowerCase()
    .split(' ')
    .filter((word) => word !== '')
  const found = words.length === 0 ? members : members.filter((row) => words.every((word) => has(row, word)))
  return sort === 'address' ? found : found.toSorted(ORDERS[sort])
}

/** States match by prefix, so that `reachable` does not match `unreachable`. */
function has(
  { nodeId, address, status, reachability, roles, appVersion, uid }: MemberRow,
  word: string,
): boolean {
  if (status.toLowerCase().startsWith(word) || reachability.startsWith(word)) return true
  return [nodeId, address, appVersion, uid, ...roles].some((text) => text.toLowerCase().includes(word))
}

const ORDERS: Readonly<Record<Exclude<Sort, 'address'>, (a: MemberRow, b: MemberRow) => number>> = {
  attention: (a, b) => calmness(a) - calmness(b),
  node: (a, b) => a.nodeId.localeCompare(b.nodeId, 'en', { numeric: true }),
  age: (a, b) => a.startedAtMs - b.startedAtMs,
}

/** The view settings of `skein watch`, and how keys change them. Pure. */
import { attentionRank, type MemberRow } from '../operate/members-view.js'

export const SORTS = ['attention', 'address', 'node', 'age'] as const
export type Sort = (typeof SORTS)[number]

export interface ViewSettings {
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

export const DEFAULT_SETTINGS: ViewSettings = {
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
export function press(settings: ViewSettings, key: Key, shown: Shown): ViewSettings | undefined {
  if (settings.isTyping) return editFilter(settings, key)
  const { page } = settings
  const { rows } = shown
  if (key.name === 'escape' || key.name === 'backspace')
    return page === 'members' ? { ...settings, filter: '' } : { ...settings, page: 'members' }
  if (page === 'members' && key.name === 'return')
    return { ...settings, page: 'member', selected: rows[selectedIndex(settings, rows)]?.uid }
  const steps = STEPS[key.name ?? '']?.(shown.pageRows)
  if (steps !== undefined)
    return page === 'events' ? scrollEvents(settings, shown, steps) : moveSelection(settings, rows, steps)
  switch (key.text) {
    case 'q':
      return undefined
    case '?':
      return { ...settings, page: page === 'help' ? 'members' : 'help' }
    case 'e':
      return { ...settings, page: page === 'events' ? 'members' : 'events', skipped: 0 }
    case 's':
      return { ...settings, sort: SORTS[(SORTS.indexOf(settings.sort) + 1) % SORTS.length]! }
    case '/':
      return { ...settings, page: 'members', isTyping: true }
    default:
      return settings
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

function editFilter(settings: ViewSettings, { name, text }: Key): ViewSettings {
  const { filter } = settings
  if (name === 'return') return { ...settings, isTyping: false }
  if (name === 'escape') return { ...settings, isTyping: false, filter: '' }
  if (name === 'backspace') return { ...settings, filter: filter.slice(0, -1) }
  if (!/^[\x20-\x7e\u{a0}-\u{10ffff}]$/u.test(text)) return settings
  return { ...settings, filter: (filter + text).slice(0, FILTER_CHARACTERS_MAX) }
}

function moveSelection(settings: ViewSettings, rows: readonly MemberRow[], steps: number): ViewSettings {
  const from = selectedIndex(settings, rows)
  const to = Math.min(rows.length - 1, Math.max(0, from + steps))
  return { ...settings, selected: rows[to]?.uid }
}

/** Scrolls the events, stopping at the oldest page. */
function scrollEvents(settings: ViewSettings, { events, pageRows }: Shown, steps: number): ViewSettings {
  return { ...settings, skipped: Math.max(0, Math.min(settings.skipped - steps, events - pageRows)) }
}

/** Defaults to the first row if the selected member is not listed. */
export function selectedIndex({ selected }: ViewSettings, rows: readonly MemberRow[]): number {
  return Math.max(
    0,
    rows.findIndex((row) => row.uid === selected),
  )
}

/** Filters and sorts the rows. */
export function arranged(
  members: readonly MemberRow[],
  { sort, filter }: ViewSettings,
): readonly MemberRow[] {
  const words = filter
    .toLowerCase()
    .split(' ')
    .filter((word) => word !== '')
  const found =
    words.length === 0 ? members : members.filter((row) => words.every((word) => matchesWord(row, word)))
  return sort === 'address' ? found : found.toSorted(ORDERS[sort])
}

/** States match by prefix, so that `reachable` does not match `unreachable`. */
function matchesWord(
  { nodeId, address, status, reachability, roles, appVersion, uid }: MemberRow,
  word: string,
): boolean {
  if (status.toLowerCase().startsWith(word) || reachability.startsWith(word)) return true
  return [nodeId, address, appVersion, uid, ...roles].some((text) => text.toLowerCase().includes(word))
}

const ORDERS: Readonly<Record<Exclude<Sort, 'address'>, (a: MemberRow, b: MemberRow) => number>> = {
  attention: (a, b) => attentionRank(a) - attentionRank(b),
  node: (a, b) => a.nodeId.localeCompare(b.nodeId, 'en', { numeric: true }),
  age: (a, b) => a.startedAtMs - b.startedAtMs,
}

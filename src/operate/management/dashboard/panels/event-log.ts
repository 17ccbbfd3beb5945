/** The Events tab: a filterable list, newest first, with the same text as the node's log. */

import { element } from '../../../page/element.js'
import type { FeedItem } from '../feed/event-feed.js'
import { DASHBOARD_LIMITS } from '../limits.js'
import { clockText } from '../view/durations.js'
import { EventBuffer } from '../view/event-buffer.js'
import { type Entry, logEntries } from '../view/log-entries.js'
import { type PageState, type Show, searchInput } from './panel.js'
import { wordsOf } from './search.js'

const GAP = 'The dashboard was disconnected. Events from that period are missing'

export interface EventLog {
  readonly element: HTMLElement
  readonly show: Show
  note(event: FeedItem, atMs: number): void
}

export function eventLog({ focus }: Pick<PageState, 'focus'>): EventLog {
  const entries = new EventBuffer<Entry>()
  /** While paused: the frozen entries, and the number of new ones. */
  let pausedEntries: readonly Entry[] | undefined
  let newWhilePaused = 0
  let isDirty = true
  const openedAtMs = Date.now()
  let shownMax: number = DASHBOARD_LIMITS.eventsShown
  const controls = makeControls()
  const { pause, type, text, onlySelected, status } = controls
  const list = element('ol', { tabindex: '0', 'aria-label': 'Events, the newest first' })
  const changed = (): void => {
    isDirty = true
    shownMax = DASHBOARD_LIMITS.eventsShown
  }
  for (const control of [type, text, onlySelected]) control.addEventListener('input', changed)
  focus.onChange(() => {
    if (onlySelected.checked) changed()
  })
  pause.addEventListener('click', () => {
    const paused = pause.getAttribute('aria-pressed') !== 'true'
    pause.setAttribute('aria-pressed', String(paused))
    pause.textContent = paused ? 'Resume' : 'Pause'
    pausedEntries = paused ? [...entries.all] : undefined
    newWhilePaused = 0
    isDirty = true
  })
  const more = element('button', { type: 'button', class: 'more' }, 'Show older events')
  more.addEventListener('click', () => {
    shownMax += DASHBOARD_LIMITS.eventsShown
    isDirty = true
  })
  const show: Show = () => {
    if (!isDirty) return
    isDirty = false
    const known = pausedEntries ?? entries.all
    const words = wordsOf(text.value)
    const wanted = known.filter(
      (entry) =>
        (type.value === '' || entry.type === type.value) &&
        (!onlySelected.checked || entry.nodes.has(focus.selected ?? '')) &&
        words.every((word) => entry.text.toLowerCase().includes(word)),
    )
    const shown = wanted.slice(-shownMax).reverse()
    drawEntries(list, shown)
    if (wanted.length > shown.length) list.append(element('li', {}, more))
    if (shown.length === 0)
      list.append(element('li', { class: 'muted' }, emptyText(entries.all.length, openedAtMs)))
    status.textContent =
      pausedEntries === undefined ? `${wanted.length} of ${known.length}` : `${newWhilePaused} new`
  }
  const note = entryWriter((entry) => {
    entries.add(entry)
    if (pausedEntries !== undefined) newWhilePaused++
    offerType(type, entry.type)
    isDirty = true
  })
  return { element: element('div', { class: 'events' }, controls.bar, list), show, note }
}

/** Each snapshot after the first follows a reconnect, and is listed as a gap. */
function entryWriter(add: (entry: Entry) => void): EventLog['note'] {
  const addEvent = logEntries(add)
  let isConnected = false
  return (event, atMs) => {
    if (event.type !== 'snapshot') addEvent(event, event.at ?? atMs)
    else if (isConnected) add({ atMs, type: 'snapshot', level: 'warn', text: GAP, nodes: new Set() })
    isConnected = true
  }
}

function emptyText(kept: number, openedAtMs: number): string {
  if (kept > 0) return 'No events match these filters'
  return `No events since ${clockText(openedAtMs)}, when this page was opened. Times are in UTC`
}

function makeControls() {
  const pause = element('button', { type: 'button', 'aria-pressed': 'false' }, 'Pause')
  const type = element(
    'select',
    { 'aria-label': 'Type of event' },
    element('option', { value: '' }, 'All types'),
  )
  const text = searchInput('Filter by text')
  const onlySelected = element('input', { type: 'checkbox' })
  const status = element('span', { class: 'muted' })
  const label = element('label', {}, onlySelected, ' selected member only')
  return {
    pause,
    type,
    text,
    onlySelected,
    status,
    bar: element('div', { class: 'bar' }, pause, type, text, label, status),
  }
}

/** Adds the type to the filter's options, in alphabetical order. */
function offerType(select: HTMLSelectElement, type: string): void {
  const options = [...select.options]
  if (options.some(({ value }) => value === type)) return
  const after = options.slice(1).find(({ value }) => value > type)
  select.insertBefore(element('option', { value: type }, type), after ?? null)
}

/** Reuses existing elements, to preserve the user's text selection. */
function drawEntries(list: HTMLElement, shown: readonly Entry[]): void {
  const before = new Map<Entry, HTMLElement>()
  for (const line of list.children) {
    const entry = LINES.get(line as HTMLElement)
    if (entry !== undefined) before.set(entry, line as HTMLElement)
  }
  const lines = shown.map((entry) => before.get(entry) ?? lineOf(entry))
  const kept = new Set<Element>(lines)
  for (const line of [...list.children]) if (!kept.has(line)) line.remove()
  let next = list.firstElementChild
  for (const line of lines) {
    if (line === next) next = next.nextElementSibling
    else list.insertBefore(line, next)
  }
}

const LINES = new WeakMap<HTMLElement, Entry>()

function lineOf(entry: Entry): HTMLElement {
  const at = new Date(entry.atMs).toISOString()
  const line = element(
    'li',
    { class: `is-${entry.level}` },
    element('time', { datetime: at, title: `${at}, ${entry.type}` }, at.slice(11, 19)),
    element('span', {}, entry.text),
  )
  // A click expands a truncated entry.
  line.addEventListener('click', () => line.classList.toggle('whole'))
  LINES.set(line, entry)
  return line
}

/** The Units tab. It polls only while it is visible, because each query reaches many members. */
import type { LockOwnership, Ownership, UnitOwnership } from '../../../../cluster/diagnostics/ownership.js'
import { ownershipNotes, shardRanges, waitersText } from '../../../../cluster/text/ownership.js'
import { element } from '../../../page/element.js'
import { ask } from '../feed/poller.js'
import { DASHBOARD_LIMITS } from '../limits.js'
import { showOnce } from './panel.js'
import type { Shown } from './tables.js'

export function unitsPanel(): Shown {
  const label = 'Filter by name prefix'
  const prefix = element('input', { type: 'search', placeholder: label, 'aria-label': label })
  const list = element('div', { class: 'ownership', tabindex: '0' }, 'Loading…')
  let dueMs = 0
  let isLoading = false
  prefix.addEventListener('input', () => {
    dueMs = 0
  })
  const load = async (): Promise<void> => {
    isLoading = true
    try {
      const ownership = await ask<Ownership>(`cluster/units?${new URLSearchParams({ prefix: prefix.value })}`)
      showOnce(list, JSON.stringify(ownership), () => contents(ownership))
    } catch (error) {
      const text = `Cannot load units and locks: ${(error as Error).message}`
      showOnce(list, text, () => [text])
    }
    isLoading = false
  }
  return {
    element: element('div', {}, element('div', { class: 'bar' }, prefix), list),
    show: (_, nowMs) => {
      if (isLoading || nowMs < dueMs) return
      dueMs = nowMs + DASHBOARD_LIMITS.unitsEveryMs
      void load()
    },
  }
}

function contents(ownership: Ownership): HTMLElement[] {
  const section = (heading: string, rows: HTMLElement[]) =>
    rows.length === 0 ? [] : [element('h3', {}, heading), ...rows]
  return [
    ...ownershipNotes(ownership).map((note) => element('p', {}, note)),
    ...section('Units', ownership.units.map(unitRow)),
    ...section('Locks', ownership.locks.map(lockRow)),
  ]
}

function unitRow({ name, kind, state, owner, shards, why }: UnitOwnership): HTMLElement {
  const status = owner === undefined ? state : `${state} on ${owner}`
  return row(name, status, shards === undefined ? kind : `shards ${shardRanges(shards)}`, why)
}

function lockRow(lock: LockOwnership): HTMLElement {
  const { name, holder, fence, waiting, why } = lock
  const details = [fence && `fencing token ${fence}`, waiting && `waiting: ${waitersText(lock)}`]
  return row(
    name,
    holder === undefined ? 'not held' : `held by ${holder}`,
    details.filter(Boolean).join('; '),
    why,
  )
}

function row(name: string, status: string, details: string, why: string | undefined): HTMLElement {
  return element(
    'div',
    { class: 'entry' },
    element('b', {}, name),
    element('span', { class: 'verdict' }, status),
    element('p', { class: 'muted' }, details),
    ...(why === undefined ? [] : [element('p', { class: 'is-warning' }, why)]),
  )
}

/** The Units tab. It polls only while it is visible, because each query reaches many members. */
import type { LockOwnership, Ownership, UnitOwnership } from '../../../../cluster/diagnostics/ownership.js'
import { ownershipNotes, shardRanges, waitersText } from '../../../../cluster/text/ownership.js'
import { element } from '../../../page/element.js'
import { ask } from '../feed/poller.js'
import { DASHBOARD_LIMITS } from '../limits.js'
import { entry, note, type PolledPanel, polledPanel, searchInput } from './panel.js'

export function unitsPanel(): PolledPanel {
  const prefix = searchInput('Filter by name prefix')
  const load = async () =>
    contents(await ask(`cluster/units?${new URLSearchParams({ prefix: prefix.value })}`))
  return polledPanel('ownership', DASHBOARD_LIMITS.unitsEveryMs, load, prefix)
}

function contents(ownership: Ownership): HTMLElement[] {
  const section = (heading: string, rows: HTMLElement[]) =>
    rows.length === 0 ? [] : [element('h3', {}, heading), ...rows]
  return [
    ...ownershipNotes(ownership).map((text) => element('p', {}, text)),
    ...section('Units', ownership.units.map(unitRow)),
    ...section('Locks', ownership.locks.map(lockRow)),
  ]
}

function unitRow({ name, kind, state, owner, shards, why }: UnitOwnership): HTMLElement {
  const details = shards === undefined ? kind : `shard${shards.length > 1 ? 's' : ''} ${shardRanges(shards)}`
  return row(name, owner === undefined ? state : `${state} on ${owner}`, details, why)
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
  const below = why === undefined ? [] : [element('p', { class: 'is-warning' }, why)]
  return entry(name, status, note(details), ...below)
}

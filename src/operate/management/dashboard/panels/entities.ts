/** The Entities tab: one entity by its name and id, or those with the longest mailboxes and the most failures. */
import {
  type EntityActivity,
  type EntitySurvey,
  leadersBy,
} from '../../../../cluster/diagnostics/entity-load.js'
import type { EntityResult } from '../../../control-socket/entities.js'
import { element } from '../../../page/element.js'
import { ask, post } from '../feed/poller.js'
import { DASHBOARD_LIMITS } from '../limits.js'
import { clockText, seconds } from '../view/durations.js'
import { entry, note, type PolledPanel, polledPanel, searchInput } from './panel.js'
import { tokenDialog } from './token-dialog.js'

export function surveyEntities(name: string, id: string): Promise<EntitySurvey> {
  return ask(`cluster/mailboxes?${new URLSearchParams({ name, id })}`)
}

/** `lookUp` selects an id in all names. */
export function entitiesPanel(): PolledPanel & { lookUp(id: string): void } {
  const [name, id] = [searchInput('Sharded name'), searchInput('Entity id')]
  const load = async () => {
    const isLookup = id.value !== ''
    const { entities, unknown } = await surveyEntities(name.value, id.value)
    const section = (heading: string, rows: readonly EntityActivity[]) => [
      element('h3', {}, heading),
      ...(rows.length === 0 ? [note(unknown.length === 0 ? 'None.' : 'None that is known.')] : rows.map(row)),
    ]
    return [
      ...unknown.map((what) => element('p', { class: 'is-warning' }, `Nothing is known of ${what}.`)),
      ...(isLookup ? section('Entities with this id', entities) : []),
      ...(isLookup ? [] : section('Longest mailboxes', leadersBy('queued', entities))),
      ...(isLookup ? [] : section('Most failures', leadersBy('failures', entities))),
    ]
  }
  return {
    ...polledPanel('entities', DASHBOARD_LIMITS.entitiesEveryMs, load, name, id),
    lookUp: (wanted) => {
      ;[name.value, id.value] = ['', wanted]
      id.dispatchEvent(new Event('input', { bubbles: true }))
    },
  }
}

function row(entity: EntityActivity): HTMLElement {
  const { name, id, owner, isRunning, queued, handling, failures, lastError, stateBytes, pending, parked } =
    entity
  const label = `${name}: ${id}`
  const facts = [
    `${queued} in its mailbox`,
    handling === undefined
      ? 'no message is running'
      : `handling ${handling.type} for ${seconds(handling.forMs)}`,
    `${pending} pending, ${parked} parked`,
    stateBytes === undefined ? 'no saved state' : `${stateBytes.toLocaleString('en')} B of state`,
  ]
  const state = element(
    'button',
    { type: 'button', class: 'node', 'aria-label': `Show the state of ${label}` },
    'Show …',
  )
  state.addEventListener('click', () => showState(name, id))
  const details = element(
    'p',
    {},
    facts.join('; '),
    ' ',
    stateBytes === undefined && pending + parked === 0 ? '' : state,
  )
  const error =
    lastError && `Failures: ${failures}. The last, ${seconds(lastError.agoMs)} ago: ${lastError.message}`
  const below = error === undefined ? [] : [element('p', { class: 'is-warning' }, error)]
  return entry(label, `${isRunning ? 'running' : 'not in memory'} on ${owner}`, details, ...below)
}

function showState(name: string, id: string): void {
  const text = 'Its state and its stored messages are application data, so they need the token.'
  tokenDialog(`State of ${name}: ${id}`, text, 'Show', async (token) => {
    const read = (action: string) => post<EntityResult>('cluster/entities', token, { action, name, id })
    const [{ entities, stale }, { messages }] = await Promise.all([read('show'), read('messages')])
    const { state, base64, alarmAtMs } = entities?.[0] ?? {}
    const age = `As of ${clockText()} UTC${stale ? ', without the changes since its last snapshot' : ''}`
    return `${age}:\n${JSON.stringify({ state, base64, alarmAtMs, messages }, null, 2)}`
  })
}

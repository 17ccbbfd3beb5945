/** The metrics of this node's units and entities. No label holds an entity id. */
import type { EntityLoad } from '../../cluster/diagnostics/entity-load.js'
import type { UnitFault } from '../../cluster/diagnostics/unit-faults.js'
import { gauge, type Metric } from './metric.js'
import { faultLabel, type Live } from './reading.js'

const valuesOf =
  (reason: UnitFault['reason'], value: (fault: UnitFault) => number) =>
  ({ faults }: Live) =>
    Object.fromEntries(
      [...faults.values()].flatMap((one) => (one.reason === reason ? [[faultLabel(one), value(one)]] : [])),
    )

const loadOf =
  (figure: Exclude<keyof EntityLoad, 'name'>) =>
  ({ entityLoads }: Live) =>
    Object.fromEntries(entityLoads.map((load) => [load.name, load[figure]]))

export const UNITS: readonly Metric[] = [
  gauge('entities', { label: 'name', help: 'Entities in the memory of this node' }, loadOf('entities')),
  gauge(
    'mailbox_messages',
    { label: 'name', help: 'Messages that wait in the mailboxes of all entities on this node' },
    loadOf('queuedMessages'),
  ),
  gauge(
    'mailbox_messages_max',
    { label: 'name', help: 'Messages that wait in the fullest mailbox of an entity on this node' },
    loadOf('queuedMessagesMax'),
  ),
  gauge(
    'entities_unloadable',
    {
      label: 'name',
      help: 'Entities on this node whose last start failed; skein explain gives ids and the error; absent before the first',
    },
    valuesOf('load', ({ count }) => count),
  ),
  gauge(
    'handlers_hung',
    {
      label: 'handler',
      help: 'Handlers of units and entities that have run for 5 s or more, by name#type; absent before the first',
    },
    valuesOf('hang', ({ count }) => count),
  ),
  gauge(
    'handler_hang',
    {
      unit: 's',
      label: 'handler',
      help: 'How long the oldest hung handler has run, by name#type; absent before the first',
    },
    valuesOf('hang', ({ forMs }) => forMs / 1000),
  ),
  gauge(
    'alarms_failing',
    {
      label: 'name',
      help: 'Entities on this node whose alarm has failed at every attempt for 5 s or more; absent before the first',
    },
    valuesOf('alarm', ({ count }) => count),
  ),
  gauge(
    'saves_failing',
    {
      label: 'name',
      help: 'Units, shards and entities on this node whose last save failed or hangs; absent before the first',
    },
    valuesOf('save', ({ count }) => count),
  ),
]

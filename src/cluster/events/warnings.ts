/** Reports the conditions that need an operator through `process.emitWarning`, for nodes without a logger. */

import { DefaultLogger } from '../../base/options/default-logger.js'
import type { Logger } from '../../base/options/types.js'
import type { ShellClock } from '../../base/time/clock.js'
import type { ClusterState } from '../../membership/model/model.js'
import { isAnswered } from '../../messaging/answered-failures.js'
import { warnOfDeadLetter } from '../../messaging/dead-letter-warnings.js'
import { UNIT_TOPIC } from '../../messaging/dispatch/topics.js'
import { ExceptionWarnings, handlerText } from '../../messaging/exception-warnings.js'
import { eventText } from '../text/events.js'
import type { EventOf, ShellEvent, ShellEventType } from './events.js'
import { type EventHub, internal } from './hub.js'

interface WarningRule<Event> {
  /** True if only a mistake in the program causes the event, so that a test cluster warns too. */
  readonly isOfProgram?: true
  /** A node warns once per event type and key. Keys must come from a small set. `false` means no warning. */
  readonly key?: (event: Event) => string | false
  /** For a wait that is normal if it is short: warn only if `persists` is true after `afterMs`. */
  readonly delay?: { readonly afterMs: number; readonly persists: (state: ClusterState) => boolean }
}

const hasNoCluster = ({ members }: ClusterState) => members.length === 0

const WARNINGS: { readonly [T in ShellEventType]?: WarningRule<EventOf<T>> } = {
  foundingWaits: { delay: { afterMs: 2000, persists: hasNoCluster } },
  bootstrapWaiting: { delay: { afterMs: 20_000, persists: hasNoCluster } },
  formingWaits: { delay: { afterMs: 5000, persists: ({ formed }) => !formed } },
  otherCluster: { key: ({ outcome }) => outcome === 'stays' && outcome },
  downingWarning: {},
  transportFallback: {},
  authorityWaits: { key: ({ reason }) => reason },
  certificateFault: { key: ({ of, fault }) => `${of} ${fault}` },
  storageFault: {},
  closed: { key: ({ cutOff }) => cutOff !== undefined && 'cutOff' },
  stateMismatch: { isOfProgram: true, key: ({ unit, reason, fields }) => `${unit} ${reason} ${fields}` },
  laneStalled: { key: ({ cause }) => cause },
  shortage: { key: ({ resource }) => resource },
  snapshotMissing: { key: ({ isAccepted }) => !isAccepted && 'waiting' },
  snapshotConflict: {},
  detectionInfeasible: {},
  connectionRejected: {
    key({ isHttp, secrets, reason }) {
      if (isHttp === true) return 'http'
      return secrets === undefined ? reason === 'versionUnsupported' && reason : 'secrets'
    },
  },
}

/** Returns the reporter for exceptions that have no event. Does nothing, and returns undefined, with a logger. */
export function emitWarnings(
  logger: Logger,
  nodeId: string,
  hub: EventHub,
  clock: ShellClock,
  state: () => ClusterState,
): ExceptionWarnings | undefined {
  if (!(logger instanceof DefaultLogger) || logger.events === 'none') return undefined
  const pending = new Map<ShellEventType, { latest: ShellEvent; readonly timer: { cancel(): void } }>()
  const onEvent = (event: ShellEvent) => {
    const { type } = event
    const { key, delay } = WARNINGS[type] as WarningRule<ShellEvent>
    const kind = key?.(event) ?? ''
    if (kind === false) return
    const code = `SKEIN_${type.replace(/[A-Z]/g, '_$&').toUpperCase()}`
    const warn = (shown: ShellEvent) =>
      logger.warnOnce(code, kind, () => `node ${nodeId}: ${eventText(shown).text}`)
    if (delay === undefined) return warn(event)
    const onDue = () => {
      const { latest } = pending.get(type)!
      pending.delete(type)
      if (delay.persists(state())) warn(latest)
    }
    pending.set(type, {
      latest: event,
      timer: pending.get(type)?.timer ?? clock.schedule(delay.afterMs, onDue),
    })
  }
  for (const [type, { isOfProgram }] of Object.entries(WARNINGS))
    if (isOfProgram || logger.events === 'all')
      hub.on(type as ShellEventType, internal<ShellEventType>(onEvent))
  const onLetter = internal<'deadLetter'>((letter) => {
    if (!hub.isHeard(letter.type)) warnOfDeadLetter(logger, nodeId, letter, () => eventText(letter).text)
  })
  hub.on('deadLetter', onLetter)
  hub.on('closed', () => {
    for (const { timer } of pending.values()) timer.cancel()
  })
  return warnOfExceptions(hub, new ExceptionWarnings(nodeId))
}

/** Shows the exceptions of handlers and units, unless the application listens for their events. */
function warnOfExceptions(hub: EventHub, warnings: ExceptionWarnings): ExceptionWarnings {
  const onHandler = internal<'handlerFailed'>((event) => {
    const { type, topic, error } = event
    if (isAnswered(event) || hub.isHeard(type)) return
    const unit = topic.startsWith(`${UNIT_TOPIC}/`) ? topic.slice(UNIT_TOPIC.length + 1) : undefined
    warnings.warn(unit === undefined ? handlerText(topic) : `the handler of ${unitSource(unit)}`, error, type)
  })
  const onUnit = internal<'unitFailed'>(({ type, unit, error }) => {
    if (!hub.isHeard(type)) warnings.warn(unitSource(unit), error, type)
  })
  hub.on('handlerFailed', onHandler)
  hub.on('unitFailed', onUnit)
  return warnings
}

/** All shards and entities of one name, such as `carts#3/anna`, are one source. */
export function unitSource(path: string): string {
  return `unit ${JSON.stringify(path.split('#', 1)[0])}`
}

/** Lists a member's effective options and the origin of each value. */

import { formatAddress } from '../../base/address.js'
import type { OptionOrigin } from '../../base/options/types.js'
import type { DetectionTargets } from '../../transport/detectors/quality/configurator.js'
import { nativeAvailable } from '../../transport/native/load.js'
import type { Secrets } from '../../transport/network-options.js'
import type { MemberOptions, ResolvedOptions } from './member-options.js'
import { resolveOptions } from './resolve.js'

export interface OptionDescription {
  readonly value: unknown
  readonly origin: OptionOrigin
}

/**
 * Returns the value and origin of each member option, by dotted path (`heartbeat.intervalMs`). Throws
 * `ERR_SKEIN_INVALID_OPTION` if `joinCluster` would reject the options.
 */
export function describeOptions(options: MemberOptions): Readonly<Record<string, OptionDescription>> {
  const { options: resolved, origins } = resolveOptions(options, nativeAvailable)
  const described: Record<string, OptionDescription> = {}
  for (const [path, origin] of origins) described[path] = { value: shown(resolved, path), origin }
  const origin = origins.get('downing') ?? 'default'
  for (const [key, value] of Object.entries(downingOptions(resolved)))
    described[`downing.${key}`] = { value, origin }
  return described
}

/** Returns the strategy's settings and effective timeouts. */
function downingOptions({ downing }: ResolvedOptions): Readonly<Record<string, unknown>> {
  const { stableAfterMs, downAllWhenUnstableMs = 0, downRemovalMarginMs = stableAfterMs, settings } = downing
  return { ...settings, stableAfterMs, downAllWhenUnstableMs, downRemovalMarginMs }
}

/** Returns a serializable form of an option. Secrets, callbacks and signals are only reported as present. */
function shown(o: ResolvedOptions, path: string): unknown {
  const own = formatAddress(o.advertise)
  if (path === 'listen') return formatAddress(o.listen)
  if (path === 'advertise') return own
  if (path === 'nodeId') return o.nodeId ?? `${o.advertise.host}/<uid>`
  if (path === 'seeds') return o.seeds?.map(formatAddress) ?? [own]
  if (path === 'dataCenterContacts') return o.dataCenterContacts.map(formatAddress)
  if (path === 'downing') return o.downing.name
  if (path === 'transport') return typeof o.transport === 'function' ? 'custom' : o.transport
  if (path === 'secret') return o.secrets && secretsShown(o.secrets)
  if (path === 'nodeSecret') return o.nodeSecret === undefined ? undefined : '(not shown)'
  if (path === 'tls') return o.tls !== undefined
  if (path === 'messaging.handlers') return Object.keys(o.messaging.handlers)
  if (path === 'signal') return o.signal !== undefined
  if (path === 'logger') return undefined
  if (path.startsWith('detection.'))
    return o.detection?.targets[path.slice('detection.'.length) as keyof DetectionTargets]
  const [group, key] = path.split('.') as [keyof ResolvedOptions, string | undefined]
  return key === undefined ? o[group] : (o[group] as unknown as Record<string, unknown>)[key]
}

function secretsShown(secrets: Secrets): string | false {
  const count = secrets.filter(Boolean).length
  return count > 0 && `${count} (not shown)${secrets.includes(false) ? ', or none' : ''}`
}

/** The resolved options as a table: what a node would run with, and where each value comes from. */
import { formatAddress } from '../../core/model/address.js'
import type { DetectionTargets } from '../../detectors/quality/configurator.js'
import type { OptionOrigin } from '../../options/types.js'
import { nativeAvailable } from '../../transport/native/load.js'
import type { MemberOptions, ResolvedOptions } from './member-options.js'
import { resolveOptions } from './resolve.js'

export interface OptionDescription {
  readonly value: unknown
  readonly origin: OptionOrigin
}

/**
 * Every option by its dotted path (`heartbeat.intervalMs`), with its value and origin. Addresses are texts, the downing
 * strategy is its name, its settings and its times. Nothing is started.
 *
 * Throws `ERR_SKEIN_INVALID_OPTION` for what `joinCluster` would reject.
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

/** The settings of the strategy and its times. */
function downingOptions({ downing }: ResolvedOptions): Readonly<Record<string, unknown>> {
  const { stableAfterMs, downAllWhenUnstableMs = 0, downRemovalMarginMs = stableAfterMs, settings } = downing
  return { ...settings, stableAfterMs, downAllWhenUnstableMs, downRemovalMarginMs }
}

/** Values that print and serialise; callbacks and signals are only said to be there. */
function shown(o: ResolvedOptions, path: string): unknown {
  const own = formatAddress(o.advertise)
  if (path === 'listen') return formatAddress(o.listen)
  if (path === 'advertise') return own
  if (path === 'nodeId') return o.nodeId ?? `${o.advertise.host}/<uid>`
  if (path === 'seeds') return o.seeds?.map(formatAddress) ?? [own]
  if (path === 'dataCenterContacts') return o.dataCenterContacts.map(formatAddress)
  if (path === 'downing') return o.downing.name
  if (path === 'transport') return typeof o.transport === 'function' ? 'custom' : o.transport
  if (path === 'secret') return o.secrets === undefined ? undefined : `${o.secrets.length} (not shown)`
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

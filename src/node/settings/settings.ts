/** Converts flat settings, from the agent's flags or from `SKEIN_*` variables, to `joinCluster` options. */

import { aggregateDiscovery } from '../../discovery/aggregate.js'
import type { BootstrapOptions } from '../../discovery/bootstrap/options.js'
import type { ManagementOptions } from '../../operate/management/options.js'
import type { JoinOptions } from '../join-options.js'
import { downingOf, misplacedFlag } from './downing.js'
import type { ValuesOf } from './kinds.js'
import type { MANAGEMENT_SETTINGS, SETTINGS } from './table.js'
import type { sourcesOf } from './tls.js'

/** Each key is the name of an agent flag in camel case. */
export interface NodeSettings extends ValuesOf<typeof SETTINGS> {
  readonly cluster: string
  readonly listen: string
}

/** Describes the first conflict between settings, if there is one. */
export function settingsFault(
  flags: Partial<NodeSettings>,
  certificates: ReturnType<typeof sourcesOf>,
): string | undefined {
  const fault = misplacedFlag(flags) ?? managementFault(flags)
  if (fault !== undefined || flags.managementTls !== true || certificates.node !== undefined) return fault
  return '--management-tls goes with certificates: set --tls-dir, or pass a folder as its value'
}

/** Combines the secrets of the file with those of `SKEIN_SECRET`, or with the `false` of `--no-secret`. */
export function secretOf({
  secretFile = [],
  secret = true,
}: Pick<NodeSettings, 'secretFile' | 'secret'>): JoinOptions['secret'] {
  const all = [...new Set([...secretFile, ...(secret === true ? [] : secret || [false as const])])]
  return all.length === 0 ? undefined : all.some(Boolean) && all
}

/** Unset flags stay unset, so that the library's defaults apply and are reported as defaults. */
export function joinOptions(flags: NodeSettings): JoinOptions {
  return {
    name: flags.cluster,
    listen: flags.listen,
    advertise: flags.advertise,
    seeds: flags.seeds,
    nodeId: flags.nodeId,
    roles: flags.roles,
    zone: flags.zone,
    host: flags.host,
    dataCenter: flags.dataCenter,
    dataCenterContacts: flags.dataCenterContacts,
    metadata: flags.metadata,
    minMembers: flags.minMembers,
    secret: secretOf(flags),
    downing: downingOf(flags),
    ...managementOptions(flags),
    joinTimeoutMs: flags.joinTimeoutMs,
    foundAloneAfterMs: flags.foundAloneAfterMs === 0 ? false : flags.foundAloneAfterMs,
    failoverAfterMs: flags.failoverAfterMs,
    onOtherCluster: flags.onOtherCluster,
    rejoin: flags.rejoin,
    dataDir: flags.dataDir,
    transport: flags.transport,
    unixSockets: flags.unixSockets === false ? false : undefined,
  }
}

// Builds the management and bootstrap options from flags or environment variables.

type ManagementFlags = ValuesOf<typeof MANAGEMENT_SETTINGS>

/** Describes the first conflict between the flags, if there is one. */
export function managementFault(flags: ManagementFlags): string | undefined {
  const { management, discovery, requiredContactPoints } = flags
  const [, dependentFlag] = NEED_MANAGEMENT.find(([flag]) => flags[flag] !== undefined) ?? []
  if (management === undefined && dependentFlag !== undefined)
    return `${dependentFlag} goes with --management <host:port>`
  if (discovery === undefined) {
    const stray = NEED_DISCOVERY.find(([isGiven]) => isGiven(flags))
    return stray === undefined ? undefined : `${stray[1]} goes with --discovery <kind:value>`
  }
  if (management === undefined)
    return '--discovery goes with --management <host:port>, the address at which other nodes probe this one'
  if (requiredContactPoints === undefined)
    return '--discovery goes with --required-contact-points <n>: a majority of the expected nodes'
  return undefined
}

const NEED_MANAGEMENT: readonly (readonly [flag: keyof ManagementFlags, name: string])[] = [
  ['managementTokenFile', '--management-token-file'],
  ['managementReadTokenFile', '--management-read-token-file'],
  ['managementTls', '--management-tls'],
  ['managementAllowedHosts', '--management-allowed-hosts'],
]

const NEED_DISCOVERY: readonly (readonly [isGiven: (flags: ManagementFlags) => boolean, name: string])[] = [
  [(flags) => flags.requiredContactPoints !== undefined, '--required-contact-points'],
  [(flags) => flags.probeIntervalMs !== undefined, '--probe-interval-ms'],
  [(flags) => flags.stableMarginMs !== undefined, '--stable-margin-ms'],
  [(flags) => flags.newCluster === false, '--no-new-cluster'],
  [(flags) => flags.allowPlainContactPoints === true, '--allow-plain-contact-points'],
]

/** Unset flags stay unset, so that the library's defaults apply. */
export function managementOptions(flags: ManagementFlags): {
  readonly management: ManagementOptions | undefined
  readonly bootstrap: BootstrapOptions | undefined
} {
  const { management: listen, managementTokenFile: token, discovery: parts } = flags
  const { managementReadTokenFile: readToken, managementAllowedHosts: allowedHosts } = flags
  // The caller reads and adds certificates that are in a directory.
  const tls = flags.managementTls === true ? true : undefined
  return {
    management: listen === undefined ? undefined : { listen, token, readToken, tls, allowedHosts },
    bootstrap: parts && {
      discovery: parts.length === 1 ? parts[0]! : aggregateDiscovery(parts),
      requiredContactPoints: flags.requiredContactPoints!,
      probeIntervalMs: flags.probeIntervalMs,
      stableMarginMs: flags.stableMarginMs,
      newClusterEnabled: flags.newCluster === false ? false : undefined,
      allowPlainHttp: flags.allowPlainContactPoints,
    },
  }
}

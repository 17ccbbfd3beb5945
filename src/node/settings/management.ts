/** Builds the management and bootstrap options from flags or environment variables. */

import { aggregateDiscovery } from '../../discovery/aggregate.js'
import type { BootstrapOptions } from '../../discovery/bootstrap/options.js'
import type { ManagementOptions } from '../../operate/management/options.js'
import type { ValuesOf } from './kinds.js'
import type { MANAGEMENT_SETTINGS } from './table.js'

export type ManagementFlags = ValuesOf<typeof MANAGEMENT_SETTINGS>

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

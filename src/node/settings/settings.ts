/** Converts flat settings, from the agent's flags or from `SKEIN_*` variables, to `joinCluster` options. */
import type { JoinOptions } from '../join-options.js'
import { downingOf, misplacedFlag } from './downing.js'
import type { ValuesOf } from './kinds.js'
import { managementFault, managementOptions } from './management.js'
import type { SETTINGS } from './table.js'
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

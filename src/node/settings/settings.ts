/** Converts flat settings, from the agent's flags or from `SKEIN_*` variables, to `joinCluster` options. */
import type { JoinOptions } from '../join-options.js'
import { BadSetting } from './bad-setting.js'
import { type DowningFlags, downingOf, misplacedFlag } from './downing.js'
import { type ManagementFlags, managementFault, managementOptions } from './management.js'
import type { sourcesOf, TlsFlags } from './tls.js'

/** Each key is the name of an agent flag in camel case. */
export interface NodeSettings extends DowningFlags, ManagementFlags, TlsFlags {
  readonly cluster: string
  readonly listen: string
  readonly advertise?: string
  readonly seeds?: readonly string[]
  readonly nodeId?: string
  readonly roles?: readonly string[]
  readonly zone?: string
  readonly host?: string
  readonly dataCenter?: string
  readonly dataCenterContacts?: readonly string[]
  readonly metadata?: Readonly<Record<string, string>>
  readonly minMembers?: number
  readonly secretFile?: readonly string[]
  readonly joinTimeoutMs?: number
  readonly foundAloneAfterMs?: number
  readonly failoverAfterMs?: number
  readonly onOtherCluster?: 'join' | 'tell'
  readonly rejoin?: boolean
  readonly dataDir?: string
  readonly transport?: 'auto' | 'native' | 'net'
  readonly unixSockets?: boolean
}

/** Describes the first conflict between settings, if there is one. */
export function settingsFault(
  flags: NodeSettings,
  certificates: ReturnType<typeof sourcesOf>,
): string | undefined {
  const fault = misplacedFlag(flags) ?? managementFault(flags)
  if (fault !== undefined || flags.managementTls !== true || certificates.node !== undefined) return fault
  return '--management-tls goes with certificates: set --tls-dir, or pass a folder as its value'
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
    secret: flags.secretFile,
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

export function parsePair(text: string): Readonly<Record<string, string>> {
  const at = text.indexOf('=')
  if (at < 1) throw new BadSetting('expected key=value')
  return { [text.slice(0, at)]: text.slice(at + 1) }
}

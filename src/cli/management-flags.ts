/** The flags of what stands around a member: its management server, and the bootstrap that finds its cluster. */
import { type Command, InvalidArgumentError, Option } from 'commander'
import type { BootstrapOptions } from '../bootstrap/options.js'
import {
  aggregateDiscovery,
  type Discovery,
  dnsDiscovery,
  fileDiscovery,
  kubernetesDiscovery,
  staticDiscovery,
} from '../discovery/index.js'
import { isSkeinError } from '../errors.js'
import type { ManagementOptions } from '../operate/management/options.js'
import { secretsIn } from './secret-file.js'
import { whole } from './whole.js'

/** As commander hands them over; the library checks them. */
export interface ManagementFlags {
  readonly management?: string
  readonly managementTokenFile?: readonly string[]
  readonly managementReadTokenFile?: readonly string[]
  /** A folder; true: with the certificates of the node. */
  readonly managementTls?: string | true
  readonly managementAllowedHosts?: readonly string[]
  readonly discovery?: readonly Discovery[]
  readonly requiredContactPoints?: number
  readonly probeIntervalMs?: number
  readonly stableMarginMs?: number
  /** Commander's default is true. */
  readonly newCluster?: boolean
  readonly allowPlainContactPoints?: boolean
}

export function addManagementFlags(command: Command): Command {
  return command
    .option('--management <host:port>', 'serve metrics, health and the dashboard there, as 127.0.0.1:7626')
    .option(
      '--management-token-file <path>',
      'a file with what others must send to change anything there (default: nothing can be changed)',
      secretsIn,
    )
    .option(
      '--management-read-token-file <path>',
      'a file with what others must send to read anything there but health (default: everybody may)',
      secretsIn,
    )
    .option(
      '--management-tls [path]',
      'speak HTTPS there: with the certificates of the node, or with tls.crt and tls.key of a folder',
    )
    .option(
      '--management-allowed-hosts <name,...>',
      'names by which it may be asked, beside addresses and localhost (default: none on loopback, else any)',
      names,
    )
    .addOption(
      new Option(
        '--discovery <kind:value>',
        `where other management servers may be, instead of --seeds: ${KINDS_TEXT}; may be repeated`,
      )
        .argParser(discovery)
        .conflicts('seeds'),
    )
    .option(
      '--required-contact-points <n>',
      'with --discovery: nodes that must find each other before one founds a cluster; a majority of all',
      whole,
    )
    .option('--probe-interval-ms <ms>', 'with --discovery: how often each of them is asked', whole)
    .option(
      '--stable-margin-ms <ms>',
      'with --discovery: how long it must name the same ones before that',
      whole,
    )
    .option('--no-new-cluster', 'with --discovery: only join a cluster, never found one')
    .option(
      '--allow-plain-contact-points',
      'with --discovery and --management-tls: also ask those that speak no TLS yet',
    )
}

function names(text: string, before: readonly string[] = []): readonly string[] {
  return [...before, ...text.split(',').map((name) => name.trim())]
}

const KINDS: Readonly<Record<string, (value: string) => Discovery>> = {
  static: (value) => staticDiscovery(value.split(',').map((point) => point.trim())),
  dns: (name) => dnsDiscovery({ name }),
  file: (path) => fileDiscovery(path),
  kubernetes: (service) => kubernetesDiscovery({ service }),
}
const KINDS_TEXT = 'static:<host:port,...>, dns:<name>, file:<path> or kubernetes:<service>'

function discovery(text: string, before: readonly Discovery[] = []): readonly Discovery[] {
  const [, kind = '', value = ''] = /^(\w+):(.+)$/.exec(text) ?? []
  const make = Object.hasOwn(KINDS, kind) ? KINDS[kind] : undefined
  if (make === undefined) throw new InvalidArgumentError(`expected ${KINDS_TEXT}`)
  try {
    return [...before, make(value)]
  } catch (error) {
    throw isSkeinError(error) ? new InvalidArgumentError(error.message) : error
  }
}

/** What is wrong with the flags together; undefined when nothing is. */
export function entranceFault(flags: ManagementFlags): string | undefined {
  const { management, discovery, requiredContactPoints } = flags
  const [, alone] = OF_MANAGEMENT.find(([flag]) => flags[flag] !== undefined) ?? []
  if (management === undefined && alone !== undefined) return `${alone} goes with --management <host:port>`
  if (discovery === undefined) {
    const stray = OF_BOOTSTRAP.find(([isGiven]) => isGiven(flags))
    return stray === undefined ? undefined : `${stray[1]} goes with --discovery <kind:value>`
  }
  if (management === undefined)
    return '--discovery goes with --management <host:port>, where the other nodes ask this one'
  if (requiredContactPoints === undefined)
    return '--discovery goes with --required-contact-points <n>: a majority of the nodes that are to be there'
  return undefined
}

const OF_MANAGEMENT: readonly (readonly [flag: keyof ManagementFlags, name: string])[] = [
  ['managementTokenFile', '--management-token-file'],
  ['managementReadTokenFile', '--management-read-token-file'],
  ['managementTls', '--management-tls'],
  ['managementAllowedHosts', '--management-allowed-hosts'],
]

const OF_BOOTSTRAP: readonly (readonly [isGiven: (flags: ManagementFlags) => boolean, name: string])[] = [
  [(flags) => flags.requiredContactPoints !== undefined, '--required-contact-points'],
  [(flags) => flags.probeIntervalMs !== undefined, '--probe-interval-ms'],
  [(flags) => flags.stableMarginMs !== undefined, '--stable-margin-ms'],
  [(flags) => flags.newCluster === false, '--no-new-cluster'],
  [(flags) => flags.allowPlainContactPoints === true, '--allow-plain-contact-points'],
]

/** Unset flags stay unset, so that the library's defaults stand. */
export function entranceOptions(flags: ManagementFlags): {
  readonly management: ManagementOptions | undefined
  readonly bootstrap: BootstrapOptions | undefined
} {
  const { management: listen, managementTokenFile: token, discovery: parts } = flags
  const { managementReadTokenFile: readToken, managementAllowedHosts: allowedHosts } = flags
  // Those of a folder are added by who reads it.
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

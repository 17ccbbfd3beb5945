/** Combines the user's options with the node id, address and directory that the load test assigns. */

import { join, resolve } from 'node:path'
import { parseAddress } from '../../../base/address.js'
import { isLoopback } from '../../../base/options/checks.js'
import { InvalidOptionError, refuseUnknownKeys } from '../../../base/options/invalid-option.js'
import { fileLease } from '../../../cluster/lease/file-lease.js'
import { DOWNING_NAMES, strategyOf } from '../../../membership/downing/by-name.js'
import type { DowningStrategy } from '../../../membership/model/downing-strategy.js'
import type * as Skein from '../../../node/index.js'
import { LARGE_TEST_NODES } from '../bounds.js'
import type { NodePlace, ProcessConfig } from '../host-protocol.js'
import type { ProgramNode } from '../index.js'
import { counted, settingText } from '../verdicts/format.js'
import { certifiedHostsOf } from './certificates.js'
import { type NamedDowning, needsServices, PROFILES, type SetupFacts } from './node-setup.js'
import type { Options, UserModules } from './program.js'

/** The maximum, so that the test's own timeout expires first and reports its measurements. */
const JOIN_TIMEOUT_MS = 3_600_000
const ASSIGNED_OPTIONS = ['name', 'nodeId', 'listen', 'advertise', 'seeds', 'bootstrap', 'signal']
const DOWNING_KEYS = [
  ...['name', 'stableAfterMs', 'downAllWhenUnstableMs', 'downRemovalMarginMs', 'role', 'quorumSize'],
  ...['downIfAlone', 'referee', 'downAllIfLessThanNodes', 'acquireDelayMs', 'leaseFile', 'leaseTtlMs'],
]

/**
 * Imports the same bundle as a program's `import 'skein'`, so that both share message types and error
 * classes.
 */
export function importSkein(): Promise<typeof Skein> {
  return import(new URL('../../../entries/index.js', import.meta.url).href)
}

export function factsOf(
  { nodeId }: NodePlace,
  { nodes, host, seeds, setup, dilation = 1 }: ProcessConfig,
): ProgramNode {
  const index = Number(nodeId.slice('node-'.length))
  return { nodeId, index, nodes, host, seeds, dilation, options: setup.programOptions ?? {} }
}

/** Builds one node's options. */
export function nodeOptions(
  place: NodePlace,
  config: ProcessConfig,
  modules: UserModules,
): Skein.JoinOptions {
  const given = givenOptions(place, config, modules)
  const { downing, dataDir, management, ...others } = given
  const userEntries = Object.entries(others).filter(([name]) => !ASSIGNED_OPTIONS.includes(name))
  const { nodeId, listen } = place
  const { cluster: name, seeds, host, dilation = 1 } = config
  const needsSecret =
    given['tls'] === undefined && !seeds.every((seed) => isLoopback(parseAddress(seed)!.host))
  return {
    joinTimeoutMs: JOIN_TIMEOUT_MS,
    ...(needsSecret && { secret: config.secret }),
    ...Object.fromEntries(userEntries),
    ...{ name, nodeId, listen, seeds },
    ...(downing !== undefined && { downing: strategyFrom(downing, seeds) }),
    // The state of a test is disposable.
    dataDir:
      typeof dataDir === 'string'
        ? join(resolve(dataDir), `${name}-${host}`, nodeId)
        : ((dataDir ?? false) as false),
    // Polling spins on the clock, so in dilated time an idle node would seem to need several cores.
    ...(dilation > 1 && { messaging: { ...(given['messaging'] as object), busyPollMicros: 0 } }),
    ...(management !== undefined && { management: managementAt(management, listen) }),
  }
}

/** Validates the options of every node as `joinCluster` would, and summarises them. */
export async function describeSetup(config: ProcessConfig, modules: UserModules): Promise<SetupFacts> {
  const { describeOptions } = await importSkein()
  const placeOf = (index: number) => ({ nodeId: `node-${index}`, listen: config.seeds[0]! })
  const nodes = Array.from({ length: Math.max(1, config.nodes) }, (_, index) => {
    const place = placeOf(index)
    const effective = describeOptions(nodeOptions(place, config, modules))
    const given = givenOptions(place, config, modules)
    return { given, effective, settings: shownSettings(effective, given) }
  })
  const all = Array.from({ length: config.nodesMax }, (_, index) =>
    nodeOptions(placeOf(index), config, modules),
  )
  const leastOf = (path: string): number =>
    nodes.reduce(
      (least, { effective }) => Math.min(least, effective[path]!.value as number),
      Number.POSITIVE_INFINITY,
    )
  return {
    settings: mergeSettings(nodes.map(({ settings }) => settings)),
    replaced: ASSIGNED_OPTIONS.filter((name) => nodes.some(({ given }) => given[name] !== undefined)),
    beatIntervalMs: leastOf('heartbeat.intervalMs'),
    stalledAfterMs: leastOf('heartbeat.stalledAfterMs'),
    flows: modules.flows,
    roles: all.map(({ roles = [] }) => roles),
    certifiedHosts: certifiedHostsOf(all.map(({ tls }) => tls)),
    digest: modules.digest,
  }
}

/** Selects the downing settings and the options that the user set for one node. */
function shownSettings(effective: ReturnType<typeof Skein.describeOptions>, given: Options): Options {
  const shown = Object.entries(effective).filter(([path, { origin }]) => {
    const [name = ''] = path.split('.')
    if (name === 'downing') return path !== 'downing.address'
    return origin === 'given' && name in given && !ASSIGNED_OPTIONS.includes(name) && name !== 'logger'
  })
  return {
    ...Object.fromEntries(shown.map(([path, { value }]) => [path, value])),
    ...(given['dataDir'] !== undefined && { dataDir: given['dataDir'] }),
    ...(given['management'] !== undefined && { 'management.listen': 'one port per node' }),
  }
}

function givenOptions(place: NodePlace, config: ProcessConfig, modules: UserModules): Options {
  const { profile, downing, dataDir } = config.setup
  // Separate machines would use TCP, and the move to a Unix socket doubles the event loop turns that a first
  // call needs.
  const transport =
    config.nodesMax >= LARGE_TEST_NODES && needsServices(config.setup) ? { unixSockets: false } : {}
  const layers = [
    transport,
    PROFILES[profile],
    ...modules.optionsOf(factsOf(place, config)),
    { downing, dataDir },
  ]
  return Object.fromEntries(layers.flatMap(Object.entries).filter(([, value]) => value !== undefined))
}

/**
 * Resolves a named strategy. The referee defaults to the first seed, since users cannot know the addresses.
 */
function strategyFrom(given: unknown, seeds: readonly string[]): DowningStrategy {
  if (typeof given === 'object' && given !== null && 'decide' in given) return given as DowningStrategy
  const choice = (typeof given === 'string' ? { name: given } : given) as NamedDowning
  if (!DOWNING_NAMES.includes(choice?.name))
    throw new InvalidOptionError(
      'downing',
      given,
      `a strategy, or { name } with one of ${DOWNING_NAMES.join(', ')}`,
    )
  refuseUnknownKeys(choice, DOWNING_KEYS, 'downing.')
  const { leaseFile, leaseTtlMs: ttlMs, referee = seeds[0] } = choice
  const strategy = strategyOf({ ...choice, referee })
  return leaseFile === undefined ? strategy : { ...strategy, ...{ lease: fileLease(leaseFile, { ttlMs }) } }
}

/** Gives each node a free management port. A server configured for loopback stays on loopback. */
function managementAt(given: unknown, listen: string): Skein.ManagementOptions {
  const options = given as Skein.ManagementOptions
  if (typeof given !== 'object' || given === null) return options
  const wanted = typeof options.listen === 'string' ? parseAddress(options.listen) : options.listen
  const isLocal = wanted === undefined || isLoopback(wanted.host)
  return { ...options, listen: { host: isLocal ? '127.0.0.1' : parseAddress(listen)!.host, port: 0 } }
}

// Describes the options of all nodes at once, including options that differ between nodes.

/** An option with more distinct values is summarised by their number. */
const LISTED_MAX = 4

/** Keeps a value that all nodes share. Otherwise describes how many nodes have each value. */
function mergeSettings(nodes: readonly Options[]): Options {
  const paths = [...new Set(nodes.flatMap(Object.keys))]
  return Object.fromEntries(paths.map((path) => [path, mergeValues(nodes.map((node) => node[path]))]))
}

function mergeValues(values: readonly unknown[]): unknown {
  const counts = new Map<string, number>()
  for (const value of values) {
    const text = value === undefined ? 'default' : settingText(value)
    counts.set(text, (counts.get(text) ?? 0) + 1)
  }
  if (counts.size === 1) return values[0]
  if (counts.size > LISTED_MAX) return `${counts.size} different values on ${counted(values.length, 'node')}`
  return [...counts].map(([text, count]) => `${text} on ${counted(count, 'node')}`).join(' / ')
}

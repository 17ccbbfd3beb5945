/** The options of one node of a load test: the user's, with the names, addresses and folders that the test hands out. */
import { join, resolve } from 'node:path'
import { fileLease } from '../../../cluster/lease/file-lease.js'
import { DOWNING_NAMES, strategyOf } from '../../../core/downing/by-name.js'
import type { DowningStrategy } from '../../../core/downing/strategy.js'
import { parseAddress } from '../../../core/model/address.js'
import type * as Skein from '../../../index.js'
import { InvalidOptionError, refuseUnknownKeys } from '../../../options/invalid-option.js'
import type { ProgramNode } from '../../../subpaths/load.js'
import type { JoinTerms, NodePlace } from '../host-protocol.js'
import { type NamedDowning, PROFILES, type SetupFacts } from './node-setup.js'
import type { Brought, Options } from './program.js'

/** As long as a node may take: the test gives up first, and has figures then. */
const JOIN_TIMEOUT_MS = 3_600_000
const HANDED_OUT = ['name', 'nodeId', 'listen', 'advertise', 'seeds', 'bootstrap', 'signal']
const DOWNING_KEYS = [
  ...['name', 'stableAfterMs', 'downAllWhenUnstableMs', 'downRemovalMarginMs', 'role', 'quorumSize'],
  ...['downIfAlone', 'referee', 'downAllIfLessThanNodes', 'acquireDelayMs', 'leaseFile', 'leaseTtlMs'],
]

/** The entry that a program gets by `import 'skein'`: its message types and errors are then those of its nodes. */
export function importSkein(): Promise<typeof Skein> {
  return import(new URL('../../../entries/index.js', import.meta.url).href)
}

export function factsOf({ nodeId }: NodePlace, { nodes, host, seeds, setup }: JoinTerms): ProgramNode {
  const index = Number(nodeId.slice('node-'.length))
  return { nodeId, index, nodes, host, seeds, options: setup.programOptions ?? {} }
}

/** Without a strategy of the user's it is `keepMajority()`, with the times that it has in production. */
export function nodeOptions(place: NodePlace, terms: JoinTerms, brought: Brought): Skein.JoinOptions {
  const given = givenOptions(place, terms, brought)
  const { downing = { name: 'keepMajority' }, dataDir, management, ...others } = given
  const own = Object.entries(others).filter(([name]) => !HANDED_OUT.includes(name))
  const { nodeId, listen } = place
  const { cluster: name, seeds, host } = terms
  return {
    joinTimeoutMs: JOIN_TIMEOUT_MS,
    ...Object.fromEntries(own),
    ...{ name, nodeId, listen, seeds, downing: strategyFrom(downing, seeds) },
    ...(dataDir !== undefined && {
      dataDir:
        typeof dataDir === 'string' ? join(resolve(dataDir), `${name}-${host}`, nodeId) : (dataDir as string),
    }),
    ...(management !== undefined && { management: managementAt(management, listen) }),
  }
}

/** Rejects with what `joinCluster` would reject the options of any node with. */
export async function describeSetup(terms: JoinTerms, brought: Brought): Promise<SetupFacts> {
  const { describeOptions } = await importSkein()
  const placeOf = (index: number): NodePlace => ({ nodeId: `node-${index}`, listen: terms.seeds[0]! })
  const describe = (index: number) => describeOptions(nodeOptions(placeOf(index), terms, brought))
  const first = describe(0)
  for (let index = 1; index < terms.nodes; index++) describe(index)
  const given = givenOptions(placeOf(0), terms, brought)
  const isTold = (path: string, origin: string): boolean => {
    const [name = ''] = path.split('.')
    if (name === 'downing') return path !== 'downing.address'
    return origin === 'given' && name in given && !HANDED_OUT.includes(name) && name !== 'logger'
  }
  const told = Object.entries(first).filter(([path, { origin }]) => isTold(path, origin))
  return {
    settings: {
      ...Object.fromEntries(told.map(([path, { value }]) => [path, value])),
      ...(given['dataDir'] !== undefined && { dataDir: given['dataDir'] }),
      ...(given['management'] !== undefined && { 'management.listen': 'a port for each node' }),
    },
    replaced: HANDED_OUT.filter((name) => given[name] !== undefined),
    beatIntervalMs: first['heartbeat.intervalMs']!.value as number,
    flows: brought.flows,
    digest: brought.digest,
  }
}

function givenOptions(place: NodePlace, terms: JoinTerms, brought: Brought): Options {
  const { profile, downing, dataDir } = terms.setup
  const layers = [PROFILES[profile], ...brought.optionsOf(factsOf(place, terms)), { downing, dataDir }]
  return Object.fromEntries(layers.flatMap(Object.entries).filter(([, value]) => value !== undefined))
}

/** Nobody knows the addresses beforehand: the referee is the first seed, unless one is named. */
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

/** Nodes that share a machine cannot share a port. A server that was to stay on loopback stays there. */
function managementAt(given: unknown, listen: string): Skein.ManagementOptions {
  const options = given as Skein.ManagementOptions
  if (typeof given !== 'object' || given === null) return options
  const wanted = typeof options.listen === 'string' ? parseAddress(options.listen) : options.listen
  const staysHere = wanted === undefined || /^(127\.|::1$|localhost$)/.test(wanted.host)
  return { ...options, listen: { host: staysHere ? '127.0.0.1' : parseAddress(listen)!.host, port: 0 } }
}

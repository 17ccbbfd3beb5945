/** Reads and validates a custom scenario file. `docs/lab/accuracy.md` describes the format. */
import { SkeinError } from '../../../base/errors.js'
import { type Check, flag, integer, listOf, oneOf, real, text } from '../../../base/options/checks.js'
import { InvalidOptionError } from '../../../base/options/invalid-option.js'
import { Reader } from '../../../base/options/reader.js'
import { BadText, parseJson, readTextFile } from '../../../base/options/text-file.js'
import { ACCURACY_LIMITS } from '../limits.js'
import type { CustomCluster, CustomLink, CustomScenario, Episodes, Fault } from './scenario.js'

const { beatsMax, casesMax, durationMsMax, faultsMax, nodesMax, runsMax, episodesMax } = ACCURACY_LIMITS
const NAME = text(100)
const SIGMA = real(0, 3)
const EPISODES = ['outages', 'subjectStalls', 'observerStalls'] as const
/** The keys of each fault besides `do`, `atMs` and `faulty`. */
const FAULT_KEYS = {
  kill: ['nodes'],
  crash: ['nodes'],
  freeze: ['nodes', 'forMs', 'everyMs'],
  blockLoop: ['nodes', 'forMs', 'everyMs'],
  cut: ['from', 'to', 'forMs', 'everyMs'],
  lose: ['from', 'to', 'probability', 'forMs', 'everyMs'],
} as const satisfies Record<Fault['do'], readonly string[]>

/** Throws `ERR_SKEIN_INVALID_OPTION` with the file name and the path of the invalid value. */
export function readScenarioFile(path: string): CustomScenario {
  try {
    return scenarioOf(parseJson(readTextFile(path, ACCURACY_LIMITS.scenarioBytesMax)))
  } catch (cause) {
    if (!(cause instanceof BadText || cause instanceof InvalidOptionError)) throw cause
    throw new SkeinError('ERR_SKEIN_INVALID_OPTION', `${path}: ${cause.message.replace(/^option /, '')}`, {
      cause,
    })
  }
}

function scenarioOf(value: unknown): CustomScenario {
  const reader = new Reader(value, '', ['name', 'links', 'clusters'], new Map())
  const name = reader.required('name', NAME)
  const links = reader.optional('links', casesOf(linkOf), [])
  const clusters = reader.optional('clusters', casesOf(clusterOf), [])
  if (links.length + clusters.length === 0) throw new BadText('a scenario requires links or clusters')
  return { name, links, clusters }
}

function readerOf(value: unknown, path: string, keys: readonly string[]): Reader {
  return new Reader(value, `${path}.`, keys, new Map())
}

/** Requires unique names, because they identify the cases in the results. */
function casesOf<T extends { readonly name: string }>(check: Check<T>): Check<readonly T[]> {
  return (value, path) => {
    const cases = listOf(check, 0, casesMax, (one) => one)(value, path)
    const duplicateIndex = cases.findIndex(
      ({ name }, i) => cases.findIndex((other) => other.name === name) < i,
    )
    if (duplicateIndex < 0) return cases
    throw new InvalidOptionError(
      `${path}[${duplicateIndex}].name`,
      cases[duplicateIndex]!.name,
      'a unique name',
    )
  }
}

const linkOf: Check<CustomLink> = (value, path) => {
  const reader = readerOf(value, path, [
    'name',
    'intervalMs',
    'beats',
    'carrier',
    'delay',
    'loss',
    ...EPISODES,
  ])
  const intervalMs = reader.optional('intervalMs', real(1, 60_000), 1000)
  const beats = reader.optional('beats', integer(1000, beatsMax), 300_000)
  const delay = reader.nested('delay', ['medianMs', 'sigma'])
  const episodes = (key: (typeof EPISODES)[number]) =>
    reader.optional(key, episodesOf(beats * intervalMs), undefined)
  return {
    name: reader.required('name', NAME),
    intervalMs,
    beats,
    carrier: reader.optional('carrier', oneOf(['stream', 'datagrams']), 'stream'),
    delay: {
      medianMs: delay.optional('medianMs', real(0, 60_000), 0.135),
      sigma: delay.optional('sigma', SIGMA, 0.2),
    },
    loss: reader.optional('loss', real(0, 0.9), 0),
    outages: episodes('outages'),
    subjectStalls: episodes('subjectStalls'),
    observerStalls: episodes('observerStalls'),
  }
}

function episodesOf(spanMs: number): Check<Episodes> {
  return (value, path) => {
    const reader = readerOf(value, path, ['everyMs', 'medianMs', 'sigma'])
    const episodes = {
      everyMs: reader.required('everyMs', real(Math.ceil(spanMs / episodesMax), 365 * durationMsMax)),
      medianMs: reader.required('medianMs', real(0, durationMsMax)),
      sigma: reader.optional('sigma', SIGMA, 0),
    }
    if (episodes.medianMs === 0) throw new BadText(`${path} can never happen: its medianMs is 0`)
    return episodes
  }
}

const clusterOf: Check<CustomCluster> = (value, path) => {
  const reader = readerOf(value, path, ['name', 'size', 'runs', 'durationMs', 'removes', 'delay', 'faults'])
  const size = reader.required('size', integer(3, nodesMax))
  const durationMs = reader.required('durationMs', integer(1000, durationMsMax))
  const delay = reader.nested('delay', ['minMs', 'maxMs'])
  const minMs = delay.optional('minMs', real(0, 60_000), 0.1)
  const faults = listOf(faultOf(size, durationMs), 0, faultsMax, (one) => one)
  const cluster = {
    name: reader.required('name', NAME),
    size,
    runs: reader.optional('runs', integer(1, runsMax), 3),
    durationMs,
    removes: reader.optional('removes', flag, false),
    delay: { minMs, maxMs: delay.optional('maxMs', real(minMs, 120_000), minMs + 0.1) },
    faults: reader.optional('faults', faults, []),
  }
  if (new Set(cluster.faults.flatMap(({ faulty }) => faulty)).size === size)
    throw new BadText(`all nodes of ${path} fail. Leave at least one healthy node to detect them`)
  for (const [i, fault] of cluster.faults.entries()) {
    const why = whyImpossible(fault, cluster.faults)
    if (why !== undefined) throw new BadText(`${path}.faults[${i}] can never happen: ${why}`)
  }
  return cluster
}

function whyImpossible(fault: Fault, all: readonly Fault[]): string | undefined {
  const { nodes, from, to, probability, atMs } = fault
  if (probability === 0) return 'its probability is 0'
  if (from !== undefined && to !== undefined && new Set([...from, ...to]).size === 1)
    return 'from and to are the same node'
  const earlier = all.filter(
    (other, i) => other.atMs < atMs || (other.atMs === atMs && i < all.indexOf(fault)),
  )
  const dead = new Set(
    earlier.flatMap((other) => (other.do === 'kill' || other.do === 'crash' ? other.nodes : [])),
  )
  const isDead = [nodes, from, to].some(
    (some = []) => some.length > 0 && some.every((node) => dead.has(node)),
  )
  return isDead ? `its nodes have already crashed at ${atMs} ms` : undefined
}

function faultOf(size: number, durationMs: number): Check<Fault> {
  const nodes = listOf(integer(0, size - 1), 1, size, Number)
  return (value, path) => {
    const kind = oneOf(Object.keys(FAULT_KEYS) as Fault['do'][])(Object(value).do, `${path}.do`)
    const keys: readonly string[] = FAULT_KEYS[kind]
    const isDeath = kind === 'kill' || kind === 'crash'
    const reader = readerOf(value, path, ['do', 'atMs', ...keys, ...(isDeath ? [] : ['faulty'])])
    const targetNodes = keys.includes('nodes') ? reader.required('nodes', nodes) : []
    const length = integer(1, durationMsMax)
    const forMs = reader.given('everyMs')
      ? reader.required('forMs', length)
      : reader.optional('forMs', length, undefined)
    return {
      do: kind,
      atMs: reader.optional('atMs', integer(0, durationMs - 1), 0),
      forMs,
      everyMs: reader.optional('everyMs', integer((forMs ?? 0) + 1, durationMsMax), undefined),
      nodes: targetNodes,
      from: reader.optional('from', nodes, undefined),
      to: reader.optional('to', nodes, undefined),
      probability: kind === 'lose' ? reader.required('probability', real(0, 1)) : 1,
      faulty: isDeath ? targetNodes : reader.optional('faulty', nodes, []),
    }
  }
}

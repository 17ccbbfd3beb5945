/** Bounds of a test cluster, and the checks of its options. Whatever goes on to `joinCluster` is checked there. */
import { callable, integer, real } from '../options/checks.js'
import { InvalidOptionError } from '../options/invalid-option.js'
import type { LatencyRange } from '../transport/memory/ways.js'
import type { OfSockets, TestClusterOptions, TestNodeOptions } from './test-cluster.js'

export const TEST_LIMITS = {
  nodesMax: 250,
  /** Of `advanceUntil`: twice what a unit takes to leave a silent owner, with default settings. */
  untilMs: 120_000,
  /** Between two calls of a condition that answers by a promise. */
  askAgainMs: 100,
  /** For a join. Its own `joinTimeoutMs` ends it sooner, unless it waits for others. */
  joinMs: 300_000,
  /** After a join, for offers to spread and units to start. */
  settleMs: 1000,
  /** For all to agree on a new member, which a fault may prevent. */
  spreadMs: 2000,
  /** For nodes to close. What takes longer waits for something real, and is given real time. */
  closeMs: 60_000,
} as const

const OF_SOCKETS: readonly OfSockets[] = [
  'listen',
  'advertise',
  'transport',
  'tls',
  'management',
  'bootstrap',
]

export interface TestPlan {
  readonly network: { readonly latency?: LatencyRange; readonly seed: number }
  optionsOf(index: number): TestNodeOptions
}

export const duration = real(0, Number.MAX_SAFE_INTEGER)

export function readPlan(given: TestClusterOptions | TestClusterOptions['each']): TestPlan {
  const options = typeof given === 'function' ? { each: given } : given
  const { each, latency, seed = 1, ...common } = nodeOptions<TestClusterOptions>(options)
  if (each !== undefined) callable()(each, 'each')
  integer(0, Number.MAX_SAFE_INTEGER)(seed, 'seed')
  if (latency !== undefined)
    real(duration(latency?.minMs, 'latency.minMs'), Number.MAX_SAFE_INTEGER)(latency.maxMs, 'latency.maxMs')
  return {
    network: { seed, ...(latency && { latency }) },
    optionsOf: (index) => ({ ...common, ...nodeOptions(each?.(index)) }),
  }
}

/** Without what is undefined, which is not given and must not hide what is. */
export function nodeOptions<Options extends TestNodeOptions>(given: Options | undefined): Options {
  if (given !== undefined && (typeof given !== 'object' || given === null))
    throw new InvalidOptionError('options', given, 'an object')
  const entries = Object.entries(given ?? {}).filter(([, value]) => value !== undefined)
  const refused = OF_SOCKETS.find((name) => entries.some(([key]) => key === name))
  if (refused !== undefined)
    throw new InvalidOptionError(
      refused,
      '(not shown)',
      'nothing: a test cluster has its own network, in memory',
    )
  return Object.fromEntries(entries) as Options
}

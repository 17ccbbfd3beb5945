/** The limits and option checks of a test cluster. `joinCluster` validates the options of each node. */

import { checkOptions } from '../../base/options/argument.js'
import { callable, integer, real } from '../../base/options/checks.js'
import { InvalidOptionError } from '../../base/options/invalid-option.js'
import { namesOf, Reader } from '../../base/options/reader.js'
import { OPTION_NAMES } from '../../cluster/options/resolve.js'
import type { LatencyRange } from '../../transport/memory/link-faults.js'
import { refuseMisplacedOptions } from '../misplaced-options.js'
import type { OfSockets, TestClusterOptions, TestNodeOptions } from './test-cluster.js'

export const TEST_LIMITS = {
  nodesMax: 250,
  /** The range of `startDateMs`. The minimum catches a date in seconds; uids can express the maximum. */
  dateMinMs: Date.UTC(2000, 0),
  dateMaxMs: Date.UTC(2100, 0),
  /**
   * The default timeout of `advanceUntil`: twice the failover time after a silent crash, at default settings.
   */
  untilMs: 120_000,
  /** The polling interval of an async condition. */
  askAgainMs: 100,
  /** The overall timeout of a join. The node's `joinTimeoutMs` usually expires first. */
  joinMs: 300_000,
  /** The time for units to start after a join, and for alarms to fire after a step of the date. */
  settleMs: 1000,
  /** The longest wait for convergence after a join. An injected fault may prevent it. */
  spreadMs: 2000,
  /** The virtual time allowed for closing. After that, closing continues in real time. */
  closeMs: 60_000,
} as const

const CLUSTER_NAMES = ['each', 'latency', 'seed', 'startDateMs']

const SOCKET_OPTIONS: readonly OfSockets[] = [
  'listen',
  'advertise',
  'transport',
  'tls',
  'management',
  'bootstrap',
]

export interface TestPlan {
  readonly network: { readonly latency?: LatencyRange; readonly seed: number }
  readonly startDateMs: number | undefined
  optionsOf(index: number): TestNodeOptions
}

export const duration = real(0, Number.MAX_SAFE_INTEGER)

/** Validates a step of the wall clock from `fromMs`, and rounds it up to whole milliseconds. */
export function dateStep(ms: number, fromMs: number): number {
  if (fromMs + duration(ms, 'ms') > TEST_LIMITS.dateMaxMs)
    throw new InvalidOptionError('ms', ms, 'a duration in milliseconds that ends before the year 2100')
  return Math.ceil(ms)
}

export function checkLatency(latency: LatencyRange | undefined): void {
  if (latency === undefined) return
  const reader = new Reader(latency, 'latency.', namesOf<LatencyRange>({ minMs: true, maxMs: true }))
  reader.required('maxMs', real(reader.required('minMs', duration), Number.MAX_SAFE_INTEGER))
}

export function readPlan(given: TestClusterOptions | TestClusterOptions['each']): TestPlan {
  const options = typeof given === 'function' ? { each: given } : given
  const {
    each,
    latency,
    seed = 1,
    startDateMs,
    ...common
  } = nodeOptions<TestClusterOptions>(options, CLUSTER_NAMES)
  if (each !== undefined) callable()(each, 'each')
  integer(0, Number.MAX_SAFE_INTEGER)(seed, 'seed')
  if (startDateMs !== undefined)
    integer(TEST_LIMITS.dateMinMs, TEST_LIMITS.dateMaxMs)(startDateMs, 'startDateMs')
  checkLatency(latency)
  let choosesDisks = false
  return {
    network: { seed, ...(latency && { latency }) },
    startDateMs,
    optionsOf(index) {
      const own = nodeOptions(each?.(index))
      choosesDisks ||= typeof own.dataDir === 'string'
      return { ...(!choosesDisks && { dataDir: 'data' }), ...common, ...own }
    },
  }
}

/** Validates node options and drops undefined values, which would otherwise override shared options. */
export function nodeOptions<Options extends TestNodeOptions>(
  given: Options | undefined,
  others: readonly string[] = [],
): Options {
  refuseMisplacedOptions(given)
  const entries = Object.entries(checkOptions(given, [...OPTION_NAMES, ...others])).filter(
    ([, value]) => value !== undefined,
  )
  const refused = SOCKET_OPTIONS.find((name) => entries.some(([key]) => key === name))
  if (refused !== undefined)
    throw new InvalidOptionError(
      refused,
      '(not shown)',
      'nothing: a test cluster has its own network, in memory',
    )
  return Object.fromEntries(entries) as Options
}

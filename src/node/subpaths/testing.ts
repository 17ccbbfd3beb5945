/**
 * `skein/testing`: in-memory clusters for testing services that embed skein. `testCluster` runs real nodes
 * in virtual time. `memoryNetwork` provides only the network, in real time.
 *
 * ```ts
 * await using test = await testCluster({ nodes: 3 })
 * const [a, b, c] = test.nodes
 * test.cut(a, [b, c])
 * await test.advance(30_000)
 * ```
 * @module skein/testing
 */
import '../../base/platform/node-version.js'
import { optionsCheck } from '../../base/options/argument.js'
import { integer } from '../../base/options/checks.js'
import { InvalidOptionError } from '../../base/options/invalid-option.js'
import { RealClock } from '../../base/time/virtual-clock.js'
import type { End, LatencyRange, WayOptions } from '../../transport/memory/link-faults.js'
import { checkLatency, readPlan, TEST_LIMITS } from '../test-cluster/options.js'
import type {
  AdvanceOptions,
  DiskFault,
  TestCluster,
  TestClusterOptions,
  TestNodeOptions,
  TestNodes,
  TestSide,
} from '../test-cluster/test-cluster.js'
import { type TestNetwork, testNetwork } from '../test-cluster/test-network.js'
import { VirtualCluster } from '../test-cluster/virtual-cluster.js'

export type { Arbiter } from '../../cluster/lease/arbiter.js'
export { memoryArbiter } from '../../cluster/lease/memory-arbiter.js'
export type {
  AdvanceOptions,
  DiskFault,
  End,
  LatencyRange,
  TestCluster,
  TestClusterOptions,
  TestNetwork,
  TestNodeOptions,
  TestNodes,
  TestSide,
  WayOptions,
}

const nodeCount = integer(1, TEST_LIMITS.nodesMax)

/** Starts `nodes` nodes, like `testCluster(count, options)`. */
export function testCluster<const Count extends number>(
  options: TestClusterOptions & { readonly nodes: Count },
): Promise<TestCluster<Count>>
/**
 * Starts 1 to 250 nodes in virtual time, and resolves a virtual second after all are up. `options` applies to
 * all nodes, or is a function of the node's index. Rejects like `joinCluster`, after closing all nodes.
 *
 * ```ts
 * await using test = await testCluster(3, { setup: (node) => void node.singleton('poller', poll) })
 * test.crash(test.nodes[0])
 * await test.advance(30_000)
 * ```
 */
export function testCluster<const Count extends number>(
  count: Count,
  options?: TestClusterOptions | ((index: number) => TestNodeOptions | undefined),
): Promise<TestCluster<Count>>
export async function testCluster(
  count: number | (TestClusterOptions & { readonly nodes: number }),
  options?: TestClusterOptions | TestClusterOptions['each'],
): Promise<TestCluster> {
  if (typeof count === 'object' && count !== null) {
    const { nodes, ...rest } = count
    if (options !== undefined)
      throw new InvalidOptionError('options', options, 'none: pass them beside nodes, in the first argument')
    return testCluster(nodeCount(nodes, 'nodes'), rest)
  }
  nodeCount(count, 'count')
  const cluster = new VirtualCluster(readPlan(options))
  await cluster.form(count)
  return cluster as unknown as TestCluster
}

const checkOptionNames = optionsCheck<{ latency: unknown; seed: unknown }>({ latency: true, seed: true })

/**
 * Creates an in-memory network. `latency` is one-way (default: 0.1 to 0.5 ms); `seed` makes it repeatable.
 */
export function memoryNetwork(
  options: { readonly latency?: LatencyRange; readonly seed?: number } = {},
): TestNetwork {
  options = checkOptionNames(options)
  checkLatency(options.latency)
  return testNetwork({ ...options, clock: new RealClock() })
}

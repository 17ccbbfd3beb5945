/**
 * The in-memory network of `skein/testing`: a `MemoryNetwork` with a transport factory. Its fault methods
 * check their options for misspellings, which would otherwise silently inject a different fault.
 */
import { spellingOf } from '../options/spelling.js'
import type { TransportFactory } from '../options/types.js'
import type { LatencyRange, WayOptions } from '../transport/memory/link-faults.js'
import { MemoryNetwork, type MemoryNetworkOptions } from '../transport/memory/memory-network.js'

/** The methods that only transports use. */
type Inner =
  | 'createTransport'
  | 'addHost'
  | 'removeHost'
  | 'connect'
  | 'travelMs'
  | 'isHeld'
  | 'isLost'
  | 'hold'
  | 'retransmitter'

/** Injects and removes faults between addresses at any time. */
export type TestNetwork = Omit<MemoryNetwork, Inner> & {
  /** For the option `transport` of `joinCluster`. Any address may be listened on. */
  readonly transport: TransportFactory
}

/** Checks fault and latency options for misspellings. */
export const networkSpelling = spellingOf<WayOptions & LatencyRange & Parameters<MemoryNetwork['flap']>[2]>({
  oneWay: true,
  minMs: true,
  maxMs: true,
  downMs: true,
  upMs: true,
  elapsedMs: true,
})

/** Each of these methods takes two endpoints, followed by its parameters. */
const FAULT_METHODS = ['cut', 'flap', 'clog', 'loss', 'reorder', 'duplicate', 'limit', 'setLatency'] as const

export function testNetwork(options: MemoryNetworkOptions): TestNetwork {
  const network = new MemoryNetwork(options)
  const transport: TransportFactory = (given) => network.createTransport(given)
  for (const name of FAULT_METHODS) {
    const inject = network[name].bind(network) as (...given: unknown[]) => void
    network[name] = (...given: unknown[]) => {
      for (const parameter of given.slice(2)) networkSpelling(parameter)
      inject(...given)
    }
  }
  return Object.assign(network, { transport })
}

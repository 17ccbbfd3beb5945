/** The network in memory, as tests hold it. */
import type { TransportFactory } from '../options/types.js'
import { MemoryNetwork, type MemoryNetworkOptions } from '../transport/memory/memory-network.js'

/** What is for its transports and their streams. */
type Inner =
  | 'createTransport'
  | 'addHost'
  | 'removeHost'
  | 'connect'
  | 'travelMs'
  | 'isHeld'
  | 'isLost'
  | 'hold'

/** Faults between nodes, named by their addresses, may begin and end at any time. */
export type TestNetwork = Omit<MemoryNetwork, Inner> & {
  /** For the option `transport` of `joinCluster`. Any address may be listened on. */
  readonly transport: TransportFactory
}

export function testNetwork(options: MemoryNetworkOptions): TestNetwork {
  const network = new MemoryNetwork(options)
  const transport: TransportFactory = (given) => network.createTransport(given)
  return Object.assign(network, { transport })
}

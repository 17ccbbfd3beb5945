/** A balanced address on the in-memory network. Like a Kubernetes Service, it redirects each new connection. */
import { type Address, sameAddress } from '../../src/base/address.js'
import type { TestNetwork } from '../../src/node/test-cluster/test-network.js'
import type { MemoryNetwork } from '../../src/transport/memory/memory-network.js'

export interface MemoryBalancer {
  /** Without any, connections are refused. A change affects only new connections. */
  backends: readonly Address[]
  /** The connections so far. */
  connections: number
}

/** Without `random`, the backends take turns. */
export function addBalancer(
  network: TestNetwork,
  address: Address,
  backends: readonly Address[],
  random?: () => number,
): MemoryBalancer {
  const balancer = { backends, connections: 0 }
  const inner = network as unknown as MemoryNetwork
  const connect = inner.connect.bind(inner)
  inner.connect = (from, to, handler) => {
    if (!sameAddress(to, address)) return connect(from, to, handler)
    const { length } = balancer.backends
    const index = random === undefined ? balancer.connections % length : Math.floor(random() * length)
    balancer.connections += 1
    return connect(from, balancer.backends[index] ?? to, handler)
  }
  return balancer
}

/**
 * The in-memory network of `skein/testing`: a `MemoryNetwork` with a transport factory. Its fault methods
 * check their options for misspellings, which would otherwise silently inject a different fault.
 */

import { checkKind, withoutIndex } from '../options/argument.js'
import { real } from '../options/checks.js'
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

/** Each of these methods takes two endpoints, followed by its parameters. Its options have this position. */
const OPTIONS_AT = {
  cut: 2,
  flap: 2,
  clog: 3,
  loss: 3,
  reorder: 4,
  duplicate: 3,
  limit: 3,
  setLatency: 3,
} as const

export function testNetwork(options: MemoryNetworkOptions): TestNetwork {
  const network = new MemoryNetwork(options)
  const transport: TransportFactory = (given) => network.createTransport(given)
  for (const name of Object.keys(OPTIONS_AT) as (keyof typeof OPTIONS_AT)[]) {
    const inject = network[name].bind(network) as (...given: unknown[]) => void
    network[name] = (...given: unknown[]) => {
      const at = OPTIONS_AT[name]
      checkKind(withoutIndex(given[at], given[at + 1]), name === 'flap' ? ['downMs', 'upMs'] : ['oneWay'])
      for (const parameter of given.slice(2)) networkSpelling(parameter)
      if (name === 'flap')
        for (const key of ['downMs', 'upMs']) real(0, Number.POSITIVE_INFINITY)(Object(given[at])[key], key)
      inject(...given)
    }
  }
  return Object.assign(network, { transport })
}

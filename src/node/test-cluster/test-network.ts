/** The in-memory network of `skein/testing`: a `MemoryNetwork` with a transport factory and checked options. */

import { checkOptions } from '../../base/options/argument.js'
import { real } from '../../base/options/checks.js'
import type { LatencyRange } from '../../transport/memory/link-faults.js'
import { MemoryNetwork, type MemoryNetworkOptions } from '../../transport/memory/memory-network.js'
import type { TransportFactory } from '../../transport/transport.js'
import { checkLatency } from './options.js'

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
      given[at] = checkOptions(given[at], name === 'flap' ? ['downMs', 'upMs', 'elapsedMs'] : ['oneWay'])
      if (name === 'setLatency') checkLatency(given[2] as LatencyRange)
      if (name === 'flap')
        for (const key of ['downMs', 'upMs']) real(0, Number.POSITIVE_INFINITY)(Object(given[at])[key], key)
      inject(...given)
    }
  }
  return Object.assign(network, { transport })
}

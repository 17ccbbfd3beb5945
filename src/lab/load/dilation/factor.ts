/** Chooses dilation factors. */
import { LOAD_BOUNDS } from '../bounds.js'

/** The nodes that one core carries in real time through formation and partitions, at 1 s heartbeats. */
const NODES_PER_CORE = { membership: 32, services: 25 }
/** The size at which those were measured. A node's work in a mass change grows with the cluster. */
const MEASURED_NODES = 1000
/** Lag varies by this much between runs. */
const HEADROOM = 1.5
/** An overloaded cluster makes more work for itself, so a very long lag overstates the factor that it needs. */
const INCREASE_MAX = 24

export interface Demand {
  /** The largest size that the cluster reaches. */
  readonly nodes: number
  readonly hasServices: boolean
  readonly cores: number
}

/** The first factor of `--dilate auto`. It knows nothing of the program's own work. */
export function estimatedFactor({ nodes, hasServices, cores }: Demand): number {
  const nodesPerCore = NODES_PER_CORE[hasServices ? 'services' : 'membership']
  return bounded((nodes * Math.sqrt(nodes / MEASURED_NODES)) / (cores * nodesPerCore))
}

/** The factor that would fit a run whose event loop lag was `excess` times its limit. */
export function fittingFactor(factor: number, excess: number): number {
  return bounded(factor * Math.min(HEADROOM * excess, INCREASE_MAX))
}

function bounded(factor: number): number {
  return Math.min(Math.max(1, Math.ceil(factor)), LOAD_BOUNDS.dilationMax)
}

/** Chooses dilation factors. */
import { LOAD_BOUNDS } from '../bounds.js'
import type { Dilation } from './cluster-time.js'

/** The idle nodes that a core carries in real time, with ample room for the native threads, which no ping reaches. */
const IDLE_NODES_PER_CORE = 125
/** Formation needs this many times the idle factor, up to `BURST_NODES`. Beyond, it grows with the cluster. */
const BURST_RATIO = 16
const BURST_NODES = 1000
/** The event loop lag at which a varying factor aims, in cluster time. */
const LAG_TARGET_MS = 10
/** The share of the factor that remains after one step without lag. */
const DECAY = 0.85
/** Lag varies by this much between runs. */
const HEADROOM = 1.5
/** An overloaded cluster makes more work for itself, so a very long lag overstates the factor that it needs. */
const INCREASE_MAX = 24

/** The first bounds of `--dilate auto`. They allow nothing for the program's own work. */
export function estimatedDilation(nodes: number, cores: number): Dilation {
  const idle = nodes / (cores * IDLE_NODES_PER_CORE)
  return { min: bounded(idle), max: bounded(idle * BURST_RATIO * Math.max(1, nodes / BURST_NODES)) }
}

/** The next factor, if the slowest process has kept a ping waiting for `waitMs` of real time. */
export function pacedFactor(factor: number, waitMs: number, { min, max }: Dilation): number {
  return Math.min(max, Math.max(min, waitMs / LAG_TARGET_MS, factor * DECAY))
}

/** The factor that would fit a run whose event loop lag was `excess` times its limit. */
export function fittingFactor(factor: number, excess: number): number {
  return bounded(factor * Math.min(HEADROOM * excess, INCREASE_MAX))
}

function bounded(factor: number): number {
  return Math.min(Math.max(1, Math.ceil(factor)), LOAD_BOUNDS.dilationMax)
}

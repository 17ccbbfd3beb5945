/** Fits how the cost per node grows with cluster size. */
import type { LoadResult } from './result.js'

export interface Growth {
  /** The cluster sizes compared. */
  readonly nodes: readonly number[]
  /** Cost per node ~ size ^ exponent. 0 is constant; 1 makes the total cost quadratic. */
  readonly exponents: Readonly<Record<CostName, number>>
}

export const COSTS = {
  cpu: ({ line }) => line.cpuMsPerNodeSecond,
  bytes: ({ line }) => line.bytesPerNodeSecond,
  memory: ({ marginalRssKiBPerNode }) => marginalRssKiBPerNode,
} as const satisfies Record<string, (result: LoadResult) => number>

export type CostName = keyof typeof COSTS

/** Selects the successful runs of the last scenario, which is `quiet` in a sweep. */
export function comparableRuns(results: readonly LoadResult[]): LoadResult[] {
  const last = results.at(-1)?.line.scenario
  return results.filter(({ line }) => line.scenario === last && line.ok)
}

/** `results` has one result of the same scenario per cluster size. */
export function growthOf(results: readonly LoadResult[]): Growth {
  const nodes = results.map(({ line }) => line.nodes)
  const exponentOf = (cost: (result: LoadResult) => number): number =>
    Math.round(100 * slope(nodes.map(Math.log), results.map(cost).map(Math.log))) / 100
  return {
    nodes,
    exponents: {
      cpu: exponentOf(COSTS.cpu),
      bytes: exponentOf(COSTS.bytes),
      memory: exponentOf(COSTS.memory),
    },
  }
}

/** Returns the least-squares slope. */
function slope(xs: readonly number[], ys: readonly number[]): number {
  const mean = (values: readonly number[]): number =>
    values.reduce((sum, value) => sum + value, 0) / values.length
  const [meanX, meanY] = [mean(xs), mean(ys)]
  const covariance = xs.reduce((sum, x, i) => sum + (x - meanX) * (ys[i]! - meanY), 0)
  return covariance / xs.reduce((sum, x) => sum + (x - meanX) ** 2, 0)
}

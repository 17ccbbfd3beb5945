/** Fits how the cost per node grows with cluster size. */
import type { LoadResult } from './result.js'

export interface Growth {
  /** The cluster sizes compared. */
  readonly nodes: readonly number[]
  /** Cost per node ~ size ^ exponent. 0 is constant; 1 makes the total cost quadratic. */
  readonly exponents: Readonly<Partial<Record<CostName, number>>>
  /** The message type whose bytes per node grow fastest, with its rate in the largest cluster. */
  readonly fastestType?: TypeGrowth | undefined
}

interface TypeGrowth {
  readonly type: string
  readonly exponent: number
  readonly bytesPerNodeSecond: number
}

/** A message type with a smaller share of the traffic is too rare for a reliable fit. */
const TYPE_SHARE_MIN = 0.01

/** A cost is undefined if the test has not measured it. */
export const COSTS = {
  cpu: ({ line }) => line.cpuMsPerNodeSecond,
  bytes: ({ line }) => line.bytesPerNodeSecond,
  memory: ({ marginalRssKiBPerNode }) => marginalRssKiBPerNode,
  traffic: ({ line }) => line.traffic?.bytesPerNodeSecond,
  busiestTraffic: ({ line }) => line.traffic?.busiestBytesPerSecond,
  busiestCpu: ({ sustained }) => sustained?.cpuMsPerSecond,
} as const satisfies Record<string, Cost>

type Cost = (result: LoadResult) => number | undefined

export type CostName = keyof typeof COSTS

/** Selects the successful runs of the last scenario, which is `quiet` in a sweep. */
export function comparableRuns(results: readonly LoadResult[]): LoadResult[] {
  const last = results.at(-1)?.line.scenario
  return results.filter(({ line }) => line.scenario === last && line.ok)
}

/** `results` has one result of the same scenario per cluster size. */
export function growthOf(results: readonly LoadResult[]): Growth {
  const measured = Object.entries(COSTS).filter(([, cost]) => results.every((one) => cost(one) !== undefined))
  return {
    nodes: results.map(({ line }) => line.nodes),
    exponents: Object.fromEntries(measured.map(([name, cost]) => [name, exponentOf(results, cost)])),
    fastestType: fastestTypeOf(results),
  }
}

function fastestTypeOf(results: readonly LoadResult[]): TypeGrowth | undefined {
  const { traffic } = results.toSorted((a, b) => b.line.nodes - a.line.nodes)[0]!.line
  if (traffic === undefined) return undefined
  return Object.entries(traffic.byType)
    .filter(([, rate]) => rate >= TYPE_SHARE_MIN * traffic.bytesPerNodeSecond)
    .map(([type, bytesPerNodeSecond]) => {
      const rateOf: Cost = ({ line }) => line.traffic?.byType[type]
      return { type, exponent: exponentOf(results.filter(rateOf), rateOf), bytesPerNodeSecond }
    })
    .filter(({ exponent }) => Number.isFinite(exponent))
    .sort((a, b) => b.exponent - a.exponent)[0]
}

function exponentOf(results: readonly LoadResult[], cost: Cost): number {
  const sizes = results.map(({ line }) => Math.log(line.nodes))
  const costs = results.map((result) => Math.log(cost(result)!))
  return Math.round(100 * slope(sizes, costs)) / 100
}

/** Returns the least-squares slope. */
function slope(xs: readonly number[], ys: readonly number[]): number {
  const mean = (values: readonly number[]): number =>
    values.reduce((sum, value) => sum + value, 0) / values.length
  const [meanX, meanY] = [mean(xs), mean(ys)]
  const covariance = xs.reduce((sum, x, i) => sum + (x - meanX) * (ys[i]! - meanY), 0)
  return covariance / xs.reduce((sum, x) => sum + (x - meanX) ** 2, 0)
}

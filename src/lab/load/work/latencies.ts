/** A mergeable latency histogram with 2% buckets. Percentiles are accurate to 1%. */

/** Counts by bucket index. */
export type Latencies = Record<number, number>

const LEAST_MS = 0.001
const STEP = Math.log(1.02)

export function noteLatency(latencies: Latencies, ms: number): void {
  const step = Math.round(Math.log(Math.max(ms, LEAST_MS) / LEAST_MS) / STEP)
  latencies[step] = (latencies[step] ?? 0) + 1
}

/** Adds counts by their keys. */
export function addCounts(sum: Record<string, number>, more: Readonly<Record<string, number>>): void {
  for (const [key, count] of Object.entries(more))
    sum[key] = (Object.hasOwn(sum, key) ? sum[key]! : 0) + count
}

/** Returns the quantile `share`, or null for an empty histogram. */
export function percentileMs(latencies: Latencies, share: number): number | null {
  // Objects iterate integer keys in ascending order.
  const steps = Object.entries(latencies)
  let rank = Math.ceil(share * steps.reduce((sum, [, count]) => sum + count, 0))
  for (const [step, count] of steps) {
    rank -= count
    if (rank <= 0) return Number((LEAST_MS * Math.exp(Number(step) * STEP)).toPrecision(3))
  }
  return null
}

/** Computes the rate, errors and latency of each message type between two reports. */
import type { CallCounts, CallReport } from '../../../../cluster/diagnostics/call-report.js'

export interface CallRate extends Pick<CallCounts, 'direction' | 'type' | 'unit'> {
  readonly perSecond: number
  /** From 0 to 1. */
  readonly errorShare: number
  readonly codes: readonly string[]
  readonly meanMs: number
  /** The bound of the bucket with the 99th percentile. Undefined beyond the last bound. */
  readonly p99Ms: number | undefined
}

const keyOf = ({ direction, type, unit }: CallCounts) => JSON.stringify([unit, type, direction])

/** Omits the types without a call in between. The order is by name, so that rows stay in place. */
export function callRates(first: CallReport, last: CallReport): CallRate[] {
  const earlier = new Map(first.types.map((counts) => [keyOf(counts), counts]))
  const sorted = [...last.types].sort((a, b) => keyOf(a).localeCompare(keyOf(b)))
  return sorted.flatMap((now) => {
    const before = earlier.get(keyOf(now))
    const calls = now.calls - (before?.calls ?? 0)
    if (calls <= 0) return []
    const errorsBefore: Readonly<Record<string, number>> = before?.errors ?? {}
    const errors = Object.entries(now.errors)
      .map(([code, count]) => ({ code, count: count - (errorsBefore[code] ?? 0) }))
      .filter(({ count }) => count > 0)
    let below = 0
    const p99At = now.buckets.findIndex((count, at) => {
      below += count - (before?.buckets[at] ?? 0)
      return below >= 0.99 * calls
    })
    return {
      direction: now.direction,
      type: now.type,
      unit: now.unit,
      perSecond: (1000 * calls) / (last.atMs - first.atMs),
      errorShare: errors.reduce((sum, { count }) => sum + count, 0) / calls,
      codes: errors.map(({ code }) => code),
      meanMs: (now.totalMs - (before?.totalMs ?? 0)) / calls,
      p99Ms: last.latencyBoundsMs[p99At],
    }
  })
}

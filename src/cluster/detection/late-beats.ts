/** Recovers the delays of late heartbeats from a detector's counters, and separates outages from them. */
import type { PeerDetection } from '../../transport/transport.js'

export interface BeatTimes {
  readonly intervalMs: number
  /** The timeout, without the temporary extension that `suspectAfterMs` includes. */
  readonly silenceMs: number
  /** No setting tolerates a longer silence, so it says nothing about which setting to choose. */
  readonly outageMs: number
}

/** Heartbeats with a similar delay, and their mean delay. */
export interface LateBeats {
  readonly count: number
  readonly lateMs: number
}

/**
 * Returns the late heartbeats between two readings, the longest delay first. Each shadow has counted the
 * silences above its threshold, and has summed their excess.
 */
export function lateBeatsSince(
  before: PeerDetection | undefined,
  now: PeerDetection,
  { intervalMs, silenceMs }: BeatTimes,
): LateBeats[] {
  const groups: LateBeats[] = []
  let above = { count: 0, sumMs: 0, thresholdMs: Number.POSITIVE_INFINITY }
  for (const [at, { factor, mistakes, mistakenMs }] of [...now.shadows.entries()].reverse()) {
    const thresholdMs = factor * (silenceMs - intervalMs)
    const count = mistakes - (before?.shadows[at]?.mistakes ?? 0)
    const sumMs = count * thresholdMs + mistakenMs - (before?.shadows[at]?.mistakenMs ?? 0)
    if (count > above.count) {
      const meanMs = (sumMs - above.sumMs) / (count - above.count)
      // The detector's own thresholds vary slightly with the jitter.
      const lateMs = Math.min(Math.max(meanMs, thresholdMs), above.thresholdMs)
      groups.push({ count: count - above.count, lateMs })
    }
    above = { count, sumMs, thresholdMs }
  }
  return groups
}

/**
 * Removes the outages from each peer's late heartbeats. If a timeout coincides with delays from most peers,
 * this node was cut off, which explains the longest silence of each.
 */
export function withoutOutages(
  peers: readonly (readonly LateBeats[])[],
  { intervalMs, silenceMs, outageMs }: BeatTimes,
): LateBeats[][] {
  const longest = peers.flatMap((groups) => groups[0] ?? [])
  const wasCutOff =
    longest.length > Math.max(1, peers.length / 2) &&
    longest.some(({ lateMs }) => intervalMs + lateMs > silenceMs)
  return peers.map((groups) =>
    groups
      .map(({ count, lateMs }, at) => ({ count: wasCutOff && at === 0 ? count - 1 : count, lateMs }))
      .filter(({ count, lateMs }) => count > 0 && intervalMs + lateMs <= outageMs),
  )
}

/**
 * Builds a model of the network from the recent heartbeat delays of all peers. Detector thresholds change
 * with the settings, so delays are stored on a fixed scale that stays valid after retuning.
 *
 * The model sets the timeout for all peers. So the worst peer counts only as much as the second worst.
 */

import { formatAddress, type Uid } from '../../base/address.js'
import type { Network } from '../../transport/detectors/quality/configurator.js'
import {
  type Lateness,
  latenessTail,
  RETRANSMIT_MS,
  type SeenStalls,
} from '../../transport/detectors/quality/lateness.js'
import type { PeerDetection, PeerStatus } from '../../transport/transport.js'

/** The statistics of one monitored peer. */
export type Observed = Pick<PeerStatus, 'uid' | 'address' | 'rttMs' | 'detection'>

/** Samples are kept for one to two generations. */
export const GENERATION_MS = 30 * 60_000
const DAY_MS = 86_400_000

const BUCKET_RATIO = 1.1
/** Delay buckets from 10 ms up, each 10% above the previous one. */
const SCALE_MS: readonly number[] = Array.from({ length: 116 }, (_, step) => 10 * BUCKET_RATIO ** step)

/**
 * Up to this multiple of the predicted rate, late heartbeats count as correlated packet loss, not as stalls.
 */
const LOSS_RATE_FACTOR_MAX = 10
/** The first bucket whose delay implies a TCP retransmission. */
const RETRANSMIT_BUCKET = SCALE_MS.findIndex((lateMs) => lateMs >= RETRANSMIT_MS)

/** The estimated time for suspicions to spread by gossip: processing time plus some round trips. */
const SPREAD_MS = 40
const SPREAD_ROUND_TRIPS = 2

/** The samples of one period of `GENERATION_MS`. */
class Generation {
  /** For each address with late heartbeats, how many reached each bucket. An address outlasts a rejoin. */
  readonly later = new Map<string, Float64Array>()
  /** For each bucket, the number of samples with such a delay. Simultaneous delays usually share a cause. */
  readonly episodes = new Float64Array(SCALE_MS.length)
  observedMs = 0
  beats = 0

  constructor(readonly sinceMs: number) {}

  /** Adds one sample. `late` has an item for each peer. */
  add(peers: readonly Observed[], late: readonly (readonly LateBeats[])[]): void {
    let longestMs = 0
    for (const [at, groups] of late.entries()) {
      if (groups.length === 0) continue
      const address = formatAddress(peers[at]!.address)
      const buckets = this.later.get(address) ?? new Float64Array(SCALE_MS.length)
      this.later.set(address, buckets)
      for (const group of groups) addToBuckets(buckets, group)
      longestMs = Math.max(longestMs, groups[0]!.lateMs)
    }
    addToBuckets(this.episodes, { count: 1, lateMs: longestMs })
  }
}

/** Delay statistics. They need smoothing, because a few outliers dominate a window of 200 heartbeats. */
interface Moments {
  readonly meanMs: number
  readonly variance: number
  readonly roundTripMs: number
}

/** The weight of the newest sample in the exponential moving average. */
const SMOOTHING_WEIGHT = 0.1

export class DelayHistory {
  #generation: Generation | undefined
  #previousGeneration: Generation | undefined
  #lastReadings = new Map<Uid, PeerDetection>()
  /** Each peer's heartbeat count at the last change of settings. */
  #beatsAtRetune = new Map<Uid, number>()
  #moments: Moments | undefined

  /** A peer's mean and deviation count only after `beatsMin` heartbeats under the current settings. */
  constructor(private readonly beatsMin: number) {}

  /** Adds the observations since the previous call. */
  note(peers: readonly Observed[], times: BeatTimes, nowMs: number): void {
    const generation = this.#generationAt(nowMs)
    const last = new Map<Uid, PeerDetection>()
    const late: LateBeats[][] = []
    for (const { uid, detection } of peers) {
      last.set(uid, detection)
      const before = this.#lastReadings.get(uid)
      // A lower count means that monitoring of this peer was restarted.
      const known = before !== undefined && before.beats <= detection.beats ? before : undefined
      if (known === undefined) this.#beatsAtRetune.delete(uid)
      generation.observedMs += detection.observedMs - (known?.observedMs ?? 0)
      generation.beats += detection.beats - (known?.beats ?? 0)
      late.push(lateBeatsSince(known, detection, times))
    }
    generation.add(peers, withoutOutages(late, times))
    this.#lastReadings = last
    this.#noteMoments(peers)
  }

  /** Called after retuning, which resets the detectors' statistics. */
  settingChanged(): void {
    this.#beatsAtRetune = new Map([...this.#lastReadings].map(([uid, { beats }]) => [uid, beats]))
  }

  /** Returns the model, or undefined until at least one peer has enough samples. */
  network(): Network | undefined {
    if (this.#moments === undefined) return undefined
    const lateness = {
      meanMs: this.#moments.meanMs,
      deviationMs: Math.sqrt(this.#moments.variance),
      // Add one loss, so that a short observation gives a conservative estimate.
      lostShare: (this.#lateCount(RETRANSMIT_BUCKET) + 1) / (this.#sum(({ beats }) => beats) + 1),
    }
    const reportMs = SPREAD_MS + SPREAD_ROUND_TRIPS * this.#moments.roundTripMs
    return { ...lateness, reportMs, stalls: this.#stalls(lateness) }
  }

  /**
   * Averages the variance rather than the deviation, because the false positive rate follows the variance.
   */
  #noteMoments(peers: readonly Observed[]): void {
    const warmedUp = peers
      .filter(({ uid, detection }) => detection.beats - (this.#beatsAtRetune.get(uid) ?? 0) >= this.beatsMin)
      .map(({ detection }) => detection)
    if (warmedUp.length === 0) return
    const mean = (of: (detection: PeerDetection) => number) =>
      winsorizedSum(warmedUp.map(of)) / warmedUp.length
    const newest: Moments = {
      meanMs: mean((detection) => detection.latenessMeanMs),
      variance: mean((detection) => detection.latenessDeviationMs ** 2),
      roundTripMs: median(peers.map(({ rttMs }) => rttMs).filter((rttMs) => !Number.isNaN(rttMs))),
    }
    const before = this.#moments ?? newest
    const smoothed = (key: keyof Moments) => before[key] + SMOOTHING_WEIGHT * (newest[key] - before[key])
    this.#moments = {
      meanMs: smoothed('meanMs'),
      variance: smoothed('variance'),
      roundTripMs: smoothed('roundTripMs'),
    }
  }

  /** Estimates stall rates, ignoring one-off episodes. A long stall also counts for all shorter buckets. */
  #stalls(lateness: Lateness): SeenStalls[] {
    const days = this.#sum(({ observedMs }) => observedMs) / DAY_MS
    const beatsPerDay = this.#sum(({ beats }) => beats) / days
    const stalls: SeenStalls[] = []
    let perDay = 0
    for (let bucket = SCALE_MS.length - 1; bucket >= 0; bucket--) {
      const lateMs = SCALE_MS[bucket]!
      const isRepeated = this.#sum(({ episodes }) => episodes[bucket]!) > 1
      const seen = isRepeated ? this.#lateCount(bucket) / days : 0
      if (seen > LOSS_RATE_FACTOR_MAX * beatsPerDay * latenessTail(lateMs, lateness))
        perDay = Math.max(perDay, seen)
      stalls.unshift({ lateMs, perDay })
    }
    return stalls
  }

  #lateCount(bucket: number): number {
    const generations = [this.#generation, this.#previousGeneration]
    const addresses = new Set(generations.flatMap((generation) => [...(generation?.later.keys() ?? [])]))
    const counts = [...addresses].map((address) =>
      this.#sum(({ later }) => later.get(address)?.[bucket] ?? 0),
    )
    // Punctual peers have no entry.
    return winsorizedSum(this.#lastReadings.size > 1 ? [...counts, 0] : counts)
  }

  #sum(of: (generation: Generation) => number): number {
    return (
      (this.#generation === undefined ? 0 : of(this.#generation)) +
      (this.#previousGeneration === undefined ? 0 : of(this.#previousGeneration))
    )
  }

  #generationAt(nowMs: number): Generation {
    if (this.#generation !== undefined && nowMs - this.#generation.sinceMs < GENERATION_MS)
      return this.#generation
    this.#previousGeneration = this.#generation
    this.#generation = new Generation(nowMs)
    return this.#generation
  }
}

/** Rounds the delay up to a bucket, and counts it there and in all lower ones. */
function addToBuckets(buckets: Float64Array, { count, lateMs }: LateBeats): void {
  for (const [bucket, bucketMs] of SCALE_MS.entries())
    if (bucketMs < BUCKET_RATIO * lateMs) buckets[bucket]! += count
}

/** Returns the sum, with the largest of several values lowered to the second largest. */
function winsorizedSum(values: readonly number[]): number {
  const [largest = 0, ...others] = values.toSorted((a, b) => b - a)
  return others.reduce((sum, value) => sum + value, others[0] ?? largest)
}

function median(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[values.length >> 1] ?? 0
}

// Recovers the delays of late heartbeats from a detector's counters, and separates outages from them.

interface BeatTimes {
  readonly intervalMs: number
  /** The timeout, without the temporary extension that `suspectAfterMs` includes. */
  readonly silenceMs: number
  /** No setting tolerates a longer silence, so it says nothing about which setting to choose. */
  readonly outageMs: number
}

/** Heartbeats with a similar delay, and their mean delay. */
interface LateBeats {
  readonly count: number
  readonly lateMs: number
}

/**
 * Returns the late heartbeats between two readings, the longest delay first. Each shadow has counted the
 * silences above its threshold, and has summed their excess.
 */
function lateBeatsSince(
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
function withoutOutages(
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

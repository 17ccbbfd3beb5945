/**
 * Builds a model of the network from the recent heartbeat delays of all peers. Detector thresholds change
 * with the settings, so delays are stored on a fixed scale that stays valid after retuning.
 */
import type { Uid } from '../../core/model/address.js'
import type { Network } from '../../detectors/quality/configurator.js'
import {
  type Lateness,
  latenessTail,
  RETRANSMIT_MS,
  type SeenStalls,
} from '../../detectors/quality/lateness.js'
import type { PeerDetection } from '../../transport/transport.js'

/** The statistics of one monitored peer. */
export interface Observed {
  readonly uid: Uid
  readonly rttMs: number
  readonly detection: PeerDetection
}

/** Samples are kept for one to two generations. */
export const GENERATION_MS = 30 * 60_000
const DAY_MS = 86_400_000

/** Delay buckets from 10 ms up, each 10% above the previous one. */
const SCALE_MS: readonly number[] = Array.from({ length: 116 }, (_, step) => 10 * 1.1 ** step)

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
  /** For each bucket, the number of heartbeats with a greater delay. */
  readonly later = new Float64Array(SCALE_MS.length)
  /** For each bucket, the number of samples with such a delay. Simultaneous delays usually share a cause. */
  readonly episodes = new Float64Array(SCALE_MS.length)
  observedMs = 0
  beats = 0

  constructor(readonly sinceMs: number) {}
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
  readonly #beatsMin: number
  #generation: Generation | undefined
  #previousGeneration: Generation | undefined
  #lastReadings = new Map<Uid, PeerDetection>()
  /** Each peer's heartbeat count at the last change of settings. */
  #beatsAtRetune = new Map<Uid, number>()
  #moments: Moments | undefined

  /** A peer's mean and deviation count only after `beatsMin` heartbeats under the current settings. */
  constructor(beatsMin: number) {
    this.#beatsMin = beatsMin
  }

  /** Adds the observations since the previous call. `intervalMs` is the heartbeat interval. */
  note(peers: readonly Observed[], intervalMs: number, nowMs: number): void {
    const generation = this.#generationAt(nowMs)
    const last = new Map<Uid, PeerDetection>()
    const later = new Float64Array(SCALE_MS.length)
    for (const { uid, detection } of peers) {
      last.set(uid, detection)
      const before = this.#lastReadings.get(uid)
      // A lower count means that monitoring of this peer was restarted.
      const known = before !== undefined && before.beats <= detection.beats ? before : undefined
      if (known === undefined) this.#beatsAtRetune.delete(uid)
      generation.observedMs += detection.observedMs - (known?.observedMs ?? 0)
      generation.beats += detection.beats - (known?.beats ?? 0)
      countLater(later, detection, known, intervalMs)
    }
    for (const [bucket, count] of later.entries()) {
      generation.later[bucket]! += count
      if (count > 0) generation.episodes[bucket]! += 1
    }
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
      lostShare:
        (this.#sum(({ later }) => later[RETRANSMIT_BUCKET]!) + 1) / (this.#sum(({ beats }) => beats) + 1),
    }
    const reportMs = SPREAD_MS + SPREAD_ROUND_TRIPS * this.#moments.roundTripMs
    return { ...lateness, reportMs, stalls: this.#stalls(lateness) }
  }

  /**
   * Averages the variance rather than the deviation, because the false positive rate follows the variance.
   */
  #noteMoments(peers: readonly Observed[]): void {
    const warmedUp = peers
      .filter(({ uid, detection }) => detection.beats - (this.#beatsAtRetune.get(uid) ?? 0) >= this.#beatsMin)
      .map(({ detection }) => detection)
    if (warmedUp.length === 0) return
    const mean = (of: (detection: PeerDetection) => number) =>
      warmedUp.reduce((sum, detection) => sum + of(detection), 0) / warmedUp.length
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
      const seen = isRepeated ? this.#sum(({ later }) => later[bucket]!) / days : 0
      if (seen > LOSS_RATE_FACTOR_MAX * beatsPerDay * latenessTail(lateMs, lateness))
        perDay = Math.max(perDay, seen)
      stalls.unshift({ lateMs, perDay })
    }
    return stalls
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

/**
 * Adds the new late heartbeats to the buckets. A detector's `shadows` count how often other timeouts would
 * have expired. A bucket takes the count of the next lower of these thresholds.
 */
function countLater(
  later: Float64Array,
  now: PeerDetection,
  before: PeerDetection | undefined,
  intervalMs: number,
): void {
  const slackMs = now.suspectAfterMs - intervalMs
  for (const [bucket, lateMs] of SCALE_MS.entries()) {
    const shadow = now.shadows.findLastIndex(({ factor }) => factor * slackMs <= lateMs)
    if (shadow >= 0)
      later[bucket]! += now.shadows[shadow]!.mistakes - (before?.shadows[shadow]?.mistakes ?? 0)
  }
}

function median(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[values.length >> 1] ?? 0
}

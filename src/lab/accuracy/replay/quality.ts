/** Quality of service after Chen, Toueg and Aguilera (2002), out of a trace and the freshness points that a detector set on it. */
import type { Beats } from './beats.js'
import { DurationHistogram } from './duration-histogram.js'
import type { ObserverClock } from './observer-clock.js'

export interface QualityOptions {
  /** Accepted beats that teach the detector before anything counts; 1000 in the literature. */
  readonly warmUpBeats: number
  /** When crashes are pretended: right after each beat was sent, which is the worst moment, or evenly spread until the next one. */
  readonly crashes: 'afterBeat' | 'anyTime'
  /** Blocks of time by which mistakes are counted for intervals of confidence. */
  readonly blockMs: number
  /** Where the first block begins, on the clock of this link's observer. Default: where the link is first judged. */
  readonly originMs?: number
}

/** Sums over any number of links. */
export class Quality {
  readonly detection = new DurationHistogram()
  /** Mistakes of all links in each block of time; the last one has all that came later. */
  readonly blocks: number[]
  mistakes = 0
  mistakenMs = 0
  watchedMs = 0

  constructor(blocks = 1) {
    this.blocks = new Array(blocks).fill(0)
  }

  /** Mean duration of a mistake; NaN without any. */
  get mistakeMeanMs(): number {
    return this.mistakenMs / this.mistakes
  }

  /** Share of time in which the peer, which is alive, is trusted. */
  get queryAccuracy(): number {
    return 1 - this.mistakenMs / this.watchedMs
  }
}

/** Golden ratio: its multiples spread evenly over [0, 1), however many are taken. */
const SPREAD = (Math.sqrt(5) - 1) / 2

/**
 * Adds a link to `quality`. `readings` and `freshMs` are on the detector's clock, `clock` leads back to real time (undefined: it is real time).
 *
 * The observer trusts until the freshness point passes. A beat whose freshness point has already passed when it is read changes nothing:
 * the suspicion goes on, and is no new mistake.
 */
export function addQuality(
  quality: Quality,
  beats: Beats,
  readings: Float64Array,
  freshMs: Float64Array,
  clock: ObserverClock | undefined,
  options: QualityOptions,
): void {
  const { readMs, count } = beats
  const { warmUpBeats, blockMs } = options
  if (count <= warmUpBeats + 1) return
  const fromMs = readMs[warmUpBeats]!
  const untilMs = readMs[count - 1]!
  /** Since when it is suspected; Infinity while it is trusted. */
  let suspectedMs = Number.POSITIVE_INFINITY
  const { blocks } = quality
  const { originMs = fromMs } = options
  const begin = (ms: number) => {
    suspectedMs = ms
    if (ms < fromMs) return
    quality.mistakes += 1
    blocks[Math.min(blocks.length - 1, Math.floor((ms - originMs) / blockMs))]! += 1
  }
  for (let beat = 0; beat < count; beat += 1) {
    if (beat > 0 && suspectedMs === Number.POSITIVE_INFINITY && freshMs[beat - 1]! < readings[beat]!) {
      begin(clock === undefined ? freshMs[beat - 1]! : clock.noticesAt(freshMs[beat - 1]!))
    }
    const nowMs = readMs[beat]!
    if (freshMs[beat]! <= readings[beat]!) {
      if (suspectedMs === Number.POSITIVE_INFINITY) begin(nowMs)
    } else if (suspectedMs !== Number.POSITIVE_INFINITY) {
      quality.mistakenMs += Math.max(0, nowMs - Math.max(suspectedMs, fromMs))
      suspectedMs = Number.POSITIVE_INFINITY
    }
    if (beat < warmUpBeats) continue
    const fresh = freshMs[beat]!
    // If nothing follows: the last change to suspicion is at the freshness point, or has been made already.
    const lastMs =
      suspectedMs !== Number.POSITIVE_INFINITY
        ? suspectedMs
        : clock === undefined
          ? fresh
          : clock.noticesAt(fresh)
    addCrashes(quality.detection, beats, beat, lastMs, options.crashes)
  }
  if (suspectedMs !== Number.POSITIVE_INFINITY) quality.mistakenMs += untilMs - Math.max(suspectedMs, fromMs)
  quality.watchedMs += untilMs - fromMs
}

/**
 * Crashes after the beat, and after each one that followed it and was lost: they are noticed by the same freshness point, and are the fastest to be. Whoever
 * is suspected already when it crashes is detected in no time.
 */
function addCrashes(
  detection: DurationHistogram,
  { turn, allSentMs, count }: Beats,
  beat: number,
  lastMs: number,
  crashes: QualityOptions['crashes'],
): void {
  const until = beat + 1 < count ? turn[beat + 1]! : allSentMs.length
  for (let sent = turn[beat]!; sent < until; sent += 1) {
    const sentMs = allSentMs[sent]!
    const nextMs = allSentMs[sent + 1] ?? sentMs
    const crashMs = crashes === 'afterBeat' ? sentMs : sentMs + ((sent * SPREAD) % 1) * (nextMs - sentMs)
    detection.add(Math.max(0, lastMs - crashMs))
  }
}

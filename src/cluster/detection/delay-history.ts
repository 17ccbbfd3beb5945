/**
 * What the beats of all peers say about the network, pooled, and forgotten after a while. Detectors count by thresholds that move with the setting;
 * here lateness has a scale of its own, so that what was seen under one setting speaks about another.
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

/** Of a peer that is watched. */
export interface Observed {
  readonly uid: Uid
  readonly rttMs: number
  readonly detection: PeerDetection
}

/** What was seen counts for one to two times this, then not at all. */
export const GENERATION_MS = 30 * 60_000
const DAY_MS = 86_400_000

/** Lateness from 10 ms to beyond any silence that may be set, in steps of a tenth. */
const SCALE_MS: readonly number[] = Array.from({ length: 116 }, (_, step) => 10 * 1.1 ** step)

/** Silences up to so many times what is expected are still the network's: segments are not lost independently of each other. */
const EXPLAINED = 10
/** The point beyond which a beat was sent more than once. */
const RETRANSMITTED = SCALE_MS.findIndex((lateMs) => lateMs >= RETRANSMIT_MS)

/** The words of the observers travel by gossip: some hops, and turns of busy loops. */
const SPREAD_MS = 40
const SPREAD_ROUND_TRIPS = 2

/** What was seen in one stretch of time. */
class Generation {
  /** Beats that came later than each point of the scale. */
  readonly later = new Float64Array(SCALE_MS.length)
  /** Times at which there were any: whatever ends together, as after a cut, has one cause. */
  readonly episodes = new Float64Array(SCALE_MS.length)
  observedMs = 0
  beats = 0

  constructor(readonly sinceMs: number) {}
}

/** Moments of what one look has seen: a window holds 200 beats, in which a few late ones weigh much. */
interface Moments {
  readonly meanMs: number
  readonly variance: number
  readonly roundTripMs: number
}

/** Weight of the newest look in the moments that count: ten looks make two thirds of them. */
const NEWEST = 0.1

export class LatenessMemory {
  readonly #beatsMin: number
  #generation: Generation | undefined
  #before: Generation | undefined
  #last = new Map<Uid, PeerDetection>()
  /** Beats of each peer when the present setting began. */
  #begun = new Map<Uid, number>()
  #moments: Moments | undefined

  /** Of a peer that has been heard less than `beatsMin` times under the present setting deviation and mean are not known yet. */
  constructor(beatsMin: number) {
    this.#beatsMin = beatsMin
  }

  /** Takes what is new since the last time. `intervalMs` is that of the beats. */
  note(peers: readonly Observed[], intervalMs: number, nowMs: number): void {
    const generation = this.#generationAt(nowMs)
    const last = new Map<Uid, PeerDetection>()
    const later = new Float64Array(SCALE_MS.length)
    for (const { uid, detection } of peers) {
      last.set(uid, detection)
      const before = this.#last.get(uid)
      // A count that has fallen began anew: the peer was not watched for a while.
      const known = before !== undefined && before.beats <= detection.beats ? before : undefined
      if (known === undefined) this.#begun.delete(uid)
      generation.observedMs += detection.observedMs - (known?.observedMs ?? 0)
      generation.beats += detection.beats - (known?.beats ?? 0)
      countLater(later, detection, known, intervalMs)
    }
    for (const [at, count] of later.entries()) {
      generation.later[at]! += count
      if (count > 0) generation.episodes[at]! += 1
    }
    this.#last = last
    this.#noteMoments(peers)
  }

  /** Other heartbeats from now on: what detectors have learnt of deviations begins anew. */
  settingChanged(): void {
    this.#begun = new Map([...this.#last].map(([uid, { beats }]) => [uid, beats]))
  }

  /** Undefined until enough is known of some peer. */
  network(): Network | undefined {
    if (this.#moments === undefined) return undefined
    const lateness = {
      meanMs: this.#moments.meanMs,
      deviationMs: Math.sqrt(this.#moments.variance),
      // One more than was seen: a short time promises little.
      lostShare:
        (this.#sum(({ later }) => later[RETRANSMITTED]!) + 1) / (this.#sum(({ beats }) => beats) + 1),
    }
    const reportMs = SPREAD_MS + SPREAD_ROUND_TRIPS * this.#moments.roundTripMs
    return { ...lateness, reportMs, stalls: this.#stalls(lateness) }
  }

  /** Mistakes go with the variance, so it is the variance that is averaged, over peers and time. */
  #noteMoments(peers: readonly Observed[]): void {
    const settled = peers
      .filter(({ uid, detection }) => detection.beats - (this.#begun.get(uid) ?? 0) >= this.#beatsMin)
      .map(({ detection }) => detection)
    if (settled.length === 0) return
    const mean = (of: (detection: PeerDetection) => number) =>
      settled.reduce((sum, detection) => sum + of(detection), 0) / settled.length
    const newest: Moments = {
      meanMs: mean((detection) => detection.latenessMeanMs),
      variance: mean((detection) => detection.latenessDeviationMs ** 2),
      roundTripMs: median(peers.map(({ rttMs }) => rttMs).filter((rttMs) => !Number.isNaN(rttMs))),
    }
    const before = this.#moments ?? newest
    const moved = (key: keyof Moments) => before[key] + NEWEST * (newest[key] - before[key])
    this.#moments = {
      meanMs: moved('meanMs'),
      variance: moved('variance'),
      roundTripMs: moved('roundTripMs'),
    }
  }

  /** What happened once may be chance. Whoever stood still for long has also stood still for less. */
  #stalls(lateness: Lateness): SeenStalls[] {
    const days = this.#sum(({ observedMs }) => observedMs) / DAY_MS
    const beatsPerDay = this.#sum(({ beats }) => beats) / days
    const stalls: SeenStalls[] = []
    let perDay = 0
    for (let at = SCALE_MS.length - 1; at >= 0; at--) {
      const lateMs = SCALE_MS[at]!
      const isRepeated = this.#sum(({ episodes }) => episodes[at]!) > 1
      const seen = isRepeated ? this.#sum(({ later }) => later[at]!) / days : 0
      if (seen > EXPLAINED * beatsPerDay * latenessTail(lateMs, lateness)) perDay = Math.max(perDay, seen)
      stalls.unshift({ lateMs, perDay })
    }
    return stalls
  }

  #sum(of: (generation: Generation) => number): number {
    return (
      (this.#generation === undefined ? 0 : of(this.#generation)) +
      (this.#before === undefined ? 0 : of(this.#before))
    )
  }

  #generationAt(nowMs: number): Generation {
    if (this.#generation !== undefined && nowMs - this.#generation.sinceMs < GENERATION_MS)
      return this.#generation
    this.#before = this.#generation
    this.#generation = new Generation(nowMs)
    return this.#generation
  }
}

/** Between two thresholds counts what the lower one has counted: no less than it was. */
function countLater(
  later: Float64Array,
  now: PeerDetection,
  before: PeerDetection | undefined,
  intervalMs: number,
): void {
  const slackMs = now.suspectAfterMs - intervalMs
  for (const [at, lateMs] of SCALE_MS.entries()) {
    const shadow = now.shadows.findLastIndex(({ factor }) => factor * slackMs <= lateMs)
    if (shadow >= 0) later[at]! += now.shadows[shadow]!.mistakes - (before?.shadows[shadow]?.mistakes ?? 0)
  }
}

function median(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[values.length >> 1] ?? 0
}

/**
 * The result of `cluster.detection()`: targets, settings and measured quality, using the metrics of Chen,
 * Toueg and Aguilera.
 */
import type { Address, Uid } from '../../base/address.js'
import type { DetectionSetting, DetectionTargets } from '../../transport/detectors/quality/configurator.js'
import type { PeerDetection, PeerStatus } from '../../transport/transport.js'
import type { FalsePositiveCounter } from './false-positives.js'

const DAY_MS = 86_400_000

/** Measured accuracy. A mistake is a false positive: a live node was suspected. */
export interface AccuracySeen {
  /** The observation time, summed over all observed nodes. */
  readonly observedMs: number
  readonly mistakes: number
  /** lambda_M: false positives per day. */
  readonly mistakesPerDay: number
  /**
   * The 95% upper bound of that rate, assuming independence. Infinity (null in JSON) without observations.
   */
  readonly mistakesUpper95: number
  /** T_M: the mean duration of a false positive, or 0 if there was none. */
  readonly tmMeanMs: number
  /** P_A: the fraction of the observation time without a false suspicion. */
  readonly pA: number
}

export interface PeerQuality extends AccuracySeen {
  readonly uid: Uid
  readonly address: Address
  /** T_D: the worst-case time until this node suspects the peer after a silent crash. */
  readonly tdMaxMs: number
  /** The mean delay of the peer's heartbeats, relative to their schedule. */
  readonly latenessMeanMs: number
  readonly latenessDeviationMs: number
}

/** The accuracy that a different timeout would have achieved. */
export interface ShadowQuality extends AccuracySeen {
  /** The multiplier applied to the part of the timeout that exceeds the heartbeat interval. */
  readonly factor: number
  readonly silenceMs: number
}

/** A snapshot of failure detection. Times are in milliseconds. */
export interface DetectionReport {
  /** A one-sentence summary. */
  readonly why: string
  /** The targets; absent without the option `detection`. */
  readonly asked?: DetectionTargets
  readonly set: {
    readonly intervalMs: number
    /** The time without a heartbeat after which a peer is suspected. */
    readonly silenceMs: number
    readonly observersMax: number
    /** The source: `default` or `given` options, or the targets on an `assumed` or `measured` network. */
    readonly basis: 'default' | 'given' | 'assumed' | 'measured'
    /** Predicted upper bounds. Absent without targets. */
    readonly expected?: DetectionSetting['expected']
  }
  /**
   * Set while the targets are infeasible: the nearest feasible value of each, if the others stay unchanged.
   */
  readonly nearest?: Partial<DetectionTargets>
  /** The accuracy of `unreachable` events, which aggregate all observers. */
  readonly members: AccuracySeen
  /** The accuracy of this node's own detectors. */
  readonly links: AccuracySeen & { readonly tdMaxMs: number }
  /** This node's outbound heartbeat traffic, including IP and TCP headers. */
  readonly bytesPerSecond: number
  readonly peers: readonly PeerQuality[]
  readonly shadows: readonly ShadowQuality[]
}

type Counted = Pick<AccuracySeen, 'observedMs' | 'mistakes'> & { readonly mistakenMs: number }

export function accuracyOf({ observedMs, mistakes, mistakenMs }: Counted): AccuracySeen {
  const days = observedMs / DAY_MS
  return {
    observedMs,
    mistakes,
    mistakesPerDay: mistakes === 0 ? 0 : mistakes / days,
    mistakesUpper95: upper95(mistakes) / days,
    tmMeanMs: mistakes === 0 ? 0 : mistakenMs / mistakes,
    pA: observedMs === 0 ? 1 : Math.max(0, 1 - mistakenMs / observedMs),
  }
}

/** The 95% upper bound of a Poisson count, by the Wilson-Hilferty approximation (about 3.0 for 0). */
function upper95(count: number): number {
  const n = count + 1
  return n * (1 - 1 / (9 * n) + 1.645 / (3 * Math.sqrt(n))) ** 3
}

export function membersSeen({ memberMs, mistakes, mistakenMs }: FalsePositiveCounter): AccuracySeen {
  return accuracyOf({ observedMs: memberMs, mistakes, mistakenMs })
}

export function peerQuality({ uid, address, rttMs, detection }: PeerStatus): PeerQuality {
  const { latenessMeanMs, latenessDeviationMs, suspectAfterMs } = detection
  const oneWayMs = Number.isNaN(rttMs) ? 0 : rttMs / 2
  return {
    uid,
    address,
    tdMaxMs: suspectAfterMs + oneWayMs,
    ...accuracyOf(detection),
    latenessMeanMs,
    latenessDeviationMs,
  }
}

export function linksSeen(watched: readonly PeerStatus[]): DetectionReport['links'] {
  const tdMaxMs = Math.max(0, ...watched.map((peer) => peerQuality(peer).tdMaxMs))
  return { tdMaxMs, ...accuracyOf(sum(watched.map(({ detection }) => detection))) }
}

export function shadowQuality(
  observed: readonly PeerDetection[],
  { intervalMs, silenceMs }: Pick<DetectionSetting, 'intervalMs' | 'silenceMs'>,
): ShadowQuality[] {
  const factors = observed[0]?.shadows.map(({ factor }) => factor) ?? []
  return factors.map((factor, at) => {
    const counted = observed.map(({ observedMs, shadows }) => ({ observedMs, ...shadows[at]! }))
    return {
      factor,
      silenceMs: Math.round(intervalMs + factor * (silenceMs - intervalMs)),
      ...accuracyOf(sum(counted)),
    }
  })
}

function sum(counted: readonly Counted[]): Counted {
  const total = (of: (one: Counted) => number) => counted.reduce((all, one) => all + of(one), 0)
  return {
    observedMs: total((one) => one.observedMs),
    mistakes: total((one) => one.mistakes),
    mistakenMs: total((one) => one.mistakenMs),
  }
}

/** What `cluster.detection()` tells: what was asked for, what is set, and what it achieves. Quality of service in the terms of Chen, Toueg and Aguilera. */
import type { Address, Uid } from '../../core/model/address.js'
import type { DetectionSetting, DetectionTargets } from '../../detectors/quality/configurator.js'
import type { PeerDetection, PeerStatus } from '../../transport/transport.js'
import type { VerdictTally } from './false-positives.js'

const DAY_MS = 86_400_000

/** Mistakes: suspicions of somebody who lived. */
export interface AccuracySeen {
  /** Time of observation, added up over whoever was observed. */
  readonly observedMs: number
  readonly mistakes: number
  /** lambda_M, a day; 0 where none was seen. */
  readonly mistakesPerDay: number
  /** Upper end of its 95 % interval, if mistakes are independent; Infinity (null in JSON) before anything was observed. */
  readonly mistakesUpper95: number
  /** T_M: how long a mistake lasted on average; 0 where none was seen. */
  readonly tmMeanMs: number
  /** P_A: share of time in which nobody was suspected who lived. */
  readonly pA: number
}

export interface PeerQuality extends AccuracySeen {
  readonly uid: Uid
  readonly address: Address
  /** T_D: a silent crash is suspected from here within this time, whatever its phase. */
  readonly tdMaxMs: number
  /** By how much its beats come later than due. */
  readonly latenessMeanMs: number
  readonly latenessDeviationMs: number
}

/** What another tolerance would have done. */
export interface ShadowQuality extends AccuracySeen {
  /** Of the tolerance that is set, beyond the interval. */
  readonly factor: number
  readonly silenceMs: number
}

/** Plain data, valid for the moment of asking. Times are in milliseconds. */
export interface DetectionReport {
  /** In one sentence. */
  readonly why: string
  /** The targets; absent without the option `detection`. */
  readonly asked?: DetectionTargets
  readonly set: {
    readonly intervalMs: number
    /** Silence after the last beat from which on a peer is suspected. */
    readonly silenceMs: number
    readonly observersMax: number
    /** What it follows from: the `default`, what was `given` by hand, or the targets on a network that is `assumed` or `measured`. */
    readonly basis: 'default' | 'given' | 'assumed' | 'measured'
    /** Upper bounds by the configurator's formulas; absent without targets. */
    readonly expected?: DetectionSetting['expected']
  }
  /** Set while the targets cannot be kept: for each what it would have to be if the others stay. */
  readonly nearest?: Partial<DetectionTargets>
  /** Of members, as reported here: with the word of all observers. */
  readonly members: AccuracySeen
  /** Of this node's own detectors: peers it watches. */
  readonly links: AccuracySeen & { readonly tdMaxMs: number }
  /** What this node sends for detection, headers of IP and TCP included. */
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

/** Of a Poisson count, by Wilson and Hilferty's approximation: 3.0 for none, within 1 %. */
function upper95(count: number): number {
  const n = count + 1
  return n * (1 - 1 / (9 * n) + 1.645 / (3 * Math.sqrt(n))) ** 3
}

export function membersSeen({ memberMs, mistakes, mistakenMs }: VerdictTally): AccuracySeen {
  return accuracyOf({ observedMs: memberMs, mistakes, mistakenMs })
}

export function peerQuality({ uid, address, rttMs, detection }: PeerStatus): PeerQuality {
  const { latenessMeanMs, latenessDeviationMs, suspectAfterMs } = detection
  const wayMs = Number.isNaN(rttMs) ? 0 : rttMs / 2
  return {
    uid,
    address,
    tdMaxMs: suspectAfterMs + wayMs,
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

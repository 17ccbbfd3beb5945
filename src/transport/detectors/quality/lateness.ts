/**
 * Bounds the lateness of heartbeats, and from it the false-positive rate of a fixed timeout.
 *
 * Follows Chen, Toueg and Aguilera, "On the quality of service of failure detectors" (IEEE ToC 51(5), 2002),
 * section 5: `Pr(D > x) <= V / (V + (x - E)^2)` for `x > E` (Cantelli). The paper treats each later heartbeat
 * as an independent chance to arrive in time. Over TCP, later heartbeats queue behind a lost one, so the
 * independent chances are the retransmissions (after 200, 600, 1400 ms and so on). They replace `j * eta` in
 * the product.
 */

/** Measured or assumed properties of the link from a subject to its observer, in milliseconds. */
export interface Lateness {
  /** Mean of the inter-arrival time minus the interval. */
  readonly meanMs: number
  readonly deviationMs: number
  /** Share of heartbeats that need a retransmission, from 0 to 1. */
  readonly lostShare: number
  /** Long silences that the network does not explain, the shortest and most frequent first. Default none. */
  readonly stalls?: readonly SeenStalls[]
}

/** How often per day a process pause delayed a subject's heartbeat by more than `lateMs`. */
export interface SeenStalls {
  readonly lateMs: number
  readonly perDay: number
}

/** Upper bounds for one observer of one subject. */
export interface LinkQuality {
  /** False positives per day caused by the network (lambda_M). */
  readonly mistakesPerDay: number
  /** False positives per day caused by observed pauses of the subject. */
  readonly stallsPerDay: number
  /** 1 - P_A: share of time spent in false positives. */
  readonly mistakenShare: number
}

/** Linux's minimum retransmission timeout. It doubles with each attempt. */
export const RETRANSMIT_MS = 200

const DAY_MS = 86_400_000
/** Upper limit of the integration. The tail beyond it is negligible. */
const HORIZON_MS = 3_600_000
/** Relative step of the integration. A left Riemann sum keeps the result an upper bound. */
const STEP = 0.1
/** The integration stops when a step adds less than this share of the sum. */
const NEGLIGIBLE = 1e-4

/** `Pr(lateness > lateMs)`, as an upper bound. */
export function latenessTail(lateMs: number, { meanMs, deviationMs, lostShare }: Lateness): number {
  const variance = deviationMs * deviationMs
  let chance = 1
  for (let sentMs = 0, waitMs = RETRANSMIT_MS; sentMs < lateMs; sentMs += waitMs, waitMs *= 2) {
    const beyondMs = lateMs - sentMs - meanMs
    const late = beyondMs <= 0 ? 1 : variance / (variance + beyondMs * beyondMs)
    chance *= lostShare + (1 - lostShare) * late
  }
  return chance
}

/** Bounds the errors of an observer with timeout `silenceMs` and heartbeats every `intervalMs`. */
export function linkQuality(intervalMs: number, silenceMs: number, lateness: Lateness): LinkQuality {
  const slackMs = silenceMs - intervalMs
  return {
    mistakesPerDay: (latenessTail(slackMs, lateness) * DAY_MS) / intervalMs,
    stallsPerDay: lateness.stalls?.find(({ lateMs }) => lateMs >= slackMs)?.perDay ?? 0,
    mistakenShare: Math.min(1, lateBeyondMs(slackMs, lateness) / intervalMs),
  }
}

/** Integrates the tail: the mean time by which a heartbeat's lateness exceeds `slackMs`. */
function lateBeyondMs(slackMs: number, lateness: Lateness): number {
  let sumMs = 0
  for (let lateMs = Math.max(slackMs, 1); lateMs < HORIZON_MS; lateMs *= 1 + STEP) {
    const stepMs = latenessTail(lateMs, lateness) * lateMs * STEP
    sumMs += stepMs
    if (stepMs <= NEGLIGIBLE * sumMs) break
  }
  return sumMs
}

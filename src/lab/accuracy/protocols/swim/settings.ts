/**
 * Settings of SWIM, memberlist and Lifeguard (Dadgar, Phillips and Currey, "Lifeguard: Local Health Awareness
 * for More Accurate Failure Detection", 2018). Times are in milliseconds.
 */

export interface SwimSettings {
  /** T', the protocol period: one member is probed in each. */
  readonly periodMs: number
  /** Timeout of a direct probe, after which indirect probes start. */
  readonly answerWithinMs: number
  /** k, the number of indirect probes. */
  readonly relays: number
  /** Maximum updates per message. */
  readonly updatesMax: number
  /** Each member sends each update `retransmit * log10(n + 1)` times. */
  readonly retransmit: number
  /** alpha: a suspicion lasts at least `suspicion * log10(n)` periods. */
  readonly suspicion: number
  /** beta, the initial multiplier of the suspicion timeout. Confirmations reduce it to 1. */
  readonly suspicionStretch: number
  /** The number of confirmations that reduces the suspicion timeout to its minimum. */
  readonly confirmations: number
  /** S, the maximum local health score. Each point adds one period to the probe interval; 0 disables it. */
  readonly healthMax: number
  /** Whether the health score also multiplies the probe timeout. */
  readonly stretchesAnswer: boolean
  /** Whether missing nacks replace the failed probe in the health score, instead of adding to it. */
  readonly countsOnlySilentRelays: boolean
  /** Buddy system: a probe of a suspected member carries the suspicion. */
  readonly notifiesSuspects: boolean
  /** Interval and fan-out of dedicated gossip while updates are queued. */
  readonly gossip: { readonly everyMs: number; readonly to: number }
}

/**
 * The Lifeguard paper's baseline: memberlist without Lifeguard. It also sends dedicated gossip (28 updates in
 * 1,400 B). With piggybacking alone, refutations spread too slowly and false positives rise tenfold.
 */
export const SWIM: SwimSettings = {
  periodMs: 1000,
  answerWithinMs: 500,
  relays: 3,
  updatesMax: 28,
  retransmit: 4,
  suspicion: 5,
  suspicionStretch: 1,
  confirmations: 0,
  healthMax: 0,
  stretchesAnswer: false,
  countsOnlySilentRelays: false,
  notifiesSuspects: false,
  gossip: { everyMs: 200, to: 3 },
}

/** All three parts of Lifeguard with the constants of the paper: S = 8, alpha = 5, beta = 6, K = 3. */
export const LIFEGUARD: SwimSettings = {
  ...SWIM,
  suspicionStretch: 6,
  confirmations: 3,
  healthMax: 8,
  stretchesAnswer: true,
  notifiesSuspects: true,
}

/**
 * memberlist's `DefaultLANConfig`: alpha = 4, two confirmations, and a score up to 7 that stretches the
 * period only.
 */
export const MEMBERLIST: SwimSettings = {
  ...LIFEGUARD,
  suspicion: 4,
  confirmations: 2,
  healthMax: 7,
  stretchesAnswer: false,
  countsOnlySilentRelays: true,
}

/** Returns the suspicion timeout after `confirmed` confirmations. */
export function suspicionMs(settings: SwimSettings, members: number, confirmed: number): number {
  const minMs = settings.suspicion * Math.max(1, Math.log10(members)) * settings.periodMs
  if (settings.confirmations === 0) return minMs
  const maxMs = settings.suspicionStretch * minMs
  const share = Math.log(confirmed + 1) / Math.log(settings.confirmations + 1)
  return Math.max(minMs, maxMs - (maxMs - minMs) * share)
}

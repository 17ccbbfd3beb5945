/** Timing constants of downing, grouped by their main user. */

/**
 * Members are assumed to detect a partition, and start their downing timers, within this time of each other.
 */
const DETECTION_SKEW_MS = 2000

// driver.ts, unstable-side.ts

/** The down-all deadlines of the members of one side are assumed to differ by at most this. */
export const DOWN_ALL_SKEW_MS = DETECTION_SKEW_MS

// lease/acquire-delay.ts

/** The lease is requested ahead of the decision only if that gains more than this time. */
export const EARLY_ACQUIRE_GAIN_MS_MIN = 250

/** Observers with a heartbeat history suspect a failed member within this time of each other. */
export const VERDICT_WITHIN_MS = 1000

// lease/dead-holder.ts

/** The interval at which a majority repeats its request while another node holds the lease. */
export const LEASE_RETRY_MS = 500

// lease/noteless-lease.ts

/**
 * Allowance for late timers, so that a punctual minority may request the lease even with a short
 * `releaseAfterMs`.
 */
export const TIMER_SLACK_MS = 250

// lease/side-confirmation.ts

/** The `stableAfterMs` timers of two sides' leaders are assumed to expire within this time of each other. */
export const SIDE_SKEW_MS = DETECTION_SKEW_MS

// strategies/lease-majority.ts

/** A lease request that is not answered within this time counts as refused. */
export const LEASE_ANSWER_MS = 5000

/** The default `downAllWhenUnstableMs` exceeds `acquireDelayMs` plus `LEASE_ANSWER_MS` by at least this. */
export const LEASE_MARGIN_MS = 1000

// strategies/options.ts

/** The default of `stableAfterMs`. */
export const STABLE_AFTER_MS = 20_000

/** The lowest default of `downAllWhenUnstableMs`. */
export const UNSTABLE_MIN_MS = 4000

/** Timing constants of reachability, grouped by their main user. */

// degraded-links.ts

/** How long a link must be bad before `linkDegraded` is published. */
export const DEGRADED_AFTER_MS = 3000

/**
 * Minimum interval between scans for degraded links. A partition makes thousands of links look bad until its
 * verdicts are in.
 */
export const LINK_SCAN_INTERVAL_MS = 500

// direct-probes.ts

/** How long direct probes wait before moving on to other members. Doubles each round, up to the maximum. */
export const PROBE_ROUND_MS = 1500
export const PROBE_ROUND_MS_MAX = 60_000

// flap-damping.ts

/** Half-life of a peer's flap penalty. */
export const FLAP_HALF_LIFE_MS = 60_000

/** How long a suspicion is held at a flap penalty of 2. Grows exponentially, up to the maximum. */
export const FLAP_HOLD_MS = 5000
export const FLAP_HOLD_MS_MAX = 30_000

/** Flap damping treats a verdict as the first one after this long without any. */
export const FLAP_VERDICT_MEMORY_MS = 2 * FLAP_HALF_LIFE_MS

// verdict-cache.ts

/** The time a new observer needs to suspect a subject that it has never heard. */
export const OBSERVER_WARM_UP_MS = 12_000

// local-suspicions.ts

/**
 * Suspicion updates are not rate-limited if the interval would be shorter than this: it would batch nothing.
 */
export const SUSPICION_BATCH_MS_MIN = 20

/**
 * A peer's event loop lag must be this multiple of the local lag to count as a stall. Processes on one
 * overloaded host get unequal shares of it.
 */
export const STALL_LAG_FACTOR = 5

/**
 * Caps that allowance, so that one long local pause does not hide other members' stalls. `PACE.stallLagMs` is
 * added per member.
 */
export const STALL_ALLOWANCE_MS_MAX = 10_000

/** How long a previous observer keeps watching a member that has few observers after the rings change. */
export const OBSERVER_HANDOVER_MS = 5000

// partition-batching.ts

/**
 * Processes that crash together get their verdicts within this time of each other, even without a roll call.
 */
export const BATCH_WINDOW_MS = 10

/**
 * How long a batch waits for a member that missed the roll call but is not suspected. It may be on this side
 * without a link, and answer as soon as it is dialled.
 */
export const BATCH_PROBE_WAIT_MS = 250

/** A new verdict on a member that recovered within this time is held back. */
export const RECENT_RECOVERY_MS = 1000

/**
 * The longest that a batch is held while `stableAfterMs` is running. Users need the rest of that time to
 * react.
 */
export const BATCH_HOLD_MS_MAX = 1900

// roll-call-timeout.ts

/** Gossip hops for a roll call and its answer in a large cluster. Each hop may lag as much as this node. */
export const ROUND_TRIP_HOPS = 8

// roll-call.ts

/**
 * After this fraction of the roll call timeout, linked members that owe an answer are asked directly. A
 * partition may have broken every gossip path to them.
 */
export const ASK_DIRECTLY_SHARE = 0.5

/**
 * The time a roll call takes to spread. One that arrives this long after a suspicion was opened after it, and
 * covers it.
 */
export const ROLL_CALL_SPREAD_MS = 100

/** Delay of the roll call for a single crashed process, so that one roll call serves all its observers. */
export const GONE_WAIT_MS = 2 * ROLL_CALL_SPREAD_MS

/**
 * Multiplies the roll call timeout for members that are not suspected. The result should stay below
 * `stableAfterMs`.
 */
export const UNSUSPECTED_TIMEOUT_FACTOR = 3

/** Interval of the idle steps that measure event loop lag during a roll call in a large cluster. */
export const LAG_PULSE_MS = 250

/**
 * Delay before a challenge. While a partition heals, stale suspicions arrive shortly before their withdrawal.
 */
export const CHALLENGE_DELAY_MS = 200

/** The time a roll call answer takes to arrive by gossip in a healthy cluster. */
export const ANSWERS_WITHIN_MS = 500

/**
 * Interval between roll calls for a member that this node suspects but that passes for alive. Doubles each
 * time, up to the maximum.
 */
export const RECHECK_MS = 2000
export const RECHECK_MS_MAX = 60_000

// stale-observers.ts

/**
 * How long a recovered observer's suspicions are ignored. Covers a lost connection attempt, the back-off and
 * a second attempt on a busy host.
 */
export const STALE_OBSERVER_MS = 5000

// suspicion-debounce.ts

/** The longest that suspicions wait to be evaluated. One caused by a bad link may remain the only one. */
export const DEBOUNCE_MS_MAX = 500

// zone-partitions.ts

/**
 * How long a zone event waits for further zones. Observers with equal timeouts detect a partition within one
 * heartbeat of each other, and a roll call finds the rest. The event does not wait for an observer that has
 * extended its timeouts (`detectors/local-health.ts`).
 */
export const ZONE_BATCH_MS = 2500

/** Timing constants of self-fencing, grouped by their main user. */

// self-fence.ts

/**
 * How long an isolated leaver waits before it fences itself. While a partition heals, the leader's gossip
 * arrives just before the leader counts as reachable. The other side waits 10 s beyond its removal margin.
 */
export const ISOLATED_LEAVER_GRACE_MS = 2000

/**
 * How long a fenced sole member searches for a cluster that others formed during its pause. It dials as soon
 * as it resumes.
 */
export const CLUSTER_SEARCH_MS = 2000

/** The longest time between two steps of an idle member of a large cluster. */
export const IDLE_STEP_MS_MAX = 5000

// minority-timer.ts

/**
 * Cap on accumulated lag. A node is assumed to detect the first silent peer within this time, however rarely
 * its event loop runs.
 */
export const ACCUMULATED_LAG_MS_MAX = 15_000

/**
 * Minimum time between `stableAfterMs` and self-fencing, so that a punctual downing decision comes first even
 * with a removal margin of 0.
 */
export const MINORITY_MARGIN_MS_MIN = 3000

/** The fraction of the removal margin by which a large cluster defers counting its quorum. */
export const QUORUM_COUNT_DELAY_SHARE = 0.25

/** Timing constants of leaving and restart detection, grouped by their main user. */

// leaving.ts

/** How long an exiting node waits to see its own removal before it terminates anyway. */
export const EXIT_WAIT_MS = 5000

/** How long the link to a member that has left stays open, so that it learns of its removal. */
export const LINK_LINGER_MS = 2000

// restart-detection.ts

/**
 * A restarted member must have been heard within this fraction of `stableAfterMs`. With the detection time
 * added, that is less than half.
 */
export const RECENTLY_HEARD_SHARE = 0.25

/** Minimum interval between probes of a replaced member. An inconclusive result can arrive immediately. */
export const RESTART_PROBE_INTERVAL_MS = 1000

/**
 * How long a member must stay unsuspected to count as heard again. Longer than default failure detection
 * takes, whatever `stableAfterMs` is.
 */
export const HEARD_AGAIN_AFTER_MS = 10_000

// last-contacts.ts

/** The assumed bound on the delay of a heartbeat, and of a suspicion that a member had when it sent one. */
export const CONTACT_MARGIN_MS = 1500

/** Monotonic clocks differ in rate by at most 2%. */
export const CLOCK_RATE_SHARE = 0.98

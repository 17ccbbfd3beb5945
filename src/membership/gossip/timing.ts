/** Timing constants of gossip, grouped by their main user. */

// aggregation-window.ts

/** The longest that a node withholds suspicions and roll call answers from its children, without lag. */
export const AGGREGATION_MS_MAX = 300

// anti-entropy.ts

/** A large cluster multiplies the digest interval by this, because announcements repair most losses. */
export const LARGE_DIGEST_INTERVALS = 15

/** The time in which the tree delivers an update if no event loop lags. */
export const TREE_DELIVERY_MS = 200

/** The depth of the tree at 1,000 members. */
export const TREE_HOPS = 4

/** How long a peer may claim membership while unknown here. Longer than an admission takes to spread. */
export const UNKNOWN_PEER_TIMEOUT_MS = 2000

// gossip-peers.ts

/**
 * Minimum interval between changes of ring neighbours. Each change costs a vector exchange, and nearer peers
 * keep appearing while members join.
 */
export const PEER_CHOICE_INTERVAL_MS = 100

/** The time for a new parent to connect and sync, if no event loop lags. */
export const PARENT_SYNC_MS = 1000

// gossip-links.ts

/**
 * Interval between rounds of a membership check. Doubles after all neighbours were asked, up to the maximum,
 * because a partitioned link buffers every retry.
 */
export const MEMBERSHIP_CHECK_MS = 100
export const MEMBERSHIP_CHECK_MS_MAX = 10_000

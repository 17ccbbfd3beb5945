/** Timing constants of gossip, grouped by their main user. */

// gossip-links.ts

/**
 * After this many idle digest intervals, a large cluster multiplies the interval by the same number. Digests
 * are all that wakes its event loops.
 */
export const IDLE_DIGEST_INTERVALS = 5

/** How long a peer may claim membership while unknown here. Longer than an admission takes to spread. */
export const UNKNOWN_PEER_TIMEOUT_MS = 2000

// gossip-peers.ts

/**
 * Minimum interval between changes of gossip peers. Each change costs a vector exchange, and nearer peers
 * keep appearing while members join.
 */
export const PEER_CHOICE_INTERVAL_MS = 100

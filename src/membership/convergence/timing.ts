/**
 * Timing constants of convergence, grouped by their main user. Values that can be overridden, such as the
 * lifetime of tombstones, are in `../model/settings.ts`.
 */

// epoch-acks.ts

/**
 * Base timeout of the ack tree, after which members resend their acks. `PACE.ackMs` is added per member.
 */
export const ACK_TIMEOUT_MS = 1000

/** After this many timeouts, members acknowledge by gossip. */
export const GOSSIP_AFTER_TIMEOUTS = 3

// epochs.ts

/**
 * Minimum interval between competing epochs, so that two nodes that both act as leader do not outbid each
 * other at network speed.
 */
export const OUTBID_INTERVAL_MS = 100

/**
 * Delay before a new epoch if a member acknowledged in another view. Gossip reconciles the views meanwhile.
 */
export const VIEW_MISMATCH_RETRY_MS = 1000

// leader-actions.ts

/**
 * How long a downed member may stay reachable before it is removed anyway. A member terminates soon after it
 * learns that it is down, so this one probably cannot hear this side, or has downed it.
 */
export const DOWN_REMOVAL_TIMEOUT_MS = 10_000

// tombstone-pruning.ts

/** Pruning attempts per `tombstoneKeepMs`. Each raise of the floor costs every member one ack. */
export const PRUNE_ATTEMPTS = 8

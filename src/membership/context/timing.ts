/** Timing constants for measuring event loop lag, and for the delays that depend on it. */
import { BACKLOG_MS } from '../model/pacing.js'

/** The report of a process pause is queued with the other inputs, so it follows the late step this soon. */
export const PAUSE_NOTICED_MS = BACKLOG_MS

/** Half-life of the measured event loop lag. */
export const LAG_HALF_LIFE_MS = 5000

/** At this event loop lag, size-dependent delays double. */
export const SLOW_LAG_MS = 500

/**
 * With many suspicions, a lagging node lets this many event loop turns pass between evaluations. Gossip
 * advances one hop in each.
 */
export const TURNS_PER_EVALUATION = 2

/**
 * Limits on any delay of partition detection: this fraction of the strategy's shortest timeout, and a fixed
 * maximum.
 */
export const DETECTION_DELAY_SHARE = 0.25
export const DETECTION_DELAY_MS_MAX = 6000

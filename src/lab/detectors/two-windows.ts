/** A variant of Chen's detector that combines a short and a long window. */

import { ChenDetector } from './chen.js'

/**
 * Implements Tomsic, Sens, Garcia, Arantes and Sopena, "2W-FD: a failure detector algorithm with QoS" (2015).
 * It suspects at `max(EA_short, EA_long) + margin`, where EA is the expected arrival. The short window
 * follows a sudden delay, and the long one ignores a single early heartbeat. The level is the lateness in
 * milliseconds.
 *
 * `windowSize` is that of the long window; 1000 in the paper. The short one is the last heartbeat alone.
 */
export class TwoWindowsDetector extends ChenDetector {
  protected override expectedAfter(arrivedMs: number, sequence: number): number {
    // A window of one heartbeat expects the next one an interval after it.
    return Math.max(arrivedMs + this.options.intervalMs, super.expectedAfter(arrivedMs, sequence))
  }
}

/**
 * Converts between real time and cluster time, which is the time on the nodes' clocks. Dilation makes it pass
 * `factor` times more slowly. The process that runs `skein load` stays in real time.
 */
import { sharedClockMs } from '../../live/shared-clock.js'
import { LOAD_BOUNDS } from '../bounds.js'

/** Keeps a stretched timeout below the overflow of timers. */
const WAIT_MAX_MS = 3 * LOAD_BOUNDS.secondsMax * 1000

export interface Dilation {
  readonly factor: number
  /** When the nodes' wall clocks agree with the real one, in seconds since 1970. */
  readonly originSeconds: number
}

export class ClusterTime implements Dilation {
  readonly originSeconds = Math.floor(Date.now() / 1000)

  constructor(readonly factor = 1) {}

  /** What `sharedClockMs` returns in a node process on this machine. */
  nowMs(): number {
    return sharedClockMs() / this.factor
  }

  realMs(clusterMs: number): number {
    return Math.min(clusterMs * this.factor, WAIT_MAX_MS)
  }
}

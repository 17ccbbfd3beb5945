/**
 * The test clock, which is that of the process running `skein load`. In a node process, it is the local clock
 * plus the measured offset.
 */
import { sharedClockMs } from '../../live/shared-clock.js'

let offsetMs = 0

export function testClockMs(): number {
  return sharedClockMs() + offsetMs
}

export function setTestClock(aheadMs: number): void {
  offsetMs = aheadMs
}

/** The clock of whoever runs the test, as a process with nodes reads it: its own machine's, moved by what the two differ. */
import { sharedClockMs } from '../../live/shared-clock.js'

let offsetMs = 0

export function testClockMs(): number {
  return sharedClockMs() + offsetMs
}

export function setTestClock(aheadMs: number): void {
  offsetMs = aheadMs
}

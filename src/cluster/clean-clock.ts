/** The system clock for a node's shared timers, which must not inherit the async context of any one caller. */
import { inCleanContext } from '../platform/async-context.js'
import { type ShellClock, systemClock } from '../time/clock.js'

export const cleanClock: ShellClock = {
  nowMs: () => systemClock.nowMs(),
  preciseMs: () => performance.now(),
  schedule: (delayMs, task) => systemClock.schedule(delayMs, () => inCleanContext(task)),
  loop: systemClock.loop,
}

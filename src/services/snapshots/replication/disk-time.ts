/** Measures how long this node waits for its own disk. Owners compare these times (model/disk-speeds.ts). */
import type { ShellClock } from '../../../base/time/clock.js'

/**
 * Starts a stopwatch, which returns whole milliseconds. It runs only while the event loop sleeps, so that a busy
 * process is not mistaken for a slow disk.
 */
export function startDiskTime(clock: ShellClock): () => number {
  const startMs = idleMs(clock)
  return () => Math.round(idleMs(clock) - startMs)
}

/** Code takes no time on a virtual clock. */
function idleMs(clock: ShellClock): number {
  return clock.loop?.idleMs?.() ?? clock.nowMs()
}

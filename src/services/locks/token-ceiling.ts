/**
 * The ceiling of a lock table's fencing tokens (T1 in docs/internals/rules.md). `LockTableServer` stores a
 * ceiling before it issues tokens up to it, so that its successor can start above them. A token counts 1/1024
 * ms since 1970. The ceiling passes the wall clock only if earlier tokens are too far ahead to wait for
 * (`leadMaxMs`). Otherwise a later table with the same clock starts above every token, even if it knows
 * nothing of this one.
 */
import { LOCK_LIMITS } from './limits.js'

const { fencesPerMs, fencesAhead, leadMaxMs } = LOCK_LIMITS

/** A new table's tokens are above this. */
export const floorAt = (dateMs: number): number => Math.floor(dateMs) * fencesPerMs

/** True if the token comes from a clock that is ahead of this one. Waiting for it is then pointless. */
const isFromFasterClock = (token: number, dateMs: number): boolean => token > floorAt(dateMs + leadMaxMs)

/**
 * What the ceiling of an earlier table requires. If clocks disagree, a later ceiling may have been missed.
 */
export function floorAfter(ceiling: number, dateMs: number): number {
  return isFromFasterClock(ceiling, dateMs) ? ceiling + fencesAhead : ceiling
}

/** The next ceiling. Undefined: the tokens have reached the clock, so the table must wait for it. */
export function ceilingAbove(reached: number, dateMs: number, waitedMs: number): number | undefined {
  const ceiling = floorAt(dateMs + 1) - 1
  if (ceiling > reached) return ceiling
  return isFromFasterClock(reached, dateMs) || waitedMs > leadMaxMs ? reached + fencesAhead : undefined
}

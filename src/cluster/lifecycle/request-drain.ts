/**
 * What a node that leaves still owes: answers to what it has taken, and their arrival. Others know by then that it leaves, and ask elsewhere; what
 * comes all the same is refused, so that it can be sent again.
 */
import type { MessagingEndpoint } from '../../messaging/endpoint.js'
import { MESSAGING_LIMITS } from '../../messaging/limits.js'
import type { ShellClock } from '../../time/clock.js'

/** Calls `done` when all is answered, or at `untilMs`: then with the topics that are not. */
export function finishAnswers(
  endpoint: MessagingEndpoint,
  clock: ShellClock,
  untilMs: number,
  done: (owed: readonly string[]) => void,
): void {
  endpoint.isParting = true
  const isHeard = endpoint.lastCall()
  const calledUntilMs = clock.nowMs() + MESSAGING_LIMITS.lastCallMs
  let arrived: (() => boolean) | undefined
  const look = () => {
    const owed = endpoint.owed()
    if (owed.length === 0 && (isHeard() || clock.nowMs() >= calledUntilMs)) arrived ??= endpoint.arrival()
    if (arrived?.() === true || clock.nowMs() >= untilMs) return done(owed)
    clock.schedule(MESSAGING_LIMITS.owedLookMs, look)
  }
  look()
}

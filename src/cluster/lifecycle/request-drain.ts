/**
 * Drains a leaving node: waits until the requests that it accepted are answered and the answers delivered.
 * New requests are refused, so that their senders can retry elsewhere.
 */
import type { MessagingEndpoint } from '../../messaging/endpoint.js'
import { MESSAGING_LIMITS } from '../../messaging/limits.js'
import type { ShellClock } from '../../time/clock.js'

/** Calls `done` when drained, or at `untilMs` with the topics of the unanswered requests. */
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

/** The dashboard's delays: exponential backoff with jitter for reconnects, and the polling interval. */
import { DASHBOARD_LIMITS } from '../limits.js'

/** `attempt` counts from 0; `random` is from 0 to 1. */
export function retryDelayMs(attempt: number, random: number): number {
  const { reconnectMinMs, reconnectMaxMs } = DASHBOARD_LIMITS
  const fullMs = Math.min(reconnectMaxMs, reconnectMinMs * 2 ** Math.min(attempt, 16))
  return fullMs * (0.5 + random / 2)
}

/** Returns the delay until the next poll. A slow node is polled less often. */
export function askDelayMs(answerTookMs: number): number {
  const { askEveryMs, askEveryMaxMs, askPauseFactor } = DASHBOARD_LIMITS
  return Math.min(askEveryMaxMs, Math.max(askEveryMs, answerTookMs * askPauseFactor))
}

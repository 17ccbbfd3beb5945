/**
 * Back-pressure for the messages that a turn holds. They reach their outbox all at once, so a handler that holds a
 * full batch for one recipient is asked to drain. Its `drain()` then acts as a request to a unit does.
 */
import { holdingTurn } from './running-turn.js'

/** Below this size, `drain()` releases nothing, so a later throw still drops the messages. */
const BATCH = { messages: 1024, bytes: 256 * 1024 } as const

export function holdsFullBatch(to: unknown): boolean {
  const held = holdingTurn()?.heldFor(to)
  return held !== undefined && (held.messages >= BATCH.messages || held.bytes >= BATCH.bytes)
}

/** Saves the handler's changes so far, releases its messages to `to`, and calls `start`. Call it in a holding turn. */
export function releaseBatch(to: unknown, start: () => Promise<void>): Promise<void> {
  const limits = () => ({ timeoutMs: Number.POSITIVE_INFINITY })
  return holdingTurn()!.request({ to, topic: 'drain()', limits, start })
}

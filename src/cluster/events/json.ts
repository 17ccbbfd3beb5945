/** Events as programs read them, wherever they come from: one JSON object each. */
import { inspect } from 'node:util'

/** Milliseconds since 1970 with fractions, comparable between the processes of one machine. */
export function wallClockMs(): number {
  return Math.round((performance.timeOrigin + performance.now()) * 1000) / 1000
}

/**
 * `at` is when the event was handled, not when somebody read of it. Bytes are told as base64; what a handler threw as text, since it may
 * be anything, also what has no JSON.
 */
export function eventJson(event: object): string {
  const at = wallClockMs()
  const { bytes, error } = event as { readonly bytes?: unknown; readonly error?: unknown }
  if (bytes instanceof Uint8Array)
    return JSON.stringify({ at, ...event, bytes: Buffer.from(bytes).toString('base64') })
  if (error !== undefined) return JSON.stringify({ at, ...event, error: thrownText(error) })
  return JSON.stringify({ at, ...event })
}

function thrownText(thrown: unknown): string {
  return thrown instanceof Error ? `${thrown.name}: ${thrown.message}` : inspect(thrown, { depth: 1 })
}

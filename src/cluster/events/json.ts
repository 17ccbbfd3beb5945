/** Serializes events as JSON for the agent's output and the event feeds. */
import { inspect } from 'node:util'

/** Fractional milliseconds since the Unix epoch, comparable between processes on one machine. */
export function wallClockMs(): number {
  return Math.round((performance.timeOrigin + performance.now()) * 1000) / 1000
}

/**
 * Serializes an event and adds the current time as `at`. Bytes become base64. Errors become strings, because
 * a handler can throw a value that has no JSON form.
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

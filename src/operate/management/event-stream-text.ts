/** Encodes events as server-sent events, or as the lines of one WebSocket message. */

/** A comment, which readers skip. */
export const KEEP_ALIVE = ':\n\n'

export function asStream(json: string): string {
  return `data: ${json}\n\n`
}

/** Serialized JSON contains no newlines. */
export function asLines(texts: readonly string[]): string {
  return texts.join('\n')
}

/** Encodes the final event, which replaces the WebSocket close code. */
export function endOfStream(code: number, reason: string): string {
  return `event: end\ndata: ${JSON.stringify({ code, reason })}\n\n`
}

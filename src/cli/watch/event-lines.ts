/** Formats events received as JSON with the same text as the node's log. */

import type { ShellEvent } from '../../cluster/events/events.js'
import { type EventText, eventText } from '../../cluster/text/events.js'
import type { EventJson } from '../operate/follow.js'

/** An event as a line of a log. */
export interface EventLine extends EventText {
  readonly atMs: number
}

/** Falls back to the type name for unknown events from a later release. */
export function receivedText(json: EventJson): EventText {
  const unknown: EventText = { level: 'info', text: String(json.type) }
  try {
    return (eventText(eventOf(json)) as EventText | undefined) ?? unknown
  } catch {
    return unknown
  }
}

function eventOf(json: EventJson): ShellEvent {
  const event = json as unknown as ShellEvent
  return event.type === 'broadcast' ? { ...event, bytes: Buffer.from(String(event.bytes), 'base64') } : event
}

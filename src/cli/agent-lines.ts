/** Formats an agent's output: one line per event, as text or JSON. */

import type { ShellEvent } from '../cluster/events/events.js'
import { wallClockMs } from '../cluster/events/json.js'
import { type EventText, eventText } from '../cluster/text/events.js'

export type Line =
  | Exclude<ShellEvent, { type: 'listening' }>
  /** Replaces repeated events in human-readable output. */
  | ({ readonly type: 'summary' } & EventText)
  /** The first line of an agent that gets as far as listening. */
  | {
      readonly type: 'started'
      readonly pid: number
      readonly cluster: string
      readonly nodeId: string
      readonly uid: string
      readonly address: string
      readonly transport: string
    }
  /** The control socket could not be opened. The agent keeps running. */
  | { readonly type: 'uncontrolled'; readonly message: string }
  /** The saved member list could not be read or written. The agent keeps running. */
  | { readonly type: 'memoryFault'; readonly message: string }
  /** New connections use this certificate. */
  | {
      readonly type: 'certificateLoaded'
      readonly of: 'node' | 'management'
      readonly subject: string
      readonly serial: string
      readonly validUntil: string
    }
  /** Changed certificate files were rejected. The agent keeps the old certificates. */
  | { readonly type: 'certificateFault'; readonly of: 'node' | 'management'; readonly message: string }
  /** The management server has accepted a command, has refused a request, or has failed. */
  | {
      readonly type: 'management'
      readonly level: 'info' | 'warn' | 'error'
      readonly message: string
      /** The body of an accepted command, without entity states. */
      readonly body?: string
    }
  /** An operation failed. `code` is a `SkeinError` code. */
  | { readonly type: 'failed'; readonly code: string; readonly message: string }
  /** Earlier lines could not be written, because the disk was full or the pipe was closed. */
  | { readonly type: 'outputLost'; readonly lines: number }

export { wallClockMs }

/** Formats the time in UTC. */
export function timeOfDay(atMs: number): string {
  return new Date(atMs).toISOString().slice(11, 23)
}

export function humanLine(line: Line): string {
  return logLine(wallClockMs(), lineText(line))
}

export function logLine(atMs: number, { level, text }: EventText): string {
  return `${timeOfDay(atMs)} ${level.toUpperCase().padEnd(5)} ${text}`
}

/** A request chooses parts of these lines. */
function oneLine(text: string): string {
  return text.replace(/[\p{Cc}\u2028\u2029]+/gu, ' ')
}

const OWNERS = { node: 'this node', management: 'the management server' } as const

function lineText(line: Line): EventText {
  if (line.type === 'started') {
    const text = `${line.nodeId} listens on ${line.address} over ${line.transport}, uid ${line.uid}, pid ${line.pid}`
    return { level: 'info', text }
  }
  if (line.type === 'summary') return line
  if (line.type === 'management') {
    const body = line.body === undefined ? '' : `: ${line.body}`
    return { level: line.level, text: oneLine(line.message + body) }
  }
  if (line.type === 'failed') return { level: 'error', text: `${line.code}: ${line.message}` }
  if (line.type === 'uncontrolled' || line.type === 'memoryFault')
    return { level: 'warn', text: line.message }
  if (line.type === 'certificateLoaded') {
    const text = `${OWNERS[line.of]} loaded ${line.subject}: serial ${line.serial}, valid until ${line.validUntil}`
    return { level: 'info', text }
  }
  if (line.type === 'certificateFault') return { level: 'warn', text: `${OWNERS[line.of]}: ${line.message}` }
  if (line.type === 'outputLost') {
    return { level: 'warn', text: `${line.lines} line(s) before this one could not be written` }
  }
  return eventText(line)
}

/** The options of a node's methods, and their checks. */

import { AWAIT_IT, optionsCheck } from '../../base/options/argument.js'
import type { MessageHeaders } from '../../messaging/headers.js'
import type { WatchOptions } from '../death-watches.js'

export interface EventsOptions {
  /** The most unread items before the iterator ends with `ERR_SKEIN_EVENTS_OVERFLOW`. Default: 10,000. */
  readonly bufferMax?: number | undefined
  /** Ends the iteration without an error when aborted. */
  readonly signal?: AbortSignal | undefined
}

export interface LeaveOptions {
  /** How long to wait for the removal. Default 30_000. */
  readonly timeoutMs?: number | undefined
}

export interface SendToAllOptions {
  /** Only members with this role. */
  readonly role?: string | undefined
  /** Also send to this node. Default: false. */
  readonly includeSelf?: boolean | undefined
  /** String key-value pairs that are sent with the message. */
  readonly headers?: MessageHeaders | undefined
}

export interface ShutdownOptions {
  /** How long to try to leave before the node is closed; 0 closes it at once. Default 20_000. */
  readonly timeoutMs?: number | undefined
}

export const METHOD_CHECKS = {
  events: optionsCheck<EventsOptions>(
    { bufferMax: true, signal: true },
    'To add a listener, call on(type, listener)',
  ),
  leave: optionsCheck<LeaveOptions>({ timeoutMs: true }, AWAIT_IT),
  watch: optionsCheck<WatchOptions>(
    { failAfterMs: true },
    'This call takes no callback: await the `terminated` of its result',
  ),
  sendToAll: optionsCheck<SendToAllOptions>({ role: true, includeSelf: true, headers: true }),
} as const

/** The `node:diagnostics_channel` tracing channel for requests (`tracing:skein:request:start` and so on). */
import { tracingChannel } from 'node:diagnostics_channel'
import type { MessageHeaders } from '../headers.js'
import type { Sender } from '../types.js'

export interface RequestTrace {
  readonly from: Sender
  readonly to: Sender
  /** As in the `Call` of an interceptor. */
  readonly topic: string
  readonly unit?: string | undefined
  readonly entity?: string | undefined
  /** A `start` subscriber can replace the headers that are sent. */
  headers?: MessageHeaders | undefined
  /** Set before `asyncEnd`, unless the request failed. */
  readonly result?: Uint8Array
  /** Set before `error`. */
  readonly error?: unknown
}

export const requestChannel = tracingChannel<RequestTrace>('skein:request')

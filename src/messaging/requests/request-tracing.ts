/** Requests on `node:diagnostics_channel`: `tracing:skein:request:start` and so on. */
import { tracingChannel } from 'node:diagnostics_channel'
import type { MessageHeaders } from '../headers.js'
import type { Sender } from '../messaging.js'

export interface RequestTrace {
  readonly from: Sender
  readonly to: Sender
  readonly topic: string
  /** What a subscriber of `start` puts here is sent instead. */
  headers?: MessageHeaders | undefined
  /** Set before `asyncEnd`, unless the request failed. */
  readonly result?: Uint8Array
  /** Set before `error`. */
  readonly error?: unknown
}

export const requestChannel = tracingChannel<RequestTrace>('skein:request')

/** One request or stream as its caller sees it, with all its waits and attempts. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { processWide } from '../../base/platform/process-wide.js'
import { UNIT_TOPIC } from '../dispatch/topic-names.js'
import type { Sender } from '../types.js'
import type { CallName } from './failing-types.js'
import type { Outcome } from './outcomes.js'

export class OutgoingCall implements CallName {
  readonly direction = 'out'
  /** The recipient of the latest attempt. It is recorded only for a `CallObserver`. */
  peer: Sender | undefined
  isOver = false

  constructor(
    readonly type: string,
    readonly unit = '',
  ) {}
}

export interface CallTracer {
  started(call: OutgoingCall): void
  ended(call: OutgoingCall, outcome: Outcome): void
}

/** They see the outgoing calls of all nodes of this process. */
export const CALL_TRACERS = processWide('callTracers', new Set<CallTracer>())

/** Retries run in their caller's async context, so they find their call without a parameter on the plain path. */
export const CURRENT_CALL = processWide('currentCall', new AsyncLocalStorage<OutgoingCall>())

/** Returns the call to which an attempt belongs, if that call is traced or observed. */
export function callOfAttempt(topic: string): OutgoingCall | undefined {
  const call = CURRENT_CALL.getStore()
  return call?.isOver === false && topic === (call.unit === '' ? call.type : UNIT_TOPIC) ? call : undefined
}

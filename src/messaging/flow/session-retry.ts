/**
 * Carries a handler's `retry` option to the session whose message has failed. The key is `context.session`, which
 * is the same object in all attempts, so the handler's error passes the interceptors unchanged.
 */
import { whenDone } from '../../base/platform/now-or-later.js'
import type { Handler, SessionPlace } from '../types.js'
import { FLOW_LIMITS } from './limits.js'

export interface RetryPolicy {
  readonly attempts: number
  readonly backoffMinMs: number
  readonly backoffMaxMs: number
}

/** `false` gives a message up after its first failure. */
export type Retry = RetryPolicy | false

/** Fails a session message without a `handlerFailed` event, because the application has seen any exception. */
export class WorkUnfinished extends Error {}

const WANTED = new WeakMap<SessionPlace, Retry>()

export function askForRetry(place: SessionPlace, policy: Retry = FLOW_LIMITS.retry): void {
  WANTED.set(place, policy)
}

export function takeRetry(place: SessionPlace): Retry | undefined {
  const policy = WANTED.get(place)
  WANTED.delete(place)
  return policy
}

export function withRetry(handler: Handler, policy: Retry | undefined): Handler {
  return (bytes, context) => {
    const { session } = context
    if (session === undefined) return handler(bytes, context)
    return whenDone(
      () => handler(bytes, context),
      () => undefined,
      (error) => {
        askForRetry(session, policy)
        throw error
      },
    )
  }
}

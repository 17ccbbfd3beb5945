/** Decides which calls have failed. Prometheus, OpenTelemetry and the dashboard all use these rules. */
import { isSkeinError, type SkeinErrorCode } from '../../base/errors.js'
import { isStopOnAbort } from '../failures.js'
import { refusedIssues } from '../invalid-message.js'
import { declaredCodeReceived, declaredCodeThrown } from '../remote-error.js'
import type { MessageContext } from '../types.js'

export interface Outcome {
  /** The code that a caller gets. Undefined unless the call has failed. */
  readonly code?: SkeinErrorCode
  readonly error?: unknown
  /** The code of a declared error, which is an answer. */
  readonly declaredCode?: string
}

export const SUCCESS: Outcome = {}

/** The outcome of a request that has rejected. */
export function outcomeOfRequest(error: unknown): Outcome {
  const declaredCode = declaredCodeReceived(error)
  if (declaredCode !== undefined) return { declaredCode }
  return { code: isSkeinError(error) ? error.code : 'ERR_SKEIN_REMOTE_ERROR', error }
}

/** The outcome of a stream that has ended early. A cancellation is the ordinary end of a feed. */
export function outcomeOfStream(error: unknown): Outcome {
  return isSkeinError(error, 'ERR_SKEIN_ABORTED') ? SUCCESS : outcomeOfRequest(error)
}

/** The outcome of a handler that has thrown. One that stops because its caller has given up has not failed. */
export function outcomeOfHandler(error: unknown, context: MessageContext): Outcome {
  const declaredCode = declaredCodeThrown(error)
  if (declaredCode !== undefined) return { declaredCode }
  if (isStopOnAbort(error, context)) return SUCCESS
  return {
    code: refusedIssues(error) === undefined ? 'ERR_SKEIN_REMOTE_ERROR' : 'ERR_SKEIN_INVALID_MESSAGE',
    error,
  }
}

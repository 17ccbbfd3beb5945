/** Classifies errors by whether, and where, a router may retry the request. */
import { isSkeinError, type SkeinErrorCode } from '../../base/errors.js'
import { UnsentError } from '../failures.js'

export interface RetryRule {
  /** True if the handler may have run. Only idempotent requests are then retried. */
  readonly maybeHandled: boolean
  /** True if a retry on the same member can succeed. It is used only if no other member is left. */
  readonly sameMember: boolean
}

/**
 * The retryable errors. All others, such as a handler's error, an invalid argument or an abort, are final.
 */
const RULES: Partial<Record<SkeinErrorCode, RetryRule>> = {
  ERR_SKEIN_UNREACHABLE: { maybeHandled: true, sameMember: true },
  ERR_SKEIN_TIMEOUT: { maybeHandled: true, sameMember: true },
  ERR_SKEIN_CLOSED: { maybeHandled: true, sameMember: true },
  ERR_SKEIN_QUARANTINED: { maybeHandled: true, sameMember: false },
  ERR_SKEIN_OUTBOX_FULL: { maybeHandled: false, sameMember: false },
  ERR_SKEIN_BUSY: { maybeHandled: false, sameMember: true },
  ERR_SKEIN_NO_HANDLER: { maybeHandled: false, sameMember: false },
  ERR_SKEIN_NOT_MEMBER: { maybeHandled: false, sameMember: false },
}

const UNSENT: RetryRule = { maybeHandled: false, sameMember: true }

/** Returns undefined for a final error. */
export function retryRule(error: unknown): RetryRule | undefined {
  if (error instanceof UnsentError) return UNSENT
  return isSkeinError(error) ? RULES[error.code] : undefined
}

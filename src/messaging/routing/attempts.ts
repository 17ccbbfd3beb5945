/** Combines the failed attempts of a routed request into one error. */

import { isSkeinError, SkeinError } from '../../base/errors.js'
import type { Member } from '../../membership/model/model.js'
import { about } from '../failures.js'
import { ROUTING_LIMITS } from './limits.js'
import { retryRule } from './retry-rules.js'
import type { Routee } from './routee.js'
import { ANY_ROLE } from './router-options.js'

export interface Attempt {
  readonly routee: Routee
  /** The member's state at the time of the attempt. */
  readonly member: Member
  readonly error: unknown
}

/**
 * Returns the error that best describes the outcome. A final error, such as a handler's error or an abort,
 * takes precedence. Next comes the latest attempt that may have been handled, then the last attempt.
 */
export function requestFailed(topic: string, role: string, failed: readonly Attempt[]): unknown {
  const last = failed.at(-1)!
  const rule = retryRule(last.error)
  if (failed.length === 1) return last.error
  // An earlier attempt may have been handled even if the last one was not.
  const maybeHandled = failed.some(
    ({ error }) => !isSkeinError(error) || (error.maybeHandled ?? retryRule(error)?.maybeHandled ?? true),
  )
  if (rule === undefined)
    return isSkeinError(last.error) ? Object.assign(last.error, { maybeHandled }) : last.error
  const decisive = rule.maybeHandled
    ? last
    : (failed.findLast(({ error }) => retryRule(error)?.maybeHandled === true) ?? last)
  const { error } = decisive
  if (!isSkeinError(error)) return error
  const list = failed
    .slice(-ROUTING_LIMITS.attemptsCeiling)
    .map((attempt) => `${attempt.routee.member.nodeId} (${codeOf(attempt.error)})`)
    .join(', ')
  const to = role === ANY_ROLE ? '' : ` to the role ${JSON.stringify(role)}`
  const combined = new SkeinError(
    error.code,
    `request ${JSON.stringify(topic)}${to} failed ${failed.length} times: ${list}. ${error.message}`,
    { cause: error, retryable: error.retryable },
  )
  return about(combined, error.peer, topic, maybeHandled)
}

function codeOf(error: unknown): string {
  return isSkeinError(error) ? error.code : String(error)
}

/** Errors for units that are starting, fenced or abandoned. */
import { isSkeinError, SkeinError } from '../../../base/errors.js'
import { textOf } from '../../../messaging/failures.js'

export const STARTING =
  'its factory has not returned; use { run, handle } for a loop that also handles messages'

export function saveFenced(unit: string, cause: unknown): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_FENCED',
    `${unit} has stopped on this node (${textOf(cause)}) and can no longer save. The next instance starts from the last snapshot`,
    { cause },
  )
}

export function responseWithheld(unit: string): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_FENCED',
    `another node may own ${unit} by now: the message was handled here, but its changes may not be saved, and its response is withheld`,
  )
}

export function isCode(error: unknown, code: SkeinError['code']): boolean {
  return isSkeinError(error) && error.code === code
}

/** For the save of a `stop` hook. A unit that has failed, closed or been fenced takes no final snapshot either. */
export function unlessFenced(error: unknown): void {
  if (!isCode(error, 'ERR_SKEIN_FENCED')) throw error
}

/** For the `unitFailed` event of user code that is no longer waited for. */
export function abandoned(name: string, what: string): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_TIMEOUT',
    `${name} was abandoned, because it did not ${what}. This instance can no longer save or answer, and the next one starts from the last snapshot. Make the code return when context.signal aborts, or allow it more time`,
  )
}

export function turnTimedOut(unit: string, turnMs: number): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_TIMEOUT',
    `${unit} has handled one message for ${turnMs} ms, and its state is not saved; within handle and run use context.save()`,
  )
}

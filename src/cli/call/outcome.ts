/** Reports why `skein call` has failed, and chooses its exit code. */
import { isSkeinError, type SkeinError } from '../../base/errors.js'
import { printable } from '../../base/options/printable.js'
import { declaredCodeReceived } from '../../messaging/remote-error.js'
import { EXIT, type ExitName } from '../exit.js'
import { OperatorError } from '../operate/operator-error.js'

const EXITS: Readonly<Partial<Record<string, ExitName>>> = {
  ERR_SKEIN_INVALID_OPTION: 'notBegun',
  ERR_SKEIN_FRAME_TOO_LARGE: 'notBegun',
  ERR_SKEIN_UNREACHABLE: 'unavailable',
  ERR_SKEIN_BUSY: 'unavailable',
  ERR_SKEIN_NO_HANDLER: 'noHandler',
  ERR_SKEIN_TIMEOUT: 'timedOut',
  ERR_SKEIN_INVALID_MESSAGE: 'invalid',
}

/** The library's errors name options. These are the flags for them. */
const HINTS: readonly (readonly [pattern: RegExp, exit: ExitName, hint: string])[] = [
  [/`name`/, 'rejected', "Pass a service's name with --name, or a member's cluster with --cluster"],
  [/`secret`/, 'rejected', 'The flag for the secret is --secret-file'],
  [/`tls|certificate/, 'rejected', 'The flag for certificates is --tls-dir'],
  [/cannot decode it/, 'invalid', 'If the handler does not take JSON, pass --encoding'],
  [/^codec message, /, 'failed', 'If the stream has no message type, pass --raw'],
]

interface Cause {
  readonly name: string
  readonly message: string
  readonly code?: unknown
  readonly details?: unknown
}

function exitOf(error: SkeinError | OperatorError): number {
  if (error instanceof OperatorError) return error.exit
  return EXIT[declaredCodeReceived(error) === undefined ? (EXITS[error.code] ?? 'failed') : 'declared']
}

/** Prints the error to standard error, and returns the exit code. Rethrows unexpected errors. */
export function reportFailure(error: unknown, asJson: boolean): number {
  if (!isSkeinError(error) && !(error instanceof OperatorError)) throw error
  const exit = exitOf(error)
  const hints = HINTS.filter(([pattern, of]) => EXIT[of] === exit && pattern.test(error.message))
  const message = [error.message, ...hints.map(([, , hint]) => hint)].join('. ')
  const { code, maybeHandled, issues } = error as SkeinError & { readonly issues?: unknown }
  const thrown = code === 'ERR_SKEIN_REMOTE_ERROR' ? (error.cause as Cause | undefined) : undefined
  const cause = thrown && {
    name: thrown.name,
    message: thrown.message,
    code: thrown.code,
    details: thrown.details,
  }
  const lines = asJson
    ? [JSON.stringify({ error: { code, message, maybeHandled, cause, issues } })]
    : [`${code}: ${message}`, ...causeLines(cause)]
  process.stderr.write(`${lines.map(printable).join('\n')}\n`)
  return exit
}

function causeLines(cause: Cause | undefined): string[] {
  if (cause === undefined) return []
  const { name, code, details } = cause
  const fields = { name: name === 'Error' ? undefined : name, code, details: JSON.stringify(details) }
  return Object.entries(fields).flatMap(([key, value]) => (value === undefined ? [] : [`  ${key}: ${value}`]))
}

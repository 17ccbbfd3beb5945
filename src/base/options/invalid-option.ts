/** The error that option validation throws, and helpers for unknown option names. */

import { inspect } from 'node:util'
import { brandClass, SkeinError } from '../errors.js'
import { adviceFor, equivalentOf } from './foreign-names.js'
import { intendedName, nearest, relatedNames } from './nearest.js'

/** An error quotes at most this many characters of a value. */
const QUOTED_VALUE_MAX = 80

/** An error lists at most this many option names. */
const LISTED_NAMES_MAX = 12

export const NO_OPTIONS = 'nothing: this call takes no options'

/** The error with code `ERR_SKEIN_INVALID_OPTION`. It names the option, its value and what was expected. */
export class InvalidOptionError extends SkeinError {
  static {
    brandClass(InvalidOptionError, 'InvalidOptionError')
  }

  /** Dotted path, as in `heartbeat.intervalMs` or `seeds[1]`. */
  readonly path: string
  readonly value: unknown
  readonly expectation: string

  constructor(path: string, value: unknown, expectation: string) {
    super('ERR_SKEIN_INVALID_OPTION', `option ${path} is ${quote(value)}: expected ${expectation}`)
    this.path = path
    this.value = value
    this.expectation = expectation
  }
}

/** Formats a value on one line and truncates it. */
function quote(value: unknown): string {
  const text = inspect(value, { depth: 1, breakLength: Number.POSITIVE_INFINITY })
  return text.length <= QUOTED_VALUE_MAX ? text : `${text.slice(0, QUOTED_VALUE_MAX)}...`
}

/** The error of a check that runs before the call does anything. */
export function refusal(path: string, value: unknown, expectation: string): InvalidOptionError {
  return Object.assign(new InvalidOptionError(path, value, expectation), { maybeHandled: false })
}

/** Throws for the first key that is not known, also an inherited one, and names what to write instead. */
export function refuseUnknownKeys(source: object, known: readonly string[], prefix: string): void {
  for (const key in source) {
    if (known.includes(key) || (key in Object.prototype && !Object.hasOwn(source, key))) continue
    const value = (source as Record<string, unknown>)[key]
    const advice = known.length <= LISTED_NAMES_MAX ? adviceFor(key, known) : undefined
    const meant =
      intendedName(key, known) ?? equivalentOf(key, known) ?? (advice ? undefined : nearest(key, known))
    if (meant !== undefined) throw unknownOption(prefix, key, value, meant)
    throw refusal(prefix + key, redacted(value), choicesFor(key, known) + (advice ? `. ${advice}` : ''))
  }
}

function choicesFor(key: string, known: readonly string[]): string {
  if (known.length === 0) return NO_OPTIONS
  if (known.length <= LISTED_NAMES_MAX) return `one of ${known.join(', ')}`
  const related = relatedNames(key, known).slice(0, LISTED_NAMES_MAX)
  return `${related.join(' or ') || 'an option from docs/reference/options.md'} (no option has this name)`
}

export function unknownOption(
  prefix: string,
  key: string,
  value: unknown,
  meant: string,
): InvalidOptionError {
  return refusal(prefix + key, redacted(value), `${prefix}${meant} (no option has this name)`)
}

/** An unknown key may be a misspelled `secret`, `token` or `tls`, so strings and objects are hidden. */
export function redacted(value: unknown): unknown {
  return typeof value === 'string' || (typeof value === 'object' && value !== null) ? '(not shown)' : value
}

/** The error for an invalid field of the `tls` option. It never quotes the value, which may be a key. */
import { SkeinError } from '../base/errors.js'

/** An `ERR_SKEIN_INVALID_OPTION` that exposes its parts, so that the CLI can name a flag instead. */
export class BadTlsOption extends SkeinError {
  /** The field's name, such as `key`. Empty for the option as a whole. */
  readonly field: string
  /** Describes the given value, such as `an encrypted key`. */
  readonly found: string
  readonly expected: string

  constructor(field: string, found: string, expected: string, cause?: unknown) {
    const path = field === '' ? 'tls' : `tls.${field}`
    const message = `option ${path} is ${found}: expected ${expected}. Nothing has changed`
    super('ERR_SKEIN_INVALID_OPTION', message, { cause })
    this.field = field
    this.found = found
    this.expected = expected
  }
}

/** Strips the error number and library name from an OpenSSL message. */
export function reasonOf(error: unknown): string {
  return (error as Error).message.replace(/^error:[0-9A-F]+:[^:]*:[^:]*:/, '')
}

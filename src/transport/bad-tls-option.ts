/** What is wrong with a field of option `tls`, in words that never quote it. */
import { SkeinError } from '../errors.js'

/** `ERR_SKEIN_INVALID_OPTION`. The parts stay apart for those who know the field by another name, such as a flag. */
export class BadTlsOption extends SkeinError {
  /** As `key`; empty for the whole. */
  readonly field: string
  /** What the field is, as in `an encrypted key`. */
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

/** OpenSSL's reason, without its numbers. */
export function reasonOf(error: unknown): string {
  return (error as Error).message.replace(/^error:[0-9A-F]+:[^:]*:[^:]*:/, '')
}

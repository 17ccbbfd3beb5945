/**
 * Every log line and process warning leaves skein through this file. Their texts quote errors, topics and names that
 * callers choose, so each becomes one bounded line here.
 */
import { printable } from './printable.js'
import type { Logger } from './types.js'

const LINE_LENGTH_MAX = 4096
/** The end of a message often states the remedy, so the middle is omitted. */
const TAIL_LENGTH = 512

export function logLine(text: string): string {
  if (text.length <= LINE_LENGTH_MAX) return shortened(printable(text))
  return shortened(printable(text.slice(0, LINE_LENGTH_MAX) + text.slice(-TAIL_LENGTH)))
}

function shortened(line: string): string {
  if (line.length <= LINE_LENGTH_MAX) return line
  const tail = ` [...] ${line.slice(-TAIL_LENGTH)}`
  // A cut can split a surrogate pair.
  return (line.slice(0, LINE_LENGTH_MAX - tail.length) + tail).replace(/\p{Surrogate}/gu, '\uFFFD')
}

/** Emits a process warning. Each entry of `details` becomes a further line. */
export function warnProcess(text: string, code?: string, details: readonly string[] = []): void {
  process.emitWarning(logLine(text), {
    type: 'SkeinWarning',
    ...(code !== undefined && { code }),
    ...(details.length > 0 && { detail: details.map(logLine).join('\n') }),
  })
}

/** Wraps the application's logger. */
export class BoundaryLogger implements Logger {
  readonly #logger: Logger

  constructor(logger: Logger) {
    this.#logger = logger
  }

  debug(facts: object, message: string): void {
    this.#logger.debug(withErr(facts), logLine(message))
  }

  info(facts: object, message: string): void {
    this.#logger.info(withErr(facts), logLine(message))
  }

  warn(facts: object, message: string): void {
    this.#logger.warn(withErr(facts), logLine(message))
  }

  error(facts: object, message: string): void {
    this.#logger.error(withErr(facts), logLine(message))
  }
}

/** Moves the error of an event to `err`, the only key to which a logger applies its error serializer. */
function withErr(facts: { readonly event?: { readonly error?: unknown } }): object {
  if (facts.event === undefined || !('error' in facts.event)) return facts
  const { error, ...event } = facts.event
  return { ...facts, event, err: error }
}

/**
 * The logger of a node, client or transport that was given none. It discards the log, except for the lines that
 * need the user's action. It shows each kind of those once, as a process warning.
 */
import { warnProcess } from './log-boundary.js'
import type { Logger } from './types.js'

/** Names can be generated, so the number of warnings with one code has a bound. */
const SUBJECTS_MAX = 64
const DETAIL = 'This warning is shown once. Pass a `logger` to receive the full log instead.'

export class DefaultLogger implements Logger {
  readonly #subjectsByCode = new Map<string, Set<string>>()

  /** `events` selects the events that cause warnings. `program` omits those that a fault of the cluster can cause. */
  constructor(readonly events: 'all' | 'program' | 'none' = 'all') {}

  debug(): void {}
  info(): void {}
  warn(): void {}
  error(): void {}

  /** Warns once for each `code` and `subject`. */
  warnOnce(code: string, subject: string, text: () => string): void {
    const subjects = this.#subjectsByCode.get(code) ?? new Set()
    if (subjects.has(subject) || subjects.size >= SUBJECTS_MAX) return
    this.#subjectsByCode.set(code, subjects.add(subject))
    warnProcess(text(), code, [DETAIL])
  }
}

/**
 * Returns the logger for a line that needs the user's action: a mistake in the program or its configuration.
 * Never use it for a condition that passes by itself, or that a graceful operation causes.
 */
export function needsAction(logger: Logger, code: string, subject = ''): Pick<Logger, 'warn' | 'error'> {
  if (!(logger instanceof DefaultLogger)) return logger
  const show = ({ err }: { readonly err?: unknown }, text: string) =>
    logger.warnOnce(code, subject, () => (err instanceof Error ? `${text} (${err.message})` : text))
  return { warn: show, error: show }
}

/** A value that is not what its message type says: as an error at both ends, and as the text of a failure between them. */
import { SkeinError } from '../../errors.js'
import { MESSAGING_LIMITS } from '../limits.js'

export interface MessageIssue {
  readonly message: string
  /** Keys from the value to what is wrong in it; empty for the value as a whole. */
  readonly path: readonly (string | number)[]
}

/** `ERR_SKEIN_INVALID_MESSAGE`. Of an input `maybeHandled` is false; of an answer true. */
export class InvalidMessageError extends SkeinError {
  /** The first ones; those of a peer are as many as fit 1 KiB. */
  readonly issues: readonly MessageIssue[]

  constructor(what: string, issues: readonly MessageIssue[], outcome: string, cause?: unknown) {
    super('ERR_SKEIN_INVALID_MESSAGE', `${what}: ${issues.map(issueText).join('; ')}. ${outcome}`, { cause })
    this.issues = issues
  }
}

/** Not those that a handler has met with as it asked others: its own input was sound. */
const refusedHere = new WeakSet<object>()

/** For a handler to throw. */
export function refusedInput(
  topic: string,
  issues: readonly MessageIssue[],
  cause?: unknown,
): InvalidMessageError {
  const what = `the input of ${JSON.stringify(topic)} is invalid`
  const error = new InvalidMessageError(what, issues, 'It was not handled', cause)
  refusedHere.add(error)
  return Object.assign(error, { topic, maybeHandled: false })
}

/** Undefined for anything else that a handler has thrown; also where a unit has wrapped it. */
export function refusedIssues(error: unknown): readonly MessageIssue[] | undefined {
  const thrown = error instanceof Error && 'thrown' in error ? error.thrown : error
  return thrown instanceof InvalidMessageError && refusedHere.has(thrown) ? thrown.issues : undefined
}

/** Of a message or a key: a schema may quote the value. */
const WORDS_MAX = 120
const KEYS_MAX = 16

/** As JSON, within the text of a failure. */
export function encodeIssues(issues: readonly MessageIssue[]): string {
  const short = (words: string) => (words.length > WORDS_MAX ? `${words.slice(0, WORDS_MAX)}…` : words)
  const told = issues.map(({ message, path }) => ({
    message: short(message),
    path: path.slice(0, KEYS_MAX).map((key) => (typeof key === 'string' ? short(key) : key)),
  }))
  const fits = () => Buffer.byteLength(JSON.stringify(told)) <= MESSAGING_LIMITS.errorTextBytesMax
  while (told.length > 1 && !fits()) told.pop()
  while (!fits()) told[0]?.path.pop()
  return JSON.stringify(told)
}

/** What is no list of issues is one itself. */
export function decodeIssues(text: string): readonly MessageIssue[] {
  const isKey = (key: unknown) => typeof key === 'string' || typeof key === 'number'
  try {
    const issues = (JSON.parse(text) as MessageIssue[]).map(({ message, path }) => ({ message, path }))
    if (issues.every(({ message, path }) => typeof message === 'string' && path.every(isKey))) return issues
  } catch {
    // Told as it came.
  }
  return [{ message: text, path: [] }]
}

function issueText({ message, path }: MessageIssue): string {
  return path.length === 0 ? message : `${path.join('.')}: ${message}`
}

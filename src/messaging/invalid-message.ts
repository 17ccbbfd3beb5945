/** Validation errors of typed messages, and their encoding in failure frames. */
import { brandClass, type MessageIssue, SkeinError } from '../base/errors.js'
import { processWide } from '../base/platform/process-wide.js'
import { MESSAGING_LIMITS } from './limits.js'

export type { MessageIssue }

/**
 * `ERR_SKEIN_INVALID_MESSAGE`. `maybeHandled` is false for invalid input and true for an invalid response.
 */
export class InvalidMessageError extends SkeinError {
  static {
    brandClass(InvalidMessageError, 'InvalidMessageError')
  }

  /** The first issues found. Issues reported by a peer are truncated to 1 KiB. */
  readonly issues: readonly MessageIssue[]

  constructor(what: string, issues: readonly MessageIssue[], outcome: string, cause?: unknown) {
    super('ERR_SKEIN_INVALID_MESSAGE', `${what}: ${issues.map(issueText).join('; ')}. ${outcome}`, { cause })
    this.issues = issues
  }
}

/** Errors about a handler's own input, as opposed to errors that it let through from its own requests. */
const refusedHere = processWide('refusedInputs', new WeakSet<object>())

/** Builds the caller's error for a response that fails decoding or validation. */
export function invalidAnswer(
  topic: string,
  issues: readonly MessageIssue[],
  cause?: unknown,
): InvalidMessageError {
  const what = `the answer to ${JSON.stringify(topic)} is invalid`
  const error = new InvalidMessageError(what, issues, 'The request was handled', cause)
  return Object.assign(error, { topic, maybeHandled: true })
}

/** Builds the error of a handler whose result fails the `output` schema. */
export function invalidResult(topic: string, issues: readonly MessageIssue[]): InvalidMessageError {
  const what = `the response of the handler of ${JSON.stringify(topic)} is invalid`
  const error = new InvalidMessageError(what, issues, 'It was not sent; correct the handler or the schema')
  return Object.assign(error, { topic, maybeHandled: true })
}

/** For errors whose message may quote a value that must stay in the process, the text that the peer gets. */
export const redactedTexts = processWide('redactedTexts', new WeakMap<object, string>())

export function redacted(error: Error, text: string): Error {
  redactedTexts.set(error, text)
  return error
}

/** Builds the error that rejects the input of a handler. */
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

/**
 * Returns the issues of a `refusedInput` error, even if a unit has wrapped it, or undefined for other errors.
 */
export function refusedIssues(error: unknown): readonly MessageIssue[] | undefined {
  const thrown = error instanceof Error && 'thrown' in error ? error.thrown : error
  return thrown instanceof InvalidMessageError && refusedHere.has(thrown) ? thrown.issues : undefined
}

/** The refusals of a server stream's request. Other stream handlers have already run when an input fails. */
const refusedRequests = processWide('refusedStreamRequests', new WeakSet<object>())

/** Like `refusedInput`, for the request of a server stream. */
export function refusedRequest(
  topic: string,
  issues: readonly MessageIssue[],
  cause?: unknown,
): InvalidMessageError {
  const error = refusedInput(topic, issues, cause)
  refusedRequests.add(error)
  return error
}

/** Returns the issues of a `refusedRequest` error, or undefined for other errors. */
export function refusedRequestIssues(error: unknown): readonly MessageIssue[] | undefined {
  return refusedRequests.has(error as object) ? refusedIssues(error) : undefined
}

/** Maximum length of an issue's message or key, since a schema may quote a long value. */
const TEXT_LENGTH_MAX = 120
const KEYS_MAX = 16

/** Encodes issues as JSON, truncated to fit a failure frame. */
export function encodeIssues(issues: readonly MessageIssue[]): string {
  const short = (text: string) =>
    text.length > TEXT_LENGTH_MAX ? `${text.slice(0, TEXT_LENGTH_MAX)}…` : text
  const truncated = issues.map(({ message, path }) => ({
    message: short(message),
    path: path.slice(0, KEYS_MAX).map((key) => (typeof key === 'string' ? short(key) : key)),
  }))
  const fits = () => Buffer.byteLength(JSON.stringify(truncated)) <= MESSAGING_LIMITS.errorTextBytesMax
  while (truncated.length > 1 && !fits()) truncated.pop()
  while (!fits()) truncated[0]?.path.pop()
  return JSON.stringify(truncated)
}

/** Decodes issues. Malformed text becomes the message of a single issue. */
export function decodeIssues(text: string): readonly MessageIssue[] {
  const isKey = (key: unknown) => typeof key === 'string' || typeof key === 'number'
  try {
    const issues = (JSON.parse(text) as MessageIssue[]).map(({ message, path }) => ({ message, path }))
    if (issues.every(({ message, path }) => typeof message === 'string' && path.every(isKey))) return issues
  } catch {
    // Fall through to the raw text.
  }
  return [{ message: text, path: [] }]
}

export function issueText({ message, path }: MessageIssue): string {
  return path.length === 0 ? message : `${path.join('.')}: ${message}`
}

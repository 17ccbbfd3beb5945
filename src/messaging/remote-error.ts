/**
 * Carries the identity of a handler's error to the caller: its `name`, its `code` and the properties listed in
 * `messaging.errorProperties`. These details travel in a headers frame before the failure frame.
 *
 * A handler that lets another handler's error through passes on that error's identity.
 */
import { brandClass, isSkeinError } from '../base/errors.js'
import { processWide } from '../base/platform/process-wide.js'
import { stackless } from '../base/platform/stackless.js'
import { encodeHeaders, type MessageHeaders } from './headers.js'
import { redactedTexts } from './invalid-message.js'
import { MESSAGING_LIMITS } from './limits.js'
import {
  annotatedDetails,
  decodeDetails,
  type EncodedDetails,
  FINAL_DETAILS,
} from './values/error-details.js'

const HEADER = 'error'
/** Marks a declared error. */
const DECLARED = 'declared'
/** The annotations of a declared error's details. */
const ANNOTATIONS = 'annotations'
/** Long strings, typically stacks, are truncated so that they leave room for the other properties. */
const STRING_LENGTH_MAX = 3000

/** Marks a failure of a unit's owner, rather than of its handler. It applies to one hop only. */
export const UNDELIVERED = 'skeinUndelivered'
/** The errors that `remoteCause` has built. */
const remoteCauses = processWide('remoteCauses', new WeakSet<Error>())

/** The codes of the causes that their handlers have declared. */
const declaredCauses = processWide('declaredCauses', new WeakMap<object, string>())

/** The causes whose details are the result of their schema already. */
export const finalCauses = processWide('finalCauses', new WeakSet<object>())

/** An error that the message type of its handler declares. It is an answer, rather than a failure. */
export class DeclaredError extends Error {
  static {
    brandClass(DeclaredError, 'DeclaredError')
  }

  override readonly name = 'DeclaredError'
  readonly details: unknown

  readonly #encoded: EncodedDetails

  /** `encoded` has the validated details. */
  constructor(
    readonly code: string,
    encoded: EncodedDetails,
    message: string,
    cause: unknown,
  ) {
    super(message, { cause })
    this.#encoded = encoded
    this.details = decodeDetails(encoded)
  }

  get encoded(): EncodedDetails {
    return this.#encoded
  }
}

/** The code of a declared error that a local handler has thrown. Undefined for any other value. */
export function declaredCodeThrown(error: unknown): string | undefined {
  const thrown = unwrapped(error)
  return thrown instanceof DeclaredError ? thrown.code : undefined
}

/** The code of a declared error with which a call has rejected. Undefined for any other value. */
export function declaredCodeReceived(error: unknown): string | undefined {
  return isSkeinError(error) ? declaredCauses.get(error.cause as object) : undefined
}

/** Units wrap their handlers' errors, to attribute them to a topic. */
export function unwrapped(error: unknown): unknown {
  return error instanceof Error && 'thrown' in error ? error.thrown : error
}

/** Returns the cause of an error that a handler lets through from its own call, and any other value unchanged. */
export function originOf(thrown: unknown): unknown {
  return isSkeinError(thrown) && remoteCauses.has(thrown.cause as Error) ? thrown.cause : thrown
}

/** Returns the body of the headers frame, or undefined if the message alone describes the error. */
export function encodeErrorDetails(error: unknown, extra: readonly string[]): Uint8Array | undefined {
  const entries: string[] = []
  if (error instanceof Error && 'thrown' in error && UNDELIVERED in error)
    entries.push(`"${UNDELIVERED}":${JSON.stringify(error[UNDELIVERED])}`)
  const { origin, keys } = identityOf(error)
  const declared = origin instanceof DeclaredError ? origin : undefined
  const annotations = declared?.encoded.annotations ?? ''
  const own: Record<string, string> = declared
    ? { code: JSON.stringify(declared.code), details: declared.encoded.json }
    : {}
  let bytesLeft = MESSAGING_LIMITS.errorDetailsBytesMax - annotations.length
  // The `stack` and `issues` of a schema's refusal can quote the refused value.
  const wanted = redactedTexts.has(origin as object) ? [] : extra
  for (const key of new Set([...Object.keys(own), ...keys, ...wanted])) {
    const json = Object.hasOwn(own, key)
      ? own[key]
      : propertyAsJson(declared ? originOf(declared.cause) : origin, key, extra.includes(key))
    if (!json || (key === 'name' && json === '"Error"')) continue
    const entry = `${JSON.stringify(key)}:${json}`
    const bytes = Buffer.byteLength(entry) + 1
    if (bytes > bytesLeft) continue
    bytesLeft -= bytes
    entries.push(entry)
  }
  if (entries.length === 0) return undefined
  return encodeHeaders({
    [HEADER]: `{${entries.join(',')}}`,
    ...(declared && { [DECLARED]: '1' }),
    ...(annotations !== '' && { [ANNOTATIONS]: annotations }),
  })
}

/** Returns the error that the caller is told about, and the properties that identify it. */
function identityOf(error: unknown): { readonly origin: unknown; readonly keys: readonly string[] } {
  try {
    const thrown = unwrapped(error)
    const origin = originOf(thrown)
    // The text of the failure frame names each hop, so the original message travels here.
    return { origin, keys: origin === thrown ? ['name', 'code'] : ['name', 'code', 'message'] }
  } catch {
    return { origin: undefined, keys: [] }
  }
}

/** Returns undefined for a property that is absent, throws when read, or cannot be represented. */
function propertyAsJson(error: unknown, key: string, allowsObjects: boolean): string | undefined {
  try {
    const value = (error as Record<string, unknown>)[key]
    if (typeof value === 'string') return JSON.stringify(value.slice(0, STRING_LENGTH_MAX))
    return allowsObjects || typeof value === 'number' ? JSON.stringify(value) : undefined
  } catch {
    return undefined
  }
}

/** Rebuilds the handler's error, for the `cause` of `ERR_SKEIN_REMOTE_ERROR`. */
export function remoteCause(text: string, headers: MessageHeaders | undefined): Error {
  const details = parseDetails(headers?.[HEADER], headers?.[ANNOTATIONS])
  const { name, stack, message, code } = details
  const cause = stackless(() => new Error(typeof message === 'string' ? message : text))
  remoteCauses.add(cause)
  if (headers?.[DECLARED] !== undefined && typeof code === 'string') declaredCauses.set(cause, code)
  if (headers?.[ANNOTATIONS]?.startsWith(FINAL_DETAILS)) finalCauses.add(cause)
  if (typeof name === 'string') cause.name = name
  // The local stack would show only the code that decoded the frame.
  cause.stack = typeof stack === 'string' ? stack : `${cause.name}: ${cause.message}`
  if (UNDELIVERED in details) Object.defineProperty(cause, UNDELIVERED, { value: details[UNDELIVERED] })
  // Skip the properties above and inherited names, such as `__proto__` and `toString`.
  for (const key of Object.keys(details)) if (!(key in cause)) Reflect.set(cause, key, details[key])
  return cause
}

function parseDetails(json: string | undefined, annotations: string | undefined): Record<string, unknown> {
  try {
    const details = JSON.parse(json ?? '{}')
    if (annotations !== undefined) details.details = annotatedDetails(details.details, annotations)
    return typeof details === 'object' && details !== null ? details : {}
  } catch {
    return {}
  }
}

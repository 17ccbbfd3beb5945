/**
 * The option `errors` of `message()`. Both ends apply one rule: an error is declared if the message type lists its
 * `code`, and its `details` pass the schema of that code. So it does not matter who has created the error.
 */
import { isSkeinError, type RemoteCause, type SkeinErrorOf } from '../../base/errors.js'
import { InvalidOptionError } from '../../base/options/invalid-option.js'
import { processWide } from '../../base/platform/process-wide.js'
import { stackless } from '../../base/platform/stackless.js'
import { textOf } from '../failures.js'
import { InvalidMessageError, type MessageIssue } from '../invalid-message.js'
import { MESSAGING_LIMITS } from '../limits.js'
import { DeclaredError, finalCauses, originOf, UNDELIVERED } from '../remote-error.js'
import { decodeDetails, type EncodedDetails, encodeDetails, FINAL_DETAILS } from '../values/error-details.js'
import { valueForm } from '../values/value-form.js'
import { isFinal, validateSent } from './schema-result.js'
import { type StandardSchema, schemaOf, validate } from './shape.js'

/** For each code, the schema of its details, or `true` for details that are not validated. */
export type ErrorSchemas = { readonly [code: string]: StandardSchema<unknown> | true }

/** The options of a type with plain errors. `Details` maps each code to the type of its details. */
export type WithPlainErrors<Options, Details> = Omit<Options, 'errors'> & {
  readonly errors: NoInfer<PlainErrors<Details>>
}

type PlainErrors<Details> = {
  readonly [Code in keyof Details]: StandardSchema<unknown, Details[Code]> | true
}

/** Stands for the `errors` of a type that has none, or whose type arguments omit them. The compiler prints it. */
export type NoErrors =
  'omit the type arguments, or add a third with the details of each code: message<In, Out, { NOT_FOUND: { id: string } }>'

type DetailsOf<Errors, Side extends 'input' | 'output'> = {
  [Code in keyof Errors]: Errors[Code] extends StandardSchema<infer Given, infer Value>
    ? { input: Given; output: Value }[Side]
    : unknown
}

/** The methods that a message type gets from its option `errors`. */
export type ErrorsOf<Errors> = [NoErrors] extends [Errors]
  ? unknown
  : DeclaredErrors<DetailsOf<Errors, 'output'>, DetailsOf<Errors, 'input'>>

/** A declared error as its caller receives it. */
export type DeclaredErrorOf<Details, Code extends keyof Details = keyof Details> = {
  [One in Code]: SkeinErrorOf<'ERR_SKEIN_REMOTE_ERROR'> & {
    /** The same value as `cause.details`. */
    readonly details: Details[One]
    readonly cause: Error & { readonly code: One; readonly details: Details[One] }
  }
}[Code]

/** The errors that a message type declares. A caller receives `Details`, and a handler passes `Given`. */
export interface DeclaredErrors<Details, Given = Details> {
  /**
   * Creates an error for a handler or an interceptor to throw. Only the result of the details' schema is
   * sent, which takes at most 3 KiB. Throws `ERR_SKEIN_INVALID_MESSAGE` if they are invalid or too long.
   */
  error<Code extends keyof Given & string>(
    code: Code,
    ...rest: undefined extends Given[Code]
      ? [details?: Given[Code], message?: string]
      : [details: Given[Code], message?: string]
  ): Error & { readonly code: Code; readonly details: Given[Code] }
  /** True if a call of this type has failed with this code and valid details. It narrows the type of `details`. */
  isError<Code extends keyof Details & string>(
    error: unknown,
    code: Code,
  ): error is DeclaredErrorOf<Details, Code>
  /** True for any error that this type declares. Tell them apart by `cause.code`. */
  isError(error: unknown): error is DeclaredErrorOf<Details>
}

type Schema = NonNullable<ReturnType<typeof schemaOf>>

/** The details of each cause as they arrived, because `isError` replaces them with the result of a schema. */
const receivedDetails = processWide('receivedDetails', new WeakMap<object, unknown>())

const { declaredCodeLengthMax: CODE_LENGTH_MAX, declaredDetailsBytesMax: BYTES_MAX } = MESSAGING_LIMITS
const CODE = new RegExp(`^(?!ERR_SKEIN_)[\\w.:/-]{1,${CODE_LENGTH_MAX}}$`)

export class ErrorTable {
  readonly #topic: string
  readonly #schemas = new Map<unknown, Schema | undefined>()

  /** Throws `ERR_SKEIN_INVALID_OPTION`. */
  constructor(topic: string, errors: unknown) {
    this.#topic = topic
    if (typeof errors !== 'object' || errors === null || Symbol.iterator in errors || '~standard' in errors)
      throw new InvalidOptionError(
        'errors',
        errors,
        'an object such as { NOT_FOUND: schema, SOLD_OUT: true }',
      )
    for (const [code, shape] of Object.entries(errors)) {
      const schema = schemaOf(shape)
      if (!CODE.test(code)) {
        const rule = `codes of 1 to ${CODE_LENGTH_MAX} letters, digits or _.:/- that do not start with ERR_SKEIN_`
        throw new InvalidOptionError('errors', code, rule)
      }
      if (shape !== true && (schema?.version !== 1 || typeof schema.validate !== 'function'))
        throw new InvalidOptionError(
          `errors.${code}`,
          shape,
          'a Standard Schema of its details, or true for none',
        )
      this.#schemas.set(code, schema)
    }
  }

  readonly error = (code: string, details?: unknown, message: string = code): Error => {
    this.#refuseUnknown(code)
    const encoded = this.#encode(code, details)
    // `declare` applies the schema to these details, which a final result would not survive.
    const kept = encoded.annotations.startsWith(FINAL_DETAILS)
      ? valueForm(details, true)
      : decodeDetails(encoded)
    const error = Object.assign(new Error(message), { code, details: kept })
    Error.captureStackTrace(error, this.error)
    return error
  }

  readonly isError = (error: unknown, wanted?: unknown): boolean => {
    // `errors.filter(type.isError)` passes an index.
    if (typeof wanted === 'string') this.#refuseUnknown(wanted)
    if (!isSkeinError(error, 'ERR_SKEIN_REMOTE_ERROR') || (error.topic ?? this.#topic) !== this.#topic)
      return false
    const { cause } = error
    if (!this.#hasCodeOf(cause) || (typeof wanted === 'string' && cause.code !== wanted)) return false
    try {
      const received = detailsOf(cause)
      const form = valueForm(received)
      const details = finalCauses.has(cause) ? form : this.#validate(cause.code, form)
      receivedDetails.set(cause, received)
      for (const target of [cause, error]) Reflect.set(target, 'details', details)
      return true
    } catch {
      return false
    }
  }

  /** Returns a `DeclaredError` for a thrown value that this type declares, and any other value unchanged. */
  readonly declare = (thrown: unknown): unknown => {
    try {
      const origin = originOf(thrown)
      if (thrown instanceof DeclaredError || !this.#hasCodeOf(origin)) return thrown
      // A gateway can neither apply its schema to final details, nor pass them on unchecked.
      if (finalCauses.has(origin) && this.#schemas.get(origin.code) !== undefined) return thrown
      const encoded = this.#encode(origin.code, detailsOf(origin))
      return stackless(() => new DeclaredError(origin.code, encoded, textOf(origin), thrown))
    } catch {
      return thrown
    }
  }

  /** A unit that fails to start or save has not answered, whatever the code of that failure. */
  #hasCodeOf(error: unknown): error is RemoteCause & { readonly code: string } {
    if (typeof error !== 'object' || error === null || UNDELIVERED in error) return false
    return this.#schemas.has((error as RemoteCause).code)
  }

  #refuseUnknown(code: string): void {
    if (this.#schemas.has(code)) return
    const codes = [...this.#schemas.keys()].join(', ')
    throw new InvalidOptionError('code', code, `one that ${JSON.stringify(this.#topic)} declares: ${codes}`)
  }

  #encode(code: string, details: unknown): EncodedDetails {
    const refuse = (issues: readonly MessageIssue[]) => this.#invalid(code, issues)
    const orRefuse = <T>(convert: () => T) => {
      try {
        return convert()
      } catch (error) {
        throw refuse([{ message: `they cannot be encoded (${textOf(error)})`, path: [] }])
      }
    }
    const decoded = (value: unknown) => orRefuse(() => valueForm(value, true))
    const result = this.#validate(code, decoded(details), validateSent)
    const { json, annotations } = orRefuse(() => encodeDetails(result))
    const mustMark = isFinal(result, annotations + json, {
      encode(value) {
        const again = encodeDetails(value)
        return again.annotations + again.json
      },
      decoded,
      validate: (value) => this.#validate(code, value),
      refuse,
    })
    const encoded = { json, annotations: mustMark ? FINAL_DETAILS + annotations : annotations }
    const bytes = Buffer.byteLength(encoded.json) + encoded.annotations.length
    if (bytes <= BYTES_MAX) return encoded
    throw refuse([{ message: `they have ${bytes} bytes, and the limit is ${BYTES_MAX}`, path: [] }])
  }

  #validate(code: string, details: unknown, apply: typeof validateSent = validate): unknown {
    const schema = this.#schemas.get(code)
    if (schema === undefined) return details
    const result = apply(schema, details, (issues) => this.#invalid(code, issues))
    if (!(result instanceof Promise)) return result
    result.catch(() => {})
    throw this.#invalid(code, [{ message: 'their schema must be synchronous, and must not throw', path: [] }])
  }

  #invalid(code: string, issues: readonly MessageIssue[]): Error {
    const what = `the details of ${code} in ${JSON.stringify(this.#topic)} are invalid`
    return new InvalidMessageError(what, issues, 'Correct the details, or their schema')
  }
}

function detailsOf(error: RemoteCause): unknown {
  return receivedDetails.has(error) ? receivedDetails.get(error) : error['details']
}

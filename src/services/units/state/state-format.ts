/** Encodes, decodes and validates a typed state. Its errors have the code `ERR_SKEIN_INVALID_STATE`. */
import { SkeinError } from '../../../base/errors.js'
import { andThen, type NowOrLater } from '../../../base/platform/now-or-later.js'
import { utf8BytesMax, writeUtf8 } from '../../../base/platform/utf8.js'
import { isBytes, notBytes } from '../../../messaging/bytes.js'
import type { Codec } from '../../../messaging/codecs/codec.js'
import { parseJson, stringifyJson } from '../../../messaging/codecs/json.js'
import {
  codingOf,
  decodingIssues,
  type Refuse,
  type Shape,
  type StandardSchema,
  schemaOf,
  validate,
} from '../../../messaging/codecs/shape.js'
import { textOf } from '../../../messaging/failures.js'
import { issueText } from '../../../messaging/invalid-message.js'
import { STRUCTURED_CODEC } from '../../../messaging/values/structured.js'
import * as json from '../../../wire/json.js'
import { changedAtEveryLoad, erasedByFallback, run, type Steps } from './conversions.js'
import { dateMarksOf, reviveDates, validateDates } from './json-dates.js'
import { compareLoaded, INVALID_DATE, isOwnJson, type Loss, lostInJson } from './losses.js'
import { copyForeignParts } from './shared-objects.js'
import { STRUCTURED_TAG } from './stored-record.js'
import { copyOf } from './values.js'

export const NOT_SAVED = 'It was not saved; the last snapshot remains'
/** Speed: nobody sees why a variant of a state is invalid, so one error serves them all. */
const REFUSED = new Error('the variant is invalid')
const SCRATCH_BUFFER = new ArrayBuffer(64 * 1024)
const SCRATCH = new Uint8Array(SCRATCH_BUFFER)

export class StateFormat {
  readonly #encoding: 'json' | 'structured' | Codec<unknown>
  readonly #schema: StandardSchema['~standard'] | undefined
  /** See `Conversion`. */
  readonly #known = {}
  /** Speed: the last result of `encode`, if its state satisfied `isOwnJson`. It needs no further walk. */
  #ownJson: Uint8Array | undefined

  constructor(name: string, shape: Shape<unknown> | undefined, encoding: 'json' | 'structured') {
    // Refuses a shape that is neither a schema nor a codec.
    codingOf(shape, name, 'schema')
    const isCodec = shape !== undefined && !('~standard' in shape)
    this.#encoding = isCodec ? shape : encoding
    this.#schema = schemaOf(shape)
  }

  /** False for the application's own format, whose decoder may not ignore the trailer of a record. */
  get allowsTrailer(): boolean {
    return typeof this.#encoding === 'string' || this.#encoding.name === 'json'
  }

  /** True if a loaded state has passed through a schema or a codec. */
  get hasShape(): boolean {
    return this.#schema !== undefined || typeof this.#encoding !== 'string'
  }

  get hasSchema(): boolean {
    return this.#schema !== undefined
  }

  /**
   * The result may be a view of a pooled buffer. With `mayUseScratch` and without a schema, the next such call on any
   * format overwrites it. `owner` names the unit or entity.
   */
  encode(state: object, owner: string, mayUseScratch = false): Uint8Array {
    const encoding = this.#encoding
    try {
      if (encoding === 'json') return this.#encodeJson(state, mayUseScratch && !this.hasSchema)
      const bytes = (encoding === 'structured' ? STRUCTURED_CODEC : encoding).encode(state)
      if (isBytes(bytes)) return bytes
      throw notBytes(bytes, 'the result of the codec')
    } catch (error) {
      const field = typeof encoding === 'string' ? unserializableField(state, encoding) : undefined
      const why = issueText({ message: textOf(error), path: field === undefined ? [] : [field] })
      throw invalidState(`the state of ${owner} cannot be serialized: ${why}. ${NOT_SAVED}`, error)
    }
  }

  #encodeJson(state: object, mayUseScratch: boolean): Uint8Array {
    const text = stringifyJson(state)
    const isOwn = isOwnJson(state)
    const body = bytesOf(isOwn ? text : text + dateMarksOf(state), mayUseScratch)
    this.#ownJson = isOwn ? body : undefined
    return body
  }

  /** Encodes a running state. Its foreign parts are replaced with copies. */
  encodeLive(state: object, owner: string, mayUseScratch: boolean): Uint8Array {
    const body = this.encode(state, owner, mayUseScratch)
    if (body !== this.#ownJson) copyForeignParts(state)
    return body
  }

  /** The content of a body: what it stores, without a schema or a codec. Undefined for a format of the application. */
  parse(body: Uint8Array): unknown {
    if (typeof this.#encoding === 'string') return decodeBody(body)
    return this.allowsTrailer ? json.parse(body) : undefined
  }

  /** The reverse of `parse`. The content may be from a release with the other encoding. */
  encodeContent(content: unknown, owner: string): Uint8Array {
    if (typeof this.#encoding !== 'string') return Buffer.from(stringifyJson(content))
    return this.#encoding === 'structured' || lostInJson(content) === undefined
      ? this.encode(content as object, owner)
      : STRUCTURED_CODEC.encode(content)
  }

  /** Applies the schema or the codec to a copy of a result of `parse`. */
  loadContent(content: unknown, refuse: Refuse): NowOrLater<unknown> {
    if (typeof this.#encoding === 'string') return this.validate(copyOf(content), refuse)
    return this.decode(Buffer.from(stringifyJson(content)), refuse)
  }

  /** Does not apply the schema. Both encodings are read, so that the option can change once state is stored. */
  decode(body: Uint8Array, refuse: Refuse): unknown {
    const encoding = this.#encoding
    try {
      if (typeof encoding !== 'string') return encoding.decode(new Uint8Array(body))
      return decodeBody(body)
    } catch (error) {
      throw refuse(decodingIssues(typeof encoding === 'string' ? encoding : encoding.name, error), error)
    }
  }

  /** The values that `body` itself contains. Undefined for a codec, whose decoder may add defaults. */
  contentOf(body: Uint8Array, owner: string): unknown {
    if (typeof this.#encoding !== 'string') return undefined
    return this.decode(body, refusal(`the state of ${owner}`, NOT_SAVED))
  }

  /** Applies the schema. The result may contain the objects of its defaults. */
  validate(value: unknown, refuse: Refuse): NowOrLater<unknown> {
    if (this.#schema === undefined) return value
    return this.#encoding === 'json'
      ? validateDates(this.#schema, value, refuse)
      : validate(this.#schema, value, refuse)
  }

  /** True if `decode` alone restores this state. */
  isPlain(state: object): boolean {
    return this.#encoding === 'json' && lostInJson(state) === undefined
  }

  /**
   * Throws or rejects unless `state` would load back from its encoding `body`. Returns `isPlain(state)`. A body
   * that has not changed can still hide a loss, such as a `Map` in place of `{}`. `replaces` is the
   * encoding before a change, and undefined without one.
   */
  check(
    state: object,
    body: Uint8Array,
    replaces: Uint8Array | undefined,
    owner: string,
  ): NowOrLater<boolean> {
    const isJson = this.#encoding === 'json'
    const loss = isJson && body !== this.#ownJson ? lostInJson(state) : undefined
    if (loss?.value === INVALID_DATE) throw this.#lossError(loss, owner)
    const isPlain = isJson && loss === undefined
    if (isJson && this.#schema === undefined) {
      if (loss !== undefined) throw this.#lossError(loss, owner)
      return true
    }
    if (replaces === undefined && (isPlain || this.#encoding === 'structured')) return isPlain
    const refuse = refusal(`the state of ${owner}`, NOT_SAVED)
    const loading = this.validate(this.decode(body, refuse), refuse)
    // Background work can modify the state during an asynchronous validation.
    const written = loading instanceof Promise ? copyOf(state) : state
    return andThen(loading, (loaded) => {
      const { losses, isConverted } = compareLoaded(written, loaded)
      if (losses[0] !== undefined) throw this.#lossError(losses[0], owner)
      if (!isConverted || replaces === undefined || !this.hasShape) return isPlain
      const kept = new Uint8Array(body)
      return andThen(run(this.#conversionError(written, loaded, kept, replaces, owner)), (error) => {
        if (error !== undefined) throw error
        // A codec may have reused its buffer for the variants.
        body.set(kept)
        return isPlain
      })
    })
  }

  /** Applies the rules of `conversions.ts`. */
  *#conversionError(
    written: object,
    loaded: unknown,
    body: Uint8Array,
    replaces: Uint8Array,
    owner: string,
  ): Steps<SkeinError | undefined> {
    const validate = (input: unknown) => this.validate(input, () => REFUSED)
    const decode = (bytes: Uint8Array) => this.decode(bytes, () => REFUSED)
    const reload = (state: unknown) => validate(decode(this.encode(state as object, owner)))
    const [input, load] = this.hasSchema ? [() => decode(body), validate] : [() => written, reload]
    const previous = yield () => decode(replaces)
    const conversion = { loaded, previous, input, load, reload, isCodec: !this.hasSchema, known: this.#known }
    const erased = yield* erasedByFallback(conversion)
    const path = erased ?? (yield* changedAtEveryLoad(conversion))
    if (path === undefined) return undefined
    const shape = this.hasSchema ? 'schema' : 'codec'
    const what = `the state of ${owner} has a value${path.length > 0 ? ` in ${path.join('.')}` : ''} that its ${shape}`
    return invalidState(
      erased
        ? `${what} would ignore or replace with a fallback. ${NOT_SAVED}. Write a value that loads unchanged, or let the ${shape} check its list or object without a fallback`
        : `${what} would change again at every load. ${NOT_SAVED}. Convert the value in the handler or in migrate`,
    )
  }

  /** Recreates a state from its own encoding. */
  restore(body: Uint8Array, isPlain: boolean, owner: string): NowOrLater<object> {
    const refuse = refusal(`the state of ${owner}`, NOT_SAVED)
    const decoded = this.decode(body, refuse)
    return (isPlain ? decoded : andThen(this.validate(decoded, refuse), copyOf)) as NowOrLater<object>
  }

  #lossError({ path, value }: Loss, owner: string): SkeinError {
    const [encoding, field] = [this.#encoding, path.join('.')]
    const shape = typeof encoding === 'string' ? 'schema' : 'codec'
    if (value === undefined)
      return invalidState(
        `the state of ${owner} has the field ${field}, which its ${shape} drops. ${NOT_SAVED}. Add the field to the ${shape}`,
      )
    if (value === INVALID_DATE)
      return invalidState(
        `the state of ${owner} contains ${value}${field && ` in ${field}`}. ${NOT_SAVED}. Check the value from which the date was made`,
      )
    if (value === 'an instance of Date' && encoding === 'json')
      return invalidState(
        `the state of ${owner} contains a Date in ${field}, which its schema does not return as one. ${NOT_SAVED}. Declare the field as a date, as with z.date()`,
      )
    const format = encoding === 'json' ? 'JSON' : `its ${shape === 'codec' ? shape : 'encoding'}`
    const remedy = encoding === 'json' ? "set encoding: 'structured'" : `a ${shape} that restores it`
    return invalidState(
      `the state of ${owner} contains ${value}${field && ` in ${field}`}, which ${format} does not preserve. ${NOT_SAVED}. Use plain data, or ${remedy}`,
    )
  }
}

export function decodeBody(body: Uint8Array): unknown {
  if (body[0] === STRUCTURED_TAG) return STRUCTURED_CODEC.decode(body)
  return reviveDates(parseJson(body, 0, body.length), body)
}

function bytesOf(text: string, mayUseScratch: boolean): Uint8Array {
  if (!mayUseScratch || utf8BytesMax(text) > SCRATCH.length) return Buffer.from(text)
  return new Uint8Array(SCRATCH_BUFFER, 0, writeUtf8(SCRATCH, 0, text))
}

function unserializableField(state: object, encoding: 'json' | 'structured'): string | undefined {
  const encode = encoding === 'json' ? JSON.stringify : STRUCTURED_CODEC.encode
  return Object.keys(state).find((key) => {
    try {
      encode(state[key as keyof object])
      return false
    } catch {
      return true
    }
  })
}

export function invalidState(message: string, cause?: unknown): SkeinError {
  return new SkeinError('ERR_SKEIN_INVALID_STATE', message, { cause })
}

export function refusal(what: string, outcome: string): Refuse {
  return (issues, cause) =>
    invalidState(`${what} is invalid: ${issues.map(issueText).join('; ')}. ${outcome}`, cause)
}

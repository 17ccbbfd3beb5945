/** Converts a typed state to and from its snapshot, which is plain JSON text by default. */
import { SkeinError } from '../../../errors.js'
import type { Codec } from '../../../messaging/codecs/codec.js'
import { issueText } from '../../../messaging/codecs/invalid-message.js'
import { jsonCodec } from '../../../messaging/codecs/json.js'
import { type Coding, codingOf, type Refuse, type Shape } from '../../../messaging/codecs/shape.js'
import { STRUCTURED_CODEC } from '../../../messaging/codecs/structured.js'
import { textOf } from '../../../messaging/failures.js'

/** The first byte of the structured encoding. It never occurs in UTF-8. */
const STRUCTURED_TAG = 0xff
const JSON_CODEC = jsonCodec<unknown>()
const NOT_SAVED = 'It was not saved; the last snapshot remains'
const NOT_LOADED =
  'The snapshot is unchanged, and messages fail until you deploy a schema that accepts or converts it'

export class StateFormat {
  readonly #codec: Pick<Codec<unknown>, 'encode'>
  readonly #coding: Coding<unknown>
  readonly #hasSchema: boolean

  constructor(name: string, schema: Shape<unknown> | undefined, encoding: 'json' | 'structured') {
    const written = encoding === 'json' ? JSON_CODEC : STRUCTURED_CODEC
    // Both encodings are read, so that the option can change once state is stored.
    const decode = (bytes: Uint8Array) =>
      (bytes[0] === STRUCTURED_TAG ? STRUCTURED_CODEC : JSON_CODEC).decode(bytes)
    this.#coding = codingOf(schema, name, 'schema', { ...written, decode })
    this.#codec = schema === undefined || '~standard' in schema ? written : schema
    this.#hasSchema = schema !== undefined
  }

  /** Throws `ERR_SKEIN_INVALID_STATE`. `owner` names the unit or entity. */
  encode(state: object, owner: string): Uint8Array {
    try {
      return this.#codec.encode(state)
    } catch (error) {
      throw invalid(`the state of ${owner} cannot be serialized: ${textOf(error)}. ${NOT_SAVED}`, error)
    }
  }

  /**
   * Throws or rejects with `ERR_SKEIN_INVALID_STATE` if the schema rejects `bytes`. Without a schema, it
   * checks only a JSON state, with `lostInJson`.
   */
  check(state: object, bytes: Uint8Array, owner: string): unknown {
    if (this.#hasSchema) return this.#coding.read(bytes, refusal(`the state of ${owner}`, NOT_SAVED))
    const lost = this.#codec === JSON_CODEC ? lostInJson(state) : undefined
    if (lost === undefined) return undefined
    throw invalid(
      `the state of ${owner} contains ${lost}, which JSON does not preserve. ${NOT_SAVED}. Use plain data, or set encoding: 'structured'`,
    )
  }

  /** Rejects with `ERR_SKEIN_INVALID_STATE`. */
  async decode(bytes: Uint8Array, owner: string): Promise<object> {
    const refuse = refusal(`the stored state of ${owner}`, NOT_LOADED)
    const state = await this.#coding.read(bytes, refuse)
    if (typeof state === 'object' && state !== null) return state
    throw refuse([{ message: 'it is not an object', path: [] }])
  }
}

function invalid(message: string, cause?: unknown): SkeinError {
  return new SkeinError('ERR_SKEIN_INVALID_STATE', message, { cause })
}

function refusal(what: string, outcome: string): Refuse {
  return (issues, cause) =>
    invalid(`${what} is invalid: ${issues.map(issueText).join('; ')}. ${outcome}`, cause)
}

/**
 * Describes the first non-finite number, function or class instance, which JSON would silently change. It
 * ignores undefined and symbols. `value` has no cycles, since it was encoded.
 */
function lostInJson(value: unknown): string | undefined {
  if (typeof value === 'number') return Number.isFinite(value) ? undefined : String(value)
  if (typeof value === 'function') return 'a function'
  if (typeof value !== 'object' || value === null) return undefined
  // A plain object of another realm has a different `Object.prototype`.
  const prototype = Object.getPrototypeOf(value)
  if (!Array.isArray(value) && prototype !== null && Object.getPrototypeOf(prototype) !== null)
    return `an instance of ${value.constructor?.name}`
  for (const child of Object.values(value)) {
    const lost = lostInJson(child)
    if (lost !== undefined) return lost
  }
  return undefined
}

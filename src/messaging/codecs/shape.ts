/** What a value looks like: said by a codec, or by a schema of any library that speaks Standard Schema, whose values travel as JSON. */
import { InvalidOptionError } from '../../options/invalid-option.js'
import { isThenable } from '../bytes.js'
import { textOf } from '../failures.js'
import { type Codec, encodeValue } from './codec.js'
import type { MessageIssue } from './invalid-message.js'
import { jsonCodec } from './json.js'

interface SchemaIssue {
  readonly message: string
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined
}

type SchemaResult<Value> =
  | { readonly value: Value; readonly issues?: undefined }
  | { readonly issues: readonly SchemaIssue[] }

/** Version 1 of Standard Schema, as far as it is used here. `Given`: what it takes; `Value`: what it makes of that. */
export interface StandardSchema<Given = unknown, Value = Given> {
  readonly '~standard': {
    readonly version: 1
    readonly validate: (value: unknown) => SchemaResult<Value> | Promise<SchemaResult<Value>>
    readonly types?: { readonly input: Given; readonly output: Value } | undefined
  }
}

/** A codec, or a schema of zod, valibot, arktype or their like. */
export type Shape<Value, Given = Value> = StandardSchema<Given, Value> | Codec<Value>

/** Makes the error for bytes that are no such value. */
export type Refuse = (issues: readonly MessageIssue[], cause?: unknown) => Error

/** A shape, ready for use. */
export interface Coding<Value, Given = Value> {
  /** Throws `CodecError`. */
  readonly encode: (value: Given) => Uint8Array
  /** Reads `bytes` before it returns; a promise only where the schema is asynchronous. */
  readonly read: (bytes: Uint8Array, refuse: Refuse) => Value | Promise<Value>
}

/** A value with a fault in each of a million elements is told by its first. */
const ISSUES_MAX = 16

const JSON_CODEC = jsonCodec<unknown>()

/** Without a shape: JSON, unchecked. Throws `ERR_SKEIN_INVALID_OPTION` of `path`. */
export function codingOf<Value, Given>(
  shape: Shape<Value, Given> | undefined,
  topic: string,
  path: string,
): Coding<Value, Given> {
  // Asked first: the schemas of zod have `encode` and `decode`, too.
  const schema = (shape as Partial<StandardSchema<Given, Value>> | null | undefined)?.['~standard']
  const codec = (shape === undefined || schema !== undefined ? JSON_CODEC : shape) as Codec<unknown> | null
  const isSchema = schema === undefined || (schema.version === 1 && typeof schema.validate === 'function')
  if (!isSchema || typeof codec?.encode !== 'function' || typeof codec.decode !== 'function')
    throw new InvalidOptionError(
      path,
      shape,
      'a codec, as jsonCodec() makes one, or a Standard Schema of version 1',
    )
  return {
    encode: (value) => encodeValue(codec, topic, value),
    read: (bytes, refuse) => {
      const value = decode(codec, bytes, refuse)
      if (schema === undefined) return value as Value
      const result = schema.validate(value)
      return isThenable(result) ? result.then((late) => checked(late, refuse)) : checked(result, refuse)
    },
  }
}

function decode(codec: Codec<unknown>, bytes: Uint8Array, refuse: Refuse): unknown {
  try {
    return codec.decode(bytes)
  } catch (error) {
    throw refuse([{ message: `codec ${codec.name} cannot decode it (${textOf(error)})`, path: [] }], error)
  }
}

function checked<Value>(result: SchemaResult<Value>, refuse: Refuse): Value {
  if (result.issues === undefined) return result.value
  const issues: MessageIssue[] = []
  // Not `map` and `slice`: some libraries have arrays of classes of their own.
  for (const { message, path = [] } of result.issues)
    if (issues.push({ message, path: Array.from(path, keyOf) }) === ISSUES_MAX) break
  throw refuse(issues)
}

function keyOf(step: PropertyKey | { readonly key: PropertyKey }): string | number {
  const key = typeof step === 'object' ? step.key : step
  return typeof key === 'number' ? key : String(key)
}

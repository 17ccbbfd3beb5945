/**
 * The codec behind `encoding: 'structured'`. It uses V8's format, which also implements `structuredClone` and
 * the advanced IPC of child processes. msgpackr and cbor-x are faster, but they change `-0`, unpaired
 * surrogates and `__proto__` keys. The size of a value is limited by `messageBytesMax`.
 */
import { types } from 'node:util'
import { MESSAGING_LIMITS } from '../limits.js'
import { define, StructuredReader } from './structured-reader.js'
import {
  type ErrorProperties,
  FORMAT_VERSION,
  isError,
  typeNameOf,
  writeStructured,
} from './structured-writer.js'
import { isPlain, refusalAt } from './value-form.js'

/** V8's encoding of `null`. The reader appends it, because V8 does not tell whether more values follow. */
const END = 0x30

/** Chosen at the first use, so that a process without structured values does not load `node:v8`. */
let Deserializer: ReturnType<typeof chooseDeserializer> | undefined

/**
 * Bun's `DefaultDeserializer` only throws. That of Node.js creates objects in the main realm, so in a sandbox such as
 * Jest's they would fail `instanceof Date`.
 */
function chooseDeserializer() {
  const { DefaultDeserializer } = process.getBuiltinModule('node:v8')
  const isUsable = process.versions['bun'] === undefined && DefaultDeserializer instanceof Function
  return isUsable ? DefaultDeserializer : StructuredReader
}

export const STRUCTURED_CODEC = {
  name: 'structured',
  encode: (value: unknown) => writeStructured(checkDepth(value)),
  decode: (bytes: Uint8Array) => (bytes.length === 0 ? undefined : checkDepth(read(bytes))),
}

/** Also refuses an object that would arrive as `{}`. Stored state may contain one, and must remain savable. */
export const STRUCTURED_MESSAGE_CODEC = {
  ...STRUCTURED_CODEC,
  encode(value: unknown): Uint8Array {
    const objects = new Set<object>()
    checkDepth(value, 1, objects)
    for (const object of objects) if (isOpaque(object)) throw opaqueFault(value, object)
    return writeStructured(value)
  },
}

/** True for an instance of a class without public fields. */
function isOpaque(value: object): boolean {
  if (Array.isArray(value) || isPlain(value) || isError(value)) return false
  return typeNameOf(value) === 'Object' && Object.keys(value).length === 0
}

function opaqueFault(value: unknown, opaque: object): TypeError {
  const what = `an instance of ${opaque.constructor?.name || 'a class'} that has no public fields`
  return refusalAt(pathTo(opaque, value) ?? [], `${what}: convert it to plain data`)
}

/** In a `Map` or `Set`, the path has the positions in `[...collection]`. */
function pathTo(target: object, value: unknown, seen = new Set<object>()): (string | number)[] | undefined {
  if (value === target) return []
  if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value) || seen.has(value))
    return undefined
  seen.add(value)
  const parent = types.isMap(value) || types.isSet(value) ? [...value] : value
  for (const key of [...Object.keys(parent), ...(isError(parent) ? ['cause', 'errors'] : [])]) {
    const rest = pathTo(target, Reflect.get(parent, key), seen)
    if (rest !== undefined) return [/^\d+$/.test(key) ? Number(key) : key, ...rest]
  }
  return undefined
}

function read(bytes: Uint8Array): unknown {
  // Decode a copy, because the Buffers and typed arrays in the result are views of the input.
  const copy = Buffer.allocUnsafeSlow(bytes.length + 1)
  copy.set(bytes)
  copy[bytes.length] = END
  // A value that release 0.3.0 stored has the version of its own V8. Version 16 differs only for buffers above 4 GiB.
  if (copy[0] === 0xff && copy[1] === FORMAT_VERSION + 1) copy[1] = FORMAT_VERSION
  Deserializer ??= chooseDeserializer()
  const deserializer = new Deserializer(copy)
  deserializer.readHeader()
  const value = deserializer.readValue()
  for (let next = deserializer.readValue(); next !== null; next = deserializer.readValue()) {
    const [error, enumerable, others] = next as ErrorProperties
    if (!types.isNativeError(error)) throw new TypeError('unexpected data follows the value')
    defineAll(error, others, false)
    defineAll(error, enumerable, true)
  }
  return value
}

function defineAll(error: Error, properties: object, enumerable: boolean): void {
  for (const [key, value] of Object.entries(properties)) define(error, key, value, enumerable)
}

/** Returns `value`, or throws if it is nested too deeply. Each object is visited once, so cycles are allowed. */
function checkDepth(value: unknown, depth = 1, seen = new Set<object>()): unknown {
  if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value) || seen.has(value))
    return value
  const { structuredDepthMax } = MESSAGING_LIMITS
  if (depth > structuredDepthMax)
    throw new RangeError(`the value is nested more than ${structuredDepthMax} levels deep`)
  seen.add(value)
  for (const child of childrenOf(value)) checkDepth(child, depth + 1, seen)
  return value
}

function childrenOf(value: object): Iterable<unknown> {
  if (types.isMap(value)) return [...value.keys(), ...value.values()]
  if (types.isSet(value)) return value
  // `Object.values` skips the holes of a sparse array, whose length says nothing about its size.
  const properties = Object.values(value)
  return isError(value) ? [value.cause, (value as AggregateError).errors, ...properties] : properties
}

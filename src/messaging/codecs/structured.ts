/**
 * The codec behind `encoding: 'structured'`. It uses V8's serializer, which also implements `structuredClone`
 * and the advanced IPC of child processes. msgpackr and cbor-x are about twice as fast, but they change `-0`,
 * unpaired surrogates and `__proto__` keys. The size of a value is limited by `messageBytesMax`.
 */
import { types } from 'node:util'
import { deserialize, serialize } from 'node:v8'
import { MESSAGING_LIMITS } from '../limits.js'
import type { Codec } from './codec.js'

export const STRUCTURED_CODEC: Codec<unknown> = {
  name: 'structured',
  borrows: false,
  encode: (value) => serialize(checkDepth(value)),
  // Decode a copy, because the Buffers and typed arrays in the result are views of the input.
  decode: (bytes) =>
    bytes.length === 0 ? undefined : checkDepth(deserialize(Buffer.from(new Uint8Array(bytes).buffer))),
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
  return types.isNativeError(value) ? [value.cause] : Object.values(value)
}

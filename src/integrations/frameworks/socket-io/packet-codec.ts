/**
 * Encodes Socket.IO values: JSON that can contain binary data anywhere. A value without binary data is plain
 * JSON. Otherwise the format is a zero byte, the JSON length, JSON with the path and length of each binary
 * part, then the parts.
 */

type Path = readonly (string | number)[]
type Part = readonly [Path, Uint8Array]

const WITH_PARTS = 0
const HEAD_BYTES = 5
const DEEP_PATH = 100
const SHOWN_KEYS = 6

export function encodePacket(value: readonly unknown[]): Buffer {
  const parts: Part[] = []
  const plain = extractBinary(value, parts)
  if (parts.length === 0) return Buffer.from(JSON.stringify(plain))
  const text = Buffer.from(JSON.stringify([plain, parts.map(([path, { length }]) => [path, length])]))
  const head = Buffer.alloc(HEAD_BYTES, WITH_PARTS)
  head.writeUInt32LE(text.length, 1)
  return Buffer.concat([head, text, ...parts.map(([, bytes]) => bytes)])
}

/** Decodes a packet without retaining `bytes`. Throws if it is malformed. */
export function decodePacket(bytes: Uint8Array): unknown {
  const view = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
  if (view[0] !== WITH_PARTS) return JSON.parse(view.toString())
  let at = HEAD_BYTES + view.readUInt32LE(1)
  const [value, locations] = JSON.parse(view.toString('utf8', HEAD_BYTES, at)) as [unknown, [Path, number][]]
  for (const [path, length] of locations) {
    if (!(length >= 0 && at + length <= view.length)) throw new RangeError('a binary part is truncated')
    putAt(value, path, Buffer.from(view.subarray(at, at + length)))
    at += length
  }
  return value
}

function extractBinary(value: unknown, parts: Part[]): unknown {
  const path: (string | number)[] = []
  try {
    return withoutBinary(value, path, parts)
  } catch (error) {
    // Speed: the overflow of the stack finds a cycle, at no cost to other values.
    if (!(error instanceof RangeError) || path.length < DEEP_PATH) throw error
    const start = path.slice(1, 1 + SHOWN_KEYS).join('.')
    throw new TypeError(
      `a value is circular or nested too deeply, at ${start}…; send only JSON and binary data`,
    )
  }
}

/** Replaces binary data with null and collects it in `parts`. Only the objects that change are copied. */
function withoutBinary(value: unknown, path: (string | number)[], parts: Part[]): unknown {
  if (typeof value !== 'object' || value === null) return value
  const bytes = bytesOf(value)
  if (bytes !== undefined) {
    parts.push([[...path], bytes])
    return null
  }
  const { toJSON } = value as { toJSON?: unknown }
  const jsonValue: unknown = typeof toJSON === 'function' ? toJSON.call(value) : value
  if (typeof jsonValue !== 'object' || jsonValue === null) return jsonValue
  const source = jsonValue as Record<string | number, unknown>
  let copy: typeof source | undefined
  for (const key of Array.isArray(jsonValue) ? jsonValue.keys() : Object.keys(jsonValue)) {
    const item = source[key]
    if (typeof item !== 'object' || item === null) continue
    path.push(key)
    const plain = withoutBinary(item, path, parts)
    path.pop()
    if (plain === item) continue
    copy ??= (Array.isArray(jsonValue) ? [...jsonValue] : { ...jsonValue }) as typeof source
    copy[key] = plain
  }
  return copy ?? jsonValue
}

function bytesOf(value: object): Uint8Array | undefined {
  if (ArrayBuffer.isView(value)) return new Uint8Array(value.buffer, value.byteOffset, value.byteLength)
  return value instanceof ArrayBuffer ? new Uint8Array(value) : undefined
}

/** Inserts a binary part. It follows only own properties, to prevent prototype pollution. */
function putAt(value: unknown, path: Path, part: Buffer): void {
  let holder = value as Record<string | number, unknown>
  for (const [depth, key] of path.entries()) {
    if (!Object.hasOwn(holder, key)) throw new RangeError('a binary part has an invalid path')
    if (depth === path.length - 1) holder[key] = part
    else holder = holder[key] as typeof holder
  }
}

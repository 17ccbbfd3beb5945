/**
 * Annotations restore the parts of a value that its JSON has changed. They are a list in the structured encoding:
 * for each such part, the number of JSON values before it and the part itself, then the number of those that remain.
 *
 * In a payload they precede the JSON, written as whitespace. A plain JSON parser therefore skips them.
 */
import { STRUCTURED_CODEC } from './structured.js'

type Fields = Record<string, unknown>

/** Each character stands for two bits, the highest first. */
const DIGITS = Buffer.from(' \t\n\r')
const DIGIT_OF = new Int8Array(256).fill(-1)
for (const [digit, character] of DIGITS.entries()) DIGIT_OF[character] = digit
/** Stands for a `Buffer` whose bytes are in the JSON. No other part is a boolean. */
const BUFFER = true

/**
 * Precedes a schema's result, to which the receiver must not apply the schema again. It starts like annotations but
 * is invalid as such, so a release that does not know it fails.
 */
export const FINAL_MARK = Uint8Array.of(0xff, 0x0f, 0x21)

/** Takes the result of `valueForm`. Returns undefined if it has a `bigint` or a cycle, and so no JSON text. */
export function jsonTextOf(form: unknown): string | undefined {
  try {
    return JSON.stringify(form)
  } catch {
    return undefined
  }
}

/** Takes the result of `valueForm`, which must have a JSON text. Returns undefined if that text changes nothing. */
export function annotationsOf(form: unknown): Uint8Array | undefined {
  const list: unknown[] = []
  let skipped = 0
  const visit = (part: unknown): void => {
    if (isChanged(part)) {
      list.push(skipped, hasBytesInJson(part) ? BUFFER : part)
      skipped = 0
      return
    }
    skipped += 1
    if (typeof part === 'object' && part !== null) for (const child of Object.values(part)) visit(child)
  }
  visit(form)
  return list.length === 0 ? undefined : STRUCTURED_CODEC.encode([...list, skipped])
}

/** Annotations that turn the JSON `null` into `form`. */
export function annotationsOfWhole(form: unknown): Uint8Array {
  return STRUCTURED_CODEC.encode([0, form, 0])
}

function isChanged(part: unknown): boolean {
  if (typeof part === 'number') return !Number.isFinite(part)
  if (typeof part !== 'object' || part === null) return part === undefined
  if (Array.isArray(part)) return part.includes(undefined) && Object.keys(part).length < part.length
  return Object.getPrototypeOf(part) !== Object.prototype
}

/** A program may have replaced the `toJSON` of buffers. */
function hasBytesInJson(part: unknown): boolean {
  return Buffer.isBuffer(part) && Array.isArray(part.toJSON.call(part.subarray(0, 0))?.data)
}

/** Restores a parsed value in place, and returns it. Throws if the annotations do not fit. */
export function annotated(parsed: unknown, annotations: Uint8Array): unknown {
  const list = STRUCTURED_CODEC.decode(annotations) as unknown[]
  let at = 0
  let toSkip = list[0] as number
  const visit = (part: unknown): unknown => {
    if (toSkip-- === 0) {
      at += 2
      toSkip = list[at] as number
      if (list[at - 1] !== BUFFER) return list[at - 1]
      const { data } = part as Fields
      if (!Array.isArray(data)) throw misfit()
      return Buffer.from(data)
    }
    if (Array.isArray(part))
      for (let index = 0; index < part.length; index++) part[index] = visit(part[index])
    else if (typeof part === 'object' && part !== null)
      for (const key of Object.keys(part)) (part as Fields)[key] = visit((part as Fields)[key])
    return part
  }
  const value = visit(parsed)
  if (toSkip !== 0 || at !== list.length - 1) throw misfit()
  return value
}

function misfit(): TypeError {
  return new TypeError('the annotations do not match the JSON')
}

export function toWhitespace(annotations: Uint8Array): string {
  const text = Buffer.allocUnsafe(4 * annotations.length)
  for (let at = 0; at < text.length; at++)
    text[at] = DIGITS[(annotations[at >> 2]! >> (6 - 2 * (at & 3))) & 3]!
  return text.toString('latin1')
}

/** Reads the whitespace at the start of `bytes[from..to)`. Each byte of the result has taken four. */
export function fromWhitespace(bytes: Uint8Array, from: number, to: number): Uint8Array {
  let end = from
  while (end < to && DIGIT_OF[bytes[end]!]! >= 0) end++
  const result = Buffer.allocUnsafe((end - from) >> 2)
  for (let at = 0; at < 4 * result.length; at++)
    result[at >> 2] = (result[at >> 2]! << 2) | DIGIT_OF[bytes[from + at]!]!
  return result
}

/** Finds what `JSON.parse` would do wrong with a text: change an integer, or exhaust the heap. */
import { getHeapStatistics } from 'node:v8'

const MIB = 1024 * 1024
/** A parsed text of empty objects or arrays takes up to 28 times its size. V8 aborts if its heap runs out. */
const HEAP_BYTES_PER_BYTE = 32
/** This many significant digits identify any double. */
const DOUBLE_DIGITS = 17
const NUMBER = /(\d+)(?:\.(\d+))?(?:[eE]([+-]?\d+))?/y

/** The old generation. V8's own figure includes the young one, which matters if the limit was lowered. */
function heapLimitBytes(): number {
  const flags = [process.env['NODE_OPTIONS'], ...process.execArgv].join(' ')
  const given = [...flags.matchAll(/--max[-_]old[-_]space[-_]size[= ](\d+)/g)].at(-1)?.[1]
  return Math.min(getHeapStatistics().heap_size_limit, Number(given) * MIB || Number.POSITIVE_INFINITY)
}

let knownBytesMax: number | undefined

/** Describes a JSON text that is too large for this process to parse safely. `who` names this process. */
export function jsonSizeFault(bytes: number, who: string): string | undefined {
  knownBytesMax ??= Math.floor(heapLimitBytes() / HEAP_BYTES_PER_BYTE)
  if (bytes <= knownBytesMax) return undefined
  const heapMiB = Math.ceil((bytes * HEAP_BYTES_PER_BYTE) / MIB)
  return `it has ${bytes} bytes, but the heap of ${who} allows ${knownBytesMax} bytes of JSON; make it smaller, or give ${who} NODE_OPTIONS=--max-old-space-size=${heapMiB}`
}

/**
 * Describes the first integer whose value would change. A fraction may be rounded. The text omits the value,
 * which may be confidential.
 */
export function inexactNumberIn(text: string): string | undefined {
  for (let at = 0; at < text.length; at += 1) {
    const character = text[at]!
    if (character === '"') at = endOfString(text, at)
    if (character < '0' || character > '9') continue
    NUMBER.lastIndex = at
    const number = NUMBER.exec(text)!
    if (isChangedInteger(number))
      return `JavaScript cannot represent the number at character ${at + 1} exactly; write it as a string, or give the state as base64`
    at += number[0].length - 1
  }
  return undefined
}

function endOfString(text: string, start: number): number {
  let at = start + 1
  while (at < text.length && text[at] !== '"') at += text[at] === '\\' ? 2 : 1
  return at
}

function isChangedInteger([literal, whole, fraction = '', exponent]: RegExpExecArray): boolean {
  const value = Number(literal)
  if (value <= Number.MAX_SAFE_INTEGER) return false
  if (!Number.isFinite(value)) return true
  const digits = digitsOf(literal)
  const hasFraction = /[1-9]/.test(
    `${whole}${fraction}`.slice(Math.max(0, whole!.length + Number(exponent ?? 0))),
  )
  if (hasFraction || digits === digitsOf(`${value}`)) return false
  // Some tools print a double with all its digits, such as 6.0221407599999999e23 for 6.02214076e23.
  return exponent === undefined || digits !== digitsOf(value.toPrecision(DOUBLE_DIGITS))
}

/** The significant digits. */
function digitsOf(literal: string): string {
  return /[1-9](?:\d*[1-9])?/.exec(literal.replace(/\.|[eE].*/g, ''))?.[0] ?? ''
}

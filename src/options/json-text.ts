/** Finds what `JSON.parse` would do wrong with a text: round a number, or exhaust the heap. */
import { getHeapStatistics } from 'node:v8'

const MIB = 1024 * 1024
/** The estimated heap bytes for each part of a text that is parsed and encoded again. */
const COST = { character: 5, container: 80, item: 24, newKey: 320 }
/** Each distinct key can cost a hidden class. Beyond this many, every other key counts as new. */
const KEYS_MAX = 4096
/** This many significant digits identify any double. */
const DOUBLE_DIGITS = 17
/** One such character makes V8 store the whole string with two bytes per character. */
const WIDE = /[\u0100-\uffff]|\\u(?!00)/
const NUMBER = /\d+(?:\.\d+)?(?:[eE][+-]?\d+)?/y

/** Half of the old generation. V8's own figure includes the young one, which matters if the limit was lowered. */
function heapBudgetBytes(): number {
  const flags = [process.env['NODE_OPTIONS'], ...process.execArgv].join(' ')
  const given = [...flags.matchAll(/--max[-_]old[-_]space[-_]size[= ](\d+)/g)].at(-1)?.[1]
  return Math.min(getHeapStatistics().heap_size_limit, Number(given) * MIB || Number.POSITIVE_INFINITY) / 2
}

/** The length above which no text fits the heap. */
export function parsableLengthMax(): number {
  return Math.floor(heapBudgetBytes() / COST.character)
}

/** `who` names this process. */
export function tooLargeForHeap(who: string): string {
  return `it is too large for the heap of ${who}; reduce the state, or raise --max-old-space-size in NODE_OPTIONS`
}

export function fitsHeap(text: string): boolean {
  // Speed: any heap has room for a short text.
  if (text.length * COST.container < MIB) return true
  const keys = new Set<string>()
  let stringAt = 0
  let bytes = COST.character * text.length * (WIDE.test(text) ? 2 : 1)
  for (let at = 0; at < text.length; at += 1) {
    const character = text[at]
    if (character === '"') {
      stringAt = at
      at = endOfString(text, at)
    } else if (character === '{' || character === '[') bytes += COST.container
    else if (character === ',') bytes += COST.item
    else if (character === ':') {
      const key = text.slice(stringAt, at)
      stringAt = at
      if (!keys.has(key)) bytes += COST.newKey
      if (keys.size < KEYS_MAX) keys.add(key)
    }
  }
  return bytes <= heapBudgetBytes()
}

/** Describes the first number whose value would change. It omits the value, which may be confidential. */
export function inexactNumberIn(text: string): string | undefined {
  for (let at = 0; at < text.length; at += 1) {
    const character = text[at]!
    if (character === '"') at = endOfString(text, at)
    if (character < '0' || character > '9') continue
    NUMBER.lastIndex = at
    const [literal] = NUMBER.exec(text)!
    if (!isExact(literal))
      return `JavaScript cannot represent the number at character ${at + 1} exactly; write it as a string, or give the state as base64`
    at += literal.length - 1
  }
  return undefined
}

function endOfString(text: string, start: number): number {
  let at = start + 1
  while (at < text.length && text[at] !== '"') at += text[at] === '\\' ? 2 : 1
  return at
}

function isExact(literal: string): boolean {
  const value = Number(literal)
  if (`${value}` === literal) return true
  if (!Number.isFinite(value)) return false
  const digits = digitsOf(literal)
  if (digits === digitsOf(`${value}`)) return true
  // Some tools print a fraction with all its digits, such as 0.10000000000000001 for 0.1.
  return !Number.isInteger(value) && digits === digitsOf(value.toPrecision(DOUBLE_DIGITS))
}

/** The significant digits. */
function digitsOf(literal: string): string {
  return /[1-9](?:\d*[1-9])?/.exec(literal.replace(/\.|[eE].*/g, ''))?.[0] ?? ''
}

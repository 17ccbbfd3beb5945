/**
 * An *outline* lists the keys and primitive values of a small, plain state. A state that still matches it has the
 * same JSON, and the comparison is several times as fast as encoding. It shares its strings with the state.
 */
import { isForeign } from './shared-objects.js'
import { isObject, isPlainObject } from './values.js'

/** An entry takes 8 bytes. */
const ENTRIES_MAX = 256

const OBJECT = Symbol('object')
const ARRAY = Symbol('array')
const END = Symbol('end')
const DIFFERS = -1

export type Outline = readonly unknown[]

/** JSON must preserve `state`. The outline of a large state is empty, and matches nothing. */
export function outlineOf(state: object): Outline {
  const entries: unknown[] = []
  return append(state, entries) ? entries.slice() : []
}

export function matchesOutline(state: object, outline: Outline): boolean {
  try {
    return match(state, outline, 0) === outline.length
  } catch {
    // A getter has thrown. The encoder reports that.
    return false
  }
}

function append(value: unknown, entries: unknown[]): boolean {
  if (entries.length >= ENTRIES_MAX) return false
  if (!isObject(value)) entries.push(value)
  else if (Array.isArray(value)) {
    entries.push(ARRAY, value.length)
    return value.every((item) => append(item, entries))
  } else {
    if (!isPlainObject(value)) return false
    entries.push(OBJECT)
    for (const key of Object.keys(value)) {
      entries.push(key)
      if (!append(value[key], entries)) return false
    }
    entries.push(END)
  }
  return true
}

/** Returns the index after the entries of `value`, or `DIFFERS`. */
function match(value: unknown, outline: Outline, from: number): number {
  let at = from + 1
  if (!isObject(value)) return value === outline[from] ? at : DIFFERS
  if (typeof value['toJSON'] === 'function' || isForeign(value)) return DIFFERS
  if (Array.isArray(value)) {
    const { length } = value
    if (outline[from] !== ARRAY || outline[at++] !== length) return DIFFERS
    for (let index = 0; index < length && at !== DIFFERS; index++) at = match(value[index], outline, at)
    // A named property would be lost.
    return Object.values(value).length === length ? at : DIFFERS
  }
  if (outline[from] !== OBJECT || Object.getPrototypeOf(value) !== Object.prototype) return DIFFERS
  for (const key in value) {
    at = key === outline[at] ? match(value[key], outline, at + 1) : DIFFERS
    if (at === DIFFERS) return DIFFERS
  }
  return outline[at] === END ? at + 1 : DIFFERS
}

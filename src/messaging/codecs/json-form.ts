/** The form in which a receiver gets a JSON value, at a fraction of the cost of encoding and parsing it. */

/** A deeper value may have a cycle. */
export const JSON_DEPTH_MAX = 64

export const NOT_JSON = Symbol('not JSON')

/**
 * Returns what `JSON.parse(JSON.stringify(value))` would, or `NOT_JSON` if the value fails `isJson`. The result
 * shares the parts that JSON does not change, unless `mustCopy` is set.
 */
export function jsonForm(value: unknown, mustCopy: boolean, depth = 0): unknown {
  if (typeof value === 'string' || typeof value === 'boolean' || value === null) return value
  // The sum turns -0 into 0.
  if (typeof value === 'number') return Number.isFinite(value) ? value + 0 : NOT_JSON
  if (typeof value !== 'object' || depth > JSON_DEPTH_MAX) return NOT_JSON
  if ((value as { toJSON?: unknown }).toJSON !== undefined) return NOT_JSON
  if (Array.isArray(value)) return arrayForm(value, mustCopy, depth + 1)
  if (Object.getPrototypeOf(value) !== Object.prototype) return NOT_JSON
  return objectForm(value as Record<string, unknown>, mustCopy, depth + 1)
}

function arrayForm(array: unknown[], mustCopy: boolean, depth: number): unknown {
  let form = mustCopy ? [...array] : array
  for (let at = 0; at < array.length; at++) {
    const item = jsonForm(array[at], mustCopy, depth)
    if (item === NOT_JSON) return item
    if (Object.is(item, array[at])) continue
    if (form === array) form = [...array]
    form[at] = item
  }
  return form
}

function objectForm(object: Record<string, unknown>, mustCopy: boolean, depth: number): unknown {
  let form = mustCopy ? { ...object } : object
  for (const name in object) {
    const given = object[name]
    if (typeof given === 'string') continue
    const field = given === undefined ? given : jsonForm(given, mustCopy, depth)
    if (field === NOT_JSON) return field
    if (Object.is(field, given) && field !== undefined) continue
    if (form === object) form = { ...object }
    if (field === undefined) delete form[name]
    else form[name] = field
  }
  return form
}

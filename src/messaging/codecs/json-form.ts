/** The form in which a receiver of JSON gets a value, at a fraction of the cost of encoding and parsing it. */

/** A deeper value is encoded and parsed, which also reports a cycle. */
const DEPTH_MAX = 64

/**
 * Returns what `JSON.parse(JSON.stringify(value))` would, and throws like it. The result shares the parts that
 * JSON does not change, unless `mustCopy` is set.
 */
export function jsonForm(value: unknown, mustCopy: boolean, depth = 0): unknown {
  if (typeof value === 'string' || typeof value === 'boolean' || value === null) return value
  // The sum turns -0 into 0.
  if (typeof value === 'number') return Number.isFinite(value) ? value + 0 : null
  if (
    typeof value === 'object' &&
    depth < DEPTH_MAX &&
    (value as { toJSON?: unknown }).toJSON === undefined
  ) {
    if (Array.isArray(value)) return arrayForm(value, mustCopy, depth + 1)
    if (Object.getPrototypeOf(value) === Object.prototype)
      return objectForm(value as Record<string, unknown>, mustCopy, depth + 1)
  }
  const text: string | undefined = JSON.stringify(value)
  return text === undefined ? undefined : JSON.parse(text)
}

function arrayForm(array: unknown[], mustCopy: boolean, depth: number): unknown[] {
  let form = mustCopy ? [...array] : array
  for (let at = 0; at < array.length; at++) {
    const item = jsonForm(array[at], mustCopy, depth) ?? null
    if (Object.is(item, array[at])) continue
    if (form === array) form = [...array]
    form[at] = item
  }
  return form
}

function objectForm(object: Record<string, unknown>, mustCopy: boolean, depth: number): object {
  let form = mustCopy ? { ...object } : object
  for (const name in object) {
    const given = object[name]
    if (typeof given === 'string') continue
    const field = jsonForm(given, mustCopy, depth)
    if (Object.is(field, given) && field !== undefined) continue
    if (form === object) form = { ...object }
    if (field === undefined) delete form[name]
    else form[name] = field
  }
  return form
}

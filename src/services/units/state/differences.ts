/** Finds, reads and replaces the parts of a state by their paths. A map or a set counts as a list. */
import { isDeepStrictEqual, types } from 'node:util'
import { type Fields, isCollection, isObject, isPlainObject } from './values.js'

export type Path = readonly string[]

export interface Difference {
  readonly path: Path
  readonly before: unknown
  readonly after: unknown
}

/** Lists the innermost parts that differ. A list whose length has changed is one difference. */
export function differencesBetween(first: unknown, second: unknown): Difference[] {
  const [found, path, ancestors]: [Difference[], string[], unknown[]] = [[], [], []]
  const compare = (before: unknown, after: unknown): void => {
    if (before === after || ancestors.includes(before)) return
    const [a, b] = [fieldsOf(before), fieldsOf(after)]
    if (a === undefined || b === undefined || lengthOf(a) !== lengthOf(b)) {
      if (!isSameValue(before, after)) found.push({ path: [...path], before, after })
      return
    }
    ancestors.push(before)
    for (const key of Object.keys(a).concat(Object.keys(b).filter((one) => !Object.hasOwn(a, one)))) {
      path.push(key)
      compare(a[key], b[key])
      path.pop()
    }
    ancestors.pop()
  }
  compare(first, second)
  return found
}

export function isEqual(a: unknown, b: unknown): boolean {
  return differencesBetween(a, b).length === 0
}

/** Ignores the class of bytes, which a decoder may change. An instance with `toJSON` is what that returns. */
export function isSameValue(a: unknown, b: unknown): boolean {
  if (!isObject(a) || !isObject(b)) return Object.is(a, b)
  if (types.isDate(a) && types.isDate(b)) return Object.is(a.getTime(), b.getTime())
  if (types.isUint8Array(a) && types.isUint8Array(b)) return Buffer.compare(a, b) === 0
  if (typeof a['toJSON'] === 'function' && typeof b['toJSON'] === 'function')
    return isDeepStrictEqual(a['toJSON'](), b['toJSON']())
  return isDeepStrictEqual(a, b)
}

/** True if `part` equals `whole`, except for fields that it lacks. */
export function isPartOf(part: unknown, whole: unknown): boolean {
  return differencesBetween(part, whole).every(({ before }) => before === undefined)
}

/** It follows only own fields, because a path can come from outside. */
export function partAt(value: unknown, path: Path): unknown {
  const step = (fields: Fields = {}, key: string) => (Object.hasOwn(fields, key) ? fields[key] : undefined)
  return path.reduce((part, key) => step(fieldsOf(part), key), value)
}

/** Copies only the objects on the path. */
export function withPart(value: unknown, [key, ...rest]: Path, part: unknown): unknown {
  const fields = fieldsOf(value)
  if (key === undefined || fields === undefined) return part
  const changed = { [key]: withPart(fields[key], rest, part) }
  if (!Array.isArray(fields))
    return Object.setPrototypeOf({ ...fields, ...changed }, Object.getPrototypeOf(value))
  const items = Object.assign([...fields], changed)
  if (types.isMap(value)) return new Map(items)
  return types.isSet(value) ? new Set(items) : items
}

export function fieldsOf(value: unknown): Fields | undefined {
  if (!isObject(value) || ArrayBuffer.isView(value)) return undefined
  if (Array.isArray(value) || isPlainObject(value)) return value
  if (isCollection(value)) return fieldsOf(Array.from(value))
  return 'toJSON' in value || Object.keys(value).length === 0 ? undefined : value
}

function lengthOf(fields: Fields): number | undefined {
  return Array.isArray(fields) ? fields.length : undefined
}

/**
 * Compares a decoded value with a schema's result for it. A *path* names a field, with `*` for any position in
 * an array, a set or a map. A pair of objects is visited once, so shared objects and cycles cost once.
 */
import { isDeepStrictEqual } from 'node:util'
import { JSON_DEPTH_MAX } from './json-form.js'

type Fields = Record<string, unknown>

/** True if `part` is the JSON value `whole`, except that its objects may lack fields. */
export function isJsonPart(part: unknown, whole: unknown, depth = 0): boolean {
  if (part === whole) return true
  if (!isObject(part) || !isObject(whole) || depth > JSON_DEPTH_MAX) return false
  if (Array.isArray(part)) {
    if (!Array.isArray(whole) || part.length !== whole.length) return false
    for (let at = 0; at < part.length; at++) if (!isJsonPart(part[at], whole[at], depth + 1)) return false
    return true
  }
  if (Object.getPrototypeOf(part) !== Object.prototype || Array.isArray(whole)) return false
  for (const name in part) {
    const field = (part as Fields)[name]
    const given = (whole as Fields)[name]
    if (field !== given && !isJsonPart(field, given, depth + 1)) return false
  }
  return true
}

export interface Pruned {
  readonly value: unknown
  /** The paths of the fields that the result lacks, outer ones first. It ends at the fields that were removed. */
  readonly absent: ReadonlySet<string>
  readonly hasRemoved: boolean
  /** A field was removed from an object that the schema turns into an instance with hidden content. */
  readonly isUncertain: boolean
}

/**
 * Copies `given` without each field that `result` lacks and whose path `removes` accepts. If `standIn` is set, it
 * replaces those fields instead.
 */
export function prune(
  given: unknown,
  result: unknown,
  removes: (path: string) => boolean,
  standIn?: unknown,
): Pruned {
  const copies = new Pairs<unknown>()
  const absent = new Set<string>()
  let [hasRemoved, isUncertain] = [false, false]

  function visit(value: unknown, kept: unknown, path: string, isHidden: boolean): unknown {
    if (!isObject(value) || !(isList(value) || hasFields(value))) return value
    const known = copies.get(value, kept)
    if (known !== undefined) return known
    const isInHidden = isHidden || hidesContent(kept)
    if (isList(value)) return visitList(value, kept, `${path}/*`, isInHidden)
    const copy = copies.set(value, kept, {}) as Fields
    for (const name of Object.keys(value)) {
      const isKept = isObject(kept) && Object.hasOwn(kept, name)
      const place = `${path}/${name}`
      if (!isKept) absent.add(place)
      if (isKept || !removes(place)) {
        const field = visit(
          (value as Fields)[name],
          isKept ? (kept as Fields)[name] : undefined,
          place,
          isInHidden,
        )
        if (name === '__proto__') Object.defineProperty(copy, name, { value: field, enumerable: true })
        else copy[name] = field
      } else if (standIn !== undefined) copy[name] = standIn
      else [hasRemoved, isUncertain] = [true, isUncertain || isInHidden]
    }
    return copy
  }

  function visitList(list: List, kept: unknown, path: string, isHidden: boolean): List {
    const copy = list instanceof Map ? new Map() : list instanceof Set ? new Set() : []
    copies.set(list, kept, copy)
    const keptItems = isObject(kept) && isList(kept) ? [...kept] : []
    let at = 0
    for (const given of list) {
      const item = visit(given, keptItems[at++], path, isHidden)
      if (copy instanceof Map) copy.set(...(item as [unknown, unknown]))
      else if (copy instanceof Set) copy.add(item)
      else (copy as unknown[]).push(item)
    }
    return copy
  }

  return { value: visit(given, result, '', false), absent, hasRemoved, isUncertain }
}

/** Returns the paths at which two results differ. */
export function differences(first: unknown, second: unknown): Set<string> {
  const visited = new Pairs<true>()
  const paths = new Set<string>()

  function visit(one: unknown, other: unknown, path: string): void {
    if (Object.is(one, other)) return
    if (!isObject(one) || !isObject(other)) return void paths.add(path)
    if (visited.get(one, other)) return
    visited.set(one, other, true)
    if (isList(one) && isList(other)) {
      const [items, others] = [[...one], [...other]]
      if (items.length !== others.length) paths.add(path)
      else for (let at = 0; at < items.length; at++) visit(items[at], others[at], `${path}/*`)
    } else if (hasFields(one) && hasFields(other)) {
      for (const name in { ...one, ...other })
        visit((one as Fields)[name], (other as Fields)[name], `${path}/${name}`)
    } else if (!isDeepStrictEqual(one, other)) paths.add(path)
  }

  visit(first, second, '')
  return paths
}

/** True if a value has a function or an instance of a class. Both can hold data that `differences` does not see. */
export function mayHideData(value: unknown, visited = new Set<object>()): boolean {
  if (!isObject(value) || visited.has(value)) return typeof value === 'function'
  visited.add(value)
  if (!isList(value) && !hasFields(value)) return false
  if (isInstance(value)) return true
  return (isList(value) ? [...value] : Object.values(value)).some((part) => mayHideData(part, visited))
}

/** The stand-in for a field whose reads `watchReads` follows, and the name of its decoy. */
export const WATCHED = 'skein:watched'

/**
 * Turns each field of `value` that holds `WATCHED` into a getter. The returned function tells whether one was read
 * by name. A reader that also reads a decoy beside it only copies all fields.
 */
export function watchReads(value: unknown): () => boolean {
  const [read, copied, objects] = [new Set<object>(), new Set<object>(), new Set([value])]
  for (const holder of objects) {
    if (!isObject(holder)) continue
    if (isList(holder)) for (const item of holder.values()) objects.add(item)
    if (!hasFields(holder)) continue
    const notingIn = (readers: Set<object>) => ({
      get: () => void readers.add(holder),
      enumerable: true,
      configurable: true,
    })
    for (const [name, field] of Object.entries(holder)) {
      objects.add(field)
      if (field === WATCHED)
        Object.defineProperties(holder, { [name]: notingIn(read), [WATCHED]: notingIn(copied) })
    }
  }
  return () => [...read].some((holder) => !copied.has(holder))
}

/** A map from an object and its counterpart. */
class Pairs<Value> {
  readonly #values = new Map<object, Map<unknown, Value>>()

  get(object: object, counterpart: unknown): Value | undefined {
    return this.#values.get(object)?.get(counterpart)
  }

  set(object: object, counterpart: unknown, value: Value): Value {
    this.#values.set(object, (this.#values.get(object) ?? new Map()).set(counterpart, value))
    return value
  }
}

type List = unknown[] | Set<unknown> | Map<unknown, unknown>

function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null
}

function isList(value: object): value is List {
  return Array.isArray(value) || value instanceof Set || value instanceof Map
}

/** False for a date, an error or bytes. */
function hasFields(value: object): boolean {
  return Object.prototype.toString.call(value) === '[object Object]'
}

/** True for a function, and for an instance of a class that has only private fields. */
function hidesContent(value: unknown): boolean {
  if (!isObject(value)) return typeof value === 'function'
  return isInstance(value) && Object.keys(value).length === 0
}

function isInstance(value: object): boolean {
  const prototype = Object.getPrototypeOf(value)
  return prototype !== Object.prototype && prototype !== null && hasFields(value)
}

/** Copies and freezes the objects of a typed state. */
import { types } from 'node:util'

export type Fields = Record<string, unknown>

export function isObject(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null
}

/** False for arrays and class instances. */
export function isPlainObject(value: unknown): value is Fields {
  if (!isObject(value)) return false
  // A plain object of another realm has a different `Object.prototype`.
  const prototype = Object.getPrototypeOf(value)
  return prototype === Object.prototype || prototype === null || Object.getPrototypeOf(prototype) === null
}

/** True if `value` has only arrays, object literals and primitives that can be cloned, and no object twice. */
export function isPlainTree(value: unknown, seen = new Set<object>()): boolean {
  if (!isObject(value)) return typeof value !== 'function' && typeof value !== 'symbol'
  const prototype = Array.isArray(value) ? Array.prototype : Object.prototype
  if (seen.has(value) || Object.getPrototypeOf(value) !== prototype) return false
  seen.add(value)
  const hasSymbols = Object.getOwnPropertySymbols(value).length > 0
  return !hasSymbols && Object.values(value).every((child) => isPlainTree(child, seen))
}

/** A deep copy. Unlike `structuredClone`, it keeps the instances of the application's classes as they are. */
export function copyOf<T>(value: T, copies = new Map<unknown, unknown>()): T {
  if (!isObject(value)) return value
  if (copies.has(value)) return copies.get(value) as T
  const copy = shallowCopyOf(value)
  if (copy === undefined) return value
  copies.set(value, copy)
  if (Array.isArray(copy) || isPlainObject(copy))
    for (const key of Object.keys(copy)) (copy as Fields)[key] = copyOf(value[key], copies)
  else if (types.isMap(value))
    for (const [key, item] of value)
      (copy as Map<unknown, unknown>).set(copyOf(key, copies), copyOf(item, copies))
  else if (types.isSet(value)) for (const item of value) (copy as Set<unknown>).add(copyOf(item, copies))
  return copy as T
}

/** Unlike an assignment, it calls no setter. Returns false if `holder` does not allow it. */
export function defineField(holder: object, key: string, value: unknown): boolean {
  return Reflect.defineProperty(holder, key, { value, enumerable: true, writable: true, configurable: true })
}

/** Such as `Object`, `Array`, `Map` or `String`. */
export function kindOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice('[object '.length, -1)
}

/** False for an instance of a class that `copyOf` keeps as it is. */
export function isCopied(value: object): boolean {
  if (Array.isArray(value) || isPlainObject(value) || types.isTypedArray(value)) return true
  return (types.isDate(value) || isCollection(value)) && value.constructor?.name === kindOf(value)
}

/** The copy of a map or set is empty. */
function shallowCopyOf(value: object): object | undefined {
  if (!isCopied(value)) return undefined
  if (Array.isArray(value)) return value.slice()
  if (Object.getPrototypeOf(value) === null) return Object.assign(Object.create(null), value)
  if (isPlainObject(value)) return { ...value }
  if (Buffer.isBuffer(value)) return Buffer.from(value)
  if (types.isTypedArray(value)) return value.slice()
  if (types.isDate(value)) return new Date(value)
  return types.isMap(value) ? new Map() : new Set()
}

/** Lists a value, and the keys and values below it. It enters each object once. */
export function partsOf(value: unknown): unknown[] {
  const [parts, seen] = [[value], new Set<object>()]
  for (const part of parts) {
    if (!isObject(part) || ArrayBuffer.isView(part) || seen.has(part)) continue
    seen.add(part)
    for (const entry of types.isMap(part) || types.isSet(part) ? part.entries() : Object.entries(part))
      parts.push(...entry)
  }
  return parts
}

export function isCollection(value: unknown): value is Map<unknown, unknown> | Set<unknown> {
  return types.isMap(value) || types.isSet(value)
}

export function mutatorsOf(collection: object): string[] {
  return [types.isMap(collection) ? 'set' : 'add', 'delete', 'clear']
}

function refuseChange(): never {
  throw new TypeError('a handler with readOnly: true cannot modify the state. Remove that option')
}

/** Freezes plain objects, arrays, maps and sets at any depth. */
export function freeze<T>(value: T): T {
  if (!isObject(value) || Object.isFrozen(value)) return value
  if (isCollection(value)) {
    // `Object.freeze` does not protect the entries.
    for (const method of mutatorsOf(value)) Object.defineProperty(value, method, { value: refuseChange })
  } else if (!Array.isArray(value) && !isPlainObject(value)) return value
  Object.freeze(value)
  for (const child of isCollection(value) ? value.values() : Object.values(value)) freeze(child)
  return value
}

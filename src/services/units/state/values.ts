/** Copies and freezes the objects of a typed state. */
import { types } from 'node:util'
import { isPlain } from '../../../messaging/values/value-form.js'

export type Fields = Record<string, unknown>

export function isObject(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null
}

/** False for arrays and class instances. */
export function isPlainObject(value: unknown): value is Fields {
  return isObject(value) && isPlain(value)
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

/** Lists `root` and the objects below it. `enters` sees each object once, before its children are read. */
export function objectsIn(root: object, enters: (part: object) => boolean = () => true): Set<Fields> {
  const parts = new Set([root as Fields])
  for (const part of parts) {
    if (!enters(part) || ArrayBuffer.isView(part)) continue
    const children = isCollection(part) ? [...part.keys(), ...part.values()] : Object.values(part)
    for (const child of children) if (isObject(child)) parts.add(child)
  }
  return parts
}

export function isCollection(value: unknown): value is Map<unknown, unknown> | Set<unknown> {
  return types.isMap(value) || types.isSet(value)
}

/** Gives a map or a set its own methods in place of those that modify it. Without `methodOf`, it removes them. */
export function replaceMutators(collection: object, methodOf?: (name: string) => unknown): void {
  for (const name of [types.isMap(collection) ? 'set' : 'add', 'delete', 'clear'])
    if (methodOf === undefined) Reflect.deleteProperty(collection, name)
    else
      Reflect.defineProperty(collection, name, { value: methodOf(name), writable: true, configurable: true })
}

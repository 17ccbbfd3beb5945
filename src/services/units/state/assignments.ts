/**
 * Detects assignments to the parts of a state that are not stored yet. The encoding cannot show the assignment
 * of an equal value. A proxy could, but `structuredClone` refuses proxies.
 *
 * A field with a primitive value becomes an accessor, which an assignment replaces. A field with an object is
 * compared by identity.
 */
import { inspect, isDeepStrictEqual, types } from 'node:util'
import { type Fields, isCollection, isObject, isPlainObject, mutatorsOf } from './values.js'

/** An accessor takes about 400 bytes, so a longer array gets none. */
const ACCESSOR_ITEMS_MAX = 128

interface Field {
  readonly holder: Fields
  readonly key: string
  readonly value: unknown
  readonly get?: () => unknown
}

export class AssignmentWatch {
  readonly #fields: Field[] = []
  /** The objects that have got accessors or methods. */
  readonly #modified = new Set<object>()
  #hasSeenWrite = false

  /** Watches the parts of `state` that differ from `stored`. */
  constructor(state: object, stored: unknown) {
    this.#watch(state, stored, new Set())
  }

  get isAssigned(): boolean {
    return this.#hasSeenWrite || !this.#fields.every(isIntact)
  }

  /** Turns the state into plain data again. */
  end(): void {
    for (const field of this.#fields)
      if (field.get !== undefined && isIntact(field)) defineField(field.holder, field.key, field.get())
    for (const object of this.#modified) {
      for (const key of isCollection(object) ? mutatorsOf(object) : [inspect.custom])
        Reflect.deleteProperty(object, key)
      leaveDictionaryMode(object)
    }
  }

  /** Returns true if `value` has a part that is not stored. */
  #watch(value: unknown, stored: unknown, seen: Set<object>): boolean {
    if (!isObject(value)) return !Object.is(value, stored)
    if (seen.has(value)) return true
    seen.add(value)
    if (hasWatchableFields(value)) return this.#watchFields(value, stored, seen)
    if (isDeepStrictEqual(value, stored)) return false
    if (isCollection(value)) {
      this.#watchMethods(value)
      for (const [key, item] of value.entries())
        this.#watch(item, types.isMap(stored) ? stored.get(key) : undefined, seen)
    }
    return true
  }

  #watchFields(holder: Fields, stored: unknown, seen: Set<object>): boolean {
    const allowsAccessors = !Array.isArray(holder) || holder.length <= ACCESSOR_ITEMS_MAX
    let isUnstored = !isObject(stored) || (Array.isArray(holder) && holder.length !== stored['length'])
    for (const key of Object.keys(holder)) {
      const { value, writable, configurable } = Object.getOwnPropertyDescriptor(holder, key)!
      if (!this.#watch(value, isObject(stored) ? stored[key] : undefined, seen) && isObject(stored)) continue
      isUnstored = true
      if (isObject(value)) this.#fields.push({ holder, key, value })
      else if (allowsAccessors && writable && configurable) this.#addAccessor(holder, key, value)
    }
    return isUnstored
  }

  #addAccessor(holder: Fields, key: string, initial: unknown): void {
    let value = initial
    const get = () => value
    const setSealed = (next: unknown) => {
      value = next
      this.#hasSeenWrite = true
    }
    // A library may have copied the accessor to another object, so the setter writes to its receiver.
    function set(this: object, next: unknown) {
      if (!defineField(this, key, next)) setSealed(next)
    }
    Object.defineProperty(holder, key, { get, set })
    this.#fields.push({ holder, key, value: undefined, get })
    if (inspect.custom in holder) return
    defineMethod(holder, inspect.custom, withoutAccessors)
    this.#modified.add(holder)
  }

  #watchMethods(collection: Map<unknown, unknown> | Set<unknown>): void {
    this.#modified.add(collection)
    for (const name of mutatorsOf(collection))
      defineMethod(collection, name, (...values: unknown[]) => {
        this.#hasSeenWrite = true
        return Object.getPrototypeOf(collection)[name].apply(collection, values)
      })
  }
}

/** The fields of a class with `toJSON` may include caches that a read fills. */
function hasWatchableFields(value: object): boolean {
  if (Array.isArray(value) || isPlainObject(value)) return true
  return !('toJSON' in value) && Object.prototype.toString.call(value) === '[object Object]'
}

function isIntact({ holder, key, value, get }: Field): boolean {
  const current = Object.getOwnPropertyDescriptor(holder, key)
  return current?.get === get && current?.value === value
}

function defineField(holder: object, key: string, value: unknown): boolean {
  return Reflect.defineProperty(holder, key, { value, enumerable: true, writable: true, configurable: true })
}

function defineMethod(holder: object, key: PropertyKey, value: unknown): void {
  Reflect.defineProperty(holder, key, { value, writable: true, configurable: true })
}

/** `inspect` detects a cycle only if it gets the same copy each time. */
const inspected = new WeakMap<object, Fields>()

/** Lets `inspect` print values instead of `[Getter/Setter]`. */
function withoutAccessors(this: Fields): object {
  const copy = inspected.get(this) ?? (Array.isArray(this) ? [] : Object.create(Object.getPrototypeOf(this)))
  inspected.set(this, copy)
  for (const key of Object.keys(copy)) delete copy[key]
  if (Array.isArray(this)) copy.length = this.length
  for (const key of Object.keys(this)) defineField(copy, key, this[key])
  return copy
}

/**
 * V8 keeps an object that had accessors as a hash table, which takes several times as long to serialize. It
 * converts the items when an array is refilled, and the fields when an object is enumerated as a prototype.
 */
function leaveDictionaryMode(object: object): void {
  if (Array.isArray(object) && Object.isExtensible(object)) {
    const items = object.slice()
    object.length = 0
    Object.assign(object, items).length = items.length
  }
  for (const _ in Object.create(object)) break
}

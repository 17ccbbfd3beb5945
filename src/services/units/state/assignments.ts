/**
 * Detects assignments to the parts of a state that are not stored yet. The encoding cannot show the assignment
 * of an equal value. A proxy could, but `structuredClone` refuses proxies.
 *
 * A field with a primitive value becomes an accessor, which an assignment replaces. A field with an object is
 * compared by identity.
 */
import { inspect, isDeepStrictEqual, types } from 'node:util'
import { showValuesOf, stopShowing } from './console-view.js'
import {
  copyOf,
  defineField,
  type Fields,
  isCollection,
  isObject,
  isPlainObject,
  replaceMutators,
} from './values.js'

/** An accessor takes about 400 bytes, so a longer array gets none. */
const ACCESSOR_ITEMS_MAX = 128

interface Field {
  readonly holder: Fields
  readonly key: string
  readonly value: unknown
  readonly accessor: Accessor | undefined
}

/** The top-level accessors of each initial state, by key. */
const sharedAccessors = new WeakMap<object, Map<string, Accessor>>()

/** Up to Node.js 20, an object keeps its fast layout when its accessors become data. */
const KEEPS_LAYOUT = Number.parseInt(process.versions.v8, 10) < 12

export class AssignmentWatch {
  readonly #fields: Field[] = []
  /** The state, and its objects that have got accessors or methods. Those from `watchCopyOf` have their number of fields. */
  readonly #modified = new Map<object, number | undefined>()
  #hasSeenWrite = false

  /** Watches the parts of `state` that differ from `stored`. */
  watch(state: object, stored: unknown): void {
    if (this.#watch(state, stored, new Set()) && hasWatchableFields(state))
      this.#modified.set(state, undefined)
    showValuesOf(this.#modified.keys())
  }

  /**
   * Returns a watched copy of a constant that satisfies `isPlainTree`. Speed: all copies share their top-level
   * accessors and layout, whereas V8 turns an object into a hash table when a field becomes an accessor.
   */
  watchCopyOf(template: Fields): Fields {
    if (Array.isArray(template)) {
      const items = copyOf(template)
      if (items.length > 0) this.watch(items, undefined)
      return items
    }
    const [holder, keys, accessors] = [{} as Fields, Object.keys(template), accessorsOf(template)]
    for (const key of keys) {
      const accessor = accessors.get(key)
      const value = accessor === undefined ? copyOf(template[key]) : undefined
      if (isObject(value)) this.#watch(value, undefined, new Set())
      if (accessor === undefined) defineField(holder, key, value)
      else Object.defineProperty(holder, key, accessor.descriptor)
      this.#fields.push({ holder, key, value, accessor })
    }
    if (keys.length > 0) this.#modified.set(holder, keys.length)
    showValuesOf(this.#modified.keys())
    return holder
  }

  get isAssigned(): boolean {
    return this.#hasSeenWrite || !this.#fields.every(isIntact)
  }

  /** Turns the state into plain data again. */
  end(): void {
    for (const field of this.#fields)
      if (field.accessor !== undefined && isIntact(field))
        defineField(field.holder, field.key, field.accessor.initial)
    for (const [object, fields] of this.#modified) {
      stopShowing(object)
      if (isCollection(object)) replaceMutators(object)
      if (!KEEPS_LAYOUT || Object.keys(object).length !== fields) leaveDictionaryMode(object)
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
      if (isObject(value)) this.#fields.push({ holder, key, value, accessor: undefined })
      else if (allowsAccessors && writable && configurable) this.#addAccessor(holder, key, value)
    }
    return isUnstored
  }

  #addAccessor(holder: Fields, key: string, initial: unknown): void {
    const accessor = new Accessor(key, initial)
    Object.defineProperty(holder, key, accessor.descriptor)
    this.#fields.push({ holder, key, value: undefined, accessor })
    this.#modified.set(holder, undefined)
  }

  #watchMethods(collection: Map<unknown, unknown> | Set<unknown>): void {
    this.#modified.set(collection, undefined)
    replaceMutators(collection, (name) => (...values: unknown[]) => {
      this.#hasSeenWrite = true
      return Object.getPrototypeOf(collection)[name].apply(collection, values)
    })
  }
}

/** Defined while the getters report their receiver to `Accessor.#holderBehind`. */
let holderSearch: { holder: object } | undefined

/** A field that an assignment turns into plain data. */
class Accessor {
  readonly descriptor: PropertyDescriptor
  /** A sealed holder keeps the accessor, so its values are stored here. */
  #assigned: WeakMap<object, unknown> | undefined

  constructor(
    key: string,
    readonly initial: unknown,
    private readonly isShared = false,
  ) {
    const accessor = this
    this.descriptor = {
      get() {
        if (holderSearch !== undefined) {
          holderSearch.holder = this
          return initial
        }
        return accessor.isAssignedIn(this) ? accessor.#assigned!.get(accessor.#identityOf(this)) : initial
      },
      // A library may have copied the accessor to another object, so the setter writes to its receiver.
      set(value) {
        if (defineField(this, key, value)) return
        accessor.#assigned ??= new WeakMap()
        accessor.#assigned.set(accessor.#identityOf(this), value)
      },
      enumerable: true,
      configurable: true,
    }
  }

  isAssignedIn(receiver: object): boolean {
    return this.#assigned?.has(this.#identityOf(receiver)) === true
  }

  #identityOf(receiver: object): object {
    return this.isShared ? this.#holderBehind(receiver) : this
  }

  /** The receiver may be a proxy of the holder. Only `inspect` calls a getter on the target of a proxy. */
  #holderBehind(receiver: object): object {
    if (!types.isProxy(receiver)) return receiver
    const search = { holder: receiver }
    holderSearch = search
    try {
      inspect(receiver, { getters: true, depth: 0, customInspect: false, showProxy: false })
    } finally {
      holderSearch = undefined
    }
    return search.holder
  }
}

function accessorsOf(template: Fields): Map<string, Accessor> {
  const known = sharedAccessors.get(template)
  if (known !== undefined) return known
  const primitives = Object.entries(template).filter(([, value]) => !isObject(value))
  const accessors = new Map(primitives.map(([key, value]) => [key, new Accessor(key, value, true)]))
  sharedAccessors.set(template, accessors)
  return accessors
}

/** The fields of a class with `toJSON` may include caches that a read fills. */
function hasWatchableFields(value: object): boolean {
  if (Array.isArray(value) || isPlainObject(value)) return true
  return !('toJSON' in value) && Object.prototype.toString.call(value) === '[object Object]'
}

function isIntact({ holder, key, value, accessor }: Field): boolean {
  const current = Object.getOwnPropertyDescriptor(holder, key)
  if (accessor === undefined) return current?.value === value
  return current?.get === accessor.descriptor.get && !accessor.isAssignedIn(holder)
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

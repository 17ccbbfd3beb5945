/** The form in which a value of the default encoding arrives, if JSON does not carry it unchanged. */
import { types } from 'node:util'
import { define } from './structured-reader.js'
import { ERROR_TAGS, isError } from './structured-writer.js'

type Fields = Record<PropertyKey, unknown>

const IDENTIFIER = /^[A-Za-z_$][\w$]*$/
/** An error shows this much of a path, because keys can have any length. */
const PATH_LENGTH_MAX = 200
/** The fault of the part for which a function stands in. */
const FAULTS = new WeakMap<object, string>()

/**
 * Copies a value for the structured encoding. Like JSON, it obeys `toJSON` and omits hidden and `undefined`
 * properties. It throws a `TypeError` with the path of a part that cannot travel. With `defersRefusal`, a function
 * stands in for that part: a schema may still remove it, and otherwise the next walk throws.
 */
export function valueForm(value: unknown, defersRefusal = false): unknown {
  return new FormWalk(defersRefusal).formAt('', value)
}

/** Returns the fault of the part at `path`, if a function stands in for that part or for one around it. */
export function faultAt(form: unknown, path: readonly PropertyKey[]): string | undefined {
  let part = form
  for (const key of path) if (typeof part === 'object') part = (part as Fields | null)?.[key]
  return typeof part === 'function' ? FAULTS.get(part) : undefined
}

class FormWalk {
  readonly #copies = new Map<object, unknown>()
  /** The first key is that of the whole value, which is empty. */
  readonly #path: (string | number)[] = []

  constructor(private readonly defersRefusal: boolean) {}

  formAt(key: string | number, value: unknown): unknown {
    if (typeof value === 'string' || typeof value === 'boolean' || value === undefined || value === null)
      return value
    // The sum turns -0 into 0.
    if (typeof value === 'number') return value + 0
    this.#path.push(key)
    const { toJSON, then } = value as Fields
    const choosesForm =
      typeof toJSON === 'function' && typeof then !== 'function' && toJSON !== builtInToJson(value)
    const form = this.#form(choosesForm ? toJSON.call(value, String(key)) : value)
    this.#path.pop()
    return form
  }

  #form(value: unknown): unknown {
    if (typeof value === 'function') return this.#refuse(FAULTS.get(value) ?? 'a function: remove it')
    if (typeof value === 'symbol') return this.#refuse('a symbol: remove it')
    if (typeof value !== 'object' || value === null) return value
    const known = this.#copies.get(value)
    if (known !== undefined) return known
    if (typeof (value as Fields)['then'] === 'function') return this.#refuse('a promise: await it')
    if (Array.isArray(value)) {
      const copy = this.#remember(value, [] as unknown[])
      value.forEach((item, at) => {
        copy[at] = this.formAt(at, item)
      })
      copy.length = value.length
      return copy
    }
    if (Object(JSON).isRawJSON?.(value)) return JSON.parse(JSON.stringify(value))
    if (isIterator(value)) return this.#refuse('an iterator: collect its values in an array')
    return isPlain(value) ? this.#withFields(value, {}) : this.#instance(value)
  }

  #instance(value: object): unknown {
    if (types.isDate(value) || ArrayBuffer.isView(value) || types.isArrayBuffer(value)) return value
    if (types.isRegExp(value) || (types.isBoxedPrimitive(value) && !types.isSymbolObject(value))) return value
    if (isError(value)) return this.#withFields(value, bareError(value))
    const hasFields = Object.keys(value).length > 0
    const isCollection = types.isMap(value) || types.isSet(value)
    if (isCollection !== hasFields)
      return isCollection ? this.#collection(value) : this.#withFields(value, {})
    const fault = hasFields ? 'has both entries and properties' : 'has no public fields'
    const what = `an instance of ${value.constructor?.name || 'a class'} that ${fault}`
    return this.#refuse(`${what}: convert it, or give it a toJSON method`)
  }

  /** The path has the positions in `[...collection]`. */
  #collection(collection: object): unknown {
    const copy = this.#remember(collection, types.isMap(collection) ? new Map() : new Set())
    let at = 0
    for (const given of collection as Iterable<unknown>) {
      const item = this.formAt(at++, given)
      if (copy instanceof Map) copy.set(...(item as [unknown, unknown]))
      else copy.add(item)
    }
    if (copy.size === at) return copy
    return this.#refuse('a collection whose keys have equal toJSON results: convert it')
  }

  #withFields(value: object, copy: object): object {
    this.#remember(value, copy)
    for (const key of Object.keys(value)) {
      const given = (value as Fields)[key]
      // The result of `toJSON` may be a spread of its object.
      if (key === 'toJSON' && typeof given === 'function') continue
      const field = this.formAt(key, given)
      if (field === undefined) continue
      if (key in copy) define(copy, key, field, true)
      else (copy as Fields)[key] = field
    }
    return copy
  }

  #remember<T>(value: object, copy: T): T {
    this.#copies.set(value, copy)
    return copy
  }

  #refuse(fault: string): unknown {
    if (this.defersRefusal) {
      const standIn = () => {}
      FAULTS.set(standIn, fault)
      return standIn
    }
    throw refusalAt(this.#path.slice(1), fault)
  }
}

export function refusalAt(path: readonly (string | number)[], fault: string): TypeError {
  const steps = path.map((key) =>
    typeof key === 'string' && IDENTIFIER.test(key) ? `.${key}` : `[${JSON.stringify(key)}]`,
  )
  return new TypeError(`value${steps.join('').slice(0, PATH_LENGTH_MAX)} is ${fault}`)
}

/** Dates and buffers travel as they are, unless a subclass or the object itself replaces this method. */
function builtInToJson(value: unknown): unknown {
  if (!types.isDate(value)) return Buffer.prototype.toJSON
  // Find the `Date.prototype` of the value's realm.
  let base = value
  while (!isPlain(base)) base = Object.getPrototypeOf(base)
  return base.toJSON
}

export function isPlain(value: object): boolean {
  const prototype = Object.getPrototypeOf(value)
  // The `Object.prototype` of any realm has no prototype.
  return prototype === null || Object.getPrototypeOf(prototype) === null
}

function isIterator(value: object): boolean {
  return Symbol.asyncIterator in value || (Symbol.iterator in value && 'next' in value)
}

/** Has only the name and the message. The stack and a hidden cause stay with the sender. */
function bareError({ name, message }: Error): Error {
  const copy: Error = new (ERROR_TAGS.has(name) ? Reflect.get(globalThis, name) : Error)(message)
  if (copy.name !== name) define(copy, 'name', String(name), false)
  define(copy, 'stack', undefined, false)
  return copy
}

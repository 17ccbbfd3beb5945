/** Finds the parts of a state that would not load back. */
import { types } from 'node:util'
import { isJson } from '../../../messaging/codecs/value.js'
import { isEqual, isPartOf, isSameValue } from './differences.js'
import { isInvalidDate, isPlainDate } from './json-dates.js'
import { isForeign } from './shared-objects.js'
import { type Fields, isCollection, isObject, isPlainObject, objectsIn } from './values.js'

export interface Loss {
  readonly path: string[]
  /** Describes a value that would change. Undefined if the field would be dropped. */
  readonly value?: string
}

export const INVALID_DATE = 'an invalid date'
const LOSSES_MAX = 16

/** Speed: the common case in one walk. True if JSON loses nothing, and no part is a date or foreign. */
export function isOwnJson(value: unknown): boolean {
  if (!isObject(value)) return isJson(value, 0)
  if (typeof value['toJSON'] === 'function' || isForeign(value)) return false
  if (Array.isArray(value)) {
    for (let i = 0; i < value.length; i += 1) if (!isOwnJson(value[i])) return false
    return Object.values(value).length === value.length
  }
  if (Object.getPrototypeOf(value) !== Object.prototype) return false
  for (const key in value) {
    const child = value[key]
    if (typeof child === 'string' || Number.isFinite(child) || child === undefined) continue
    if (!isOwnJson(child)) return false
  }
  return true
}

/** The first value that JSON with date marks changes. An undefined property counts as absent. */
export function lostInJson(value: unknown): Loss | undefined {
  if (!isObject(value)) return isJson(value, 0) ? undefined : { path: [], value: describe(value) }
  if ('getTime' in value && isPlainDate(value))
    return Number.isNaN(value.getTime()) ? { path: [], value: INVALID_DATE } : undefined
  const isArray = Array.isArray(value)
  // Only `toJSON` can hide a cycle from the encoder, which has run before.
  if (typeof value['toJSON'] === 'function' || !(isArray || isPlainObject(value)))
    return { path: [], value: describe(value) }
  const children = Object.values(value)
  if (isArray && children.length !== value.length)
    return { path: [], value: 'an array with holes or named properties' }
  for (let i = 0; i < children.length; i += 1) {
    const loss = children[i] === undefined && !isArray ? undefined : lostInJson(children[i])
    if (loss === undefined) continue
    loss.path.unshift(Object.keys(value)[i]!)
    return loss
  }
  return undefined
}

/**
 * Compares a state with the result of loading it. A schema may transform plain values and resize arrays. It may
 * not omit a field, and it must restore what the encoding has changed.
 */
export function compareLoaded(written: unknown, loaded: unknown): Pick<Comparison, 'losses' | 'isConverted'> {
  const comparison = new Comparison()
  comparison.compare(written, loaded)
  return comparison
}

class Comparison {
  readonly losses: Loss[] = []
  /** True if a written value loads as another one. Defaults and trimming do not count. */
  isConverted = false
  readonly #path: string[] = []
  /** The structured encoding allows cycles. */
  readonly #ancestors: object[] = []

  compare(written: unknown, loaded: unknown): void {
    if (Object.is(written, loaded) || this.losses.length >= LOSSES_MAX) return
    if (!isObject(written)) {
      this.isConverted ||= typeof written !== 'string' || written.trim() !== loaded
      const isRestored =
        written === undefined ? loaded !== null : typeof written === 'bigint' && typeof loaded === 'bigint'
      if (!isJson(written, 0) && !isRestored) this.#changed(written)
    } else if (!this.#ancestors.includes(written)) {
      this.#ancestors.push(written)
      this.#compareObject(written, loaded)
      this.#ancestors.pop()
    }
  }

  #compareObject(written: object, loaded: unknown): void {
    if (Array.isArray(written)) {
      if (Array.isArray(loaded)) this.#compareItems(written, loaded)
      else this.isConverted = true
    } else if (isPlainObject(written) || hasOnlyFields(written)) {
      if (isObject(loaded) && !(Symbol.iterator in loaded)) this.#compareFields(written as Fields, loaded)
      else this.isConverted = true
    } else if (isInvalidDate(written) || !isSameKind(written, loaded)) this.#changed(written)
    else if (types.isMap(written) || types.isSet(written)) {
      const [before, after] = [[...written.values()], [...(loaded as Set<unknown>).values()]]
      if (before.length > 0 && after.length === 0) this.#changed(written)
      else this.#compareItems(before, after)
      if (types.isMap(written) && types.isMap(loaded))
        for (const key of written.keys()) this.isConverted ||= !isObject(key) && !loaded.has(key)
    } else this.isConverted ||= !isSameValue(written, loaded)
  }

  #compareFields(written: Fields, loaded: Fields): void {
    for (const key of Object.keys(written)) {
      if (written[key] === undefined) continue
      const isPresent = key in Object.prototype ? Object.hasOwn(loaded, key) : key in loaded
      if (isPresent && (loaded[key] !== undefined || isBlank(written[key])))
        this.#compareAt(key, written[key], loaded[key])
      else if (this.losses.length < LOSSES_MAX) this.losses.push({ path: [...this.#path, key] })
    }
  }

  #compareItems(written: readonly unknown[], loaded: readonly unknown[]): void {
    if (written.length !== loaded.length) return this.#compareEnds(written, loaded)
    const known = this.losses.length
    for (let i = 0; i < written.length; i += 1) this.#compareAt(`${i}`, written[i], loaded[i])
    // A transform may have sorted the items, so a field or a kind of value is lost only if it has become rarer.
    for (const loss of this.losses.splice(known))
      if (loss.value === INVALID_DATE || countOf(loss, loaded) < Math.max(1, countOf(loss, written)))
        this.losses.push(loss)
  }

  /** The positions in a resized array do not correspond. New items are usually at an end. */
  #compareEnds(written: readonly unknown[], loaded: readonly unknown[]): void {
    this.isConverted = true
    const has = (item: object, at: number) => [written[at], ...written].some((one) => isEqual(one, item))
    for (const [at, item] of [
      [0, loaded[0]],
      [written.length - 1, loaded.at(-1)],
    ] as const)
      if (isObject(item) && isPartOf(item, written[at]) && !has(item, at))
        this.#compareAt(`${at}`, written[at], item)
  }

  #compareAt(key: string, written: unknown, loaded: unknown): void {
    this.#path.push(key)
    this.compare(written, loaded)
    this.#path.pop()
  }

  #changed(value: unknown): void {
    this.losses.push({ path: [...this.#path], value: describe(value) })
  }
}

/** Counts the fields or values like the lost one. */
function countOf({ path, value }: Loss, items: readonly unknown[]): number {
  const key = path.at(-1)!
  const parts = [...objectsIn(items)]
  const fields = parts.filter((part) => Object.hasOwn(part, key)).map((part) => part[key])
  if (value === undefined) return fields.filter((field) => field !== undefined).length
  const candidates = /^\d+$/.test(key) ? parts : fields.filter(isObject)
  return candidates.filter((one) => describe(one) === value && !(isCollection(one) && one.size === 0)).length
}

/** Transforms commonly turn these values into `undefined`. */
export function isBlank(value: unknown): boolean {
  if (Array.isArray(value) || isPlainObject(value)) return Object.keys(value).length === 0
  return !(typeof value === 'string' ? value.trim() : value)
}

/** An instance of a class without methods loses nothing as a plain object. */
function hasOnlyFields(value: object): boolean {
  const prototype = Object.getPrototypeOf(value)
  return Reflect.ownKeys(prototype).length === 1 && isPlainObject(prototype)
}

/** Compares names, because a decoder may create the objects of another realm. */
function isSameKind(written: object, loaded: unknown): boolean {
  if (!isObject(loaded)) return false
  if (types.isNativeError(loaded)) return true
  if (types.isUint8Array(written)) return types.isUint8Array(loaded)
  return written.constructor?.name === loaded.constructor?.name
}

function describe(value: unknown): string {
  if (isInvalidDate(value)) return INVALID_DATE
  if (isPlainObject(value)) return 'an object with a method toJSON'
  if (typeof value === 'object') return `an instance of ${value?.constructor?.name}`
  return typeof value === 'number' || value === undefined ? String(value) : `a ${typeof value}`
}

/** Finds the parts of a state that would not load back. */
import { types } from 'node:util'
import { type Fields, isObject, isPlainObject } from './values.js'

export interface Loss {
  readonly path: string[]
  /** Describes a value that would change. Undefined if the field would be dropped. */
  readonly value?: string
}

const LOSSES_MAX = 16

/** The first value that JSON changes. An undefined property counts as absent. */
export function lostInJson(value: unknown): Loss | undefined {
  if (!isObject(value)) return isJsonPrimitive(value) ? undefined : { path: [], value: describe(value) }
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
export function lossesBetween(written: unknown, loaded: unknown): Loss[] {
  const comparison = new Comparison()
  comparison.compare(written, loaded)
  return comparison.losses
}

class Comparison {
  readonly losses: Loss[] = []
  readonly #path: string[] = []
  /** The structured encoding allows cycles. */
  readonly #ancestors: object[] = []

  compare(written: unknown, loaded: unknown): void {
    if (Object.is(written, loaded) || this.losses.length >= LOSSES_MAX) return
    if (!isObject(written)) {
      if (
        !isJsonPrimitive(written) &&
        (written !== undefined || loaded === null) &&
        !areBigints(written, loaded)
      )
        this.#changed(written)
    } else if (!this.#ancestors.includes(written)) {
      this.#ancestors.push(written)
      this.#compareObject(written, loaded)
      this.#ancestors.pop()
    }
  }

  #compareObject(written: object, loaded: unknown): void {
    if (Array.isArray(written)) {
      if (Array.isArray(loaded)) this.#compareItems(written, loaded)
    } else if (isPlainObject(written) || hasOnlyFields(written)) {
      if (isObject(loaded) && !(Symbol.iterator in loaded)) this.#compareFields(written as Fields, loaded)
    } else if (!isSameKind(written, loaded)) this.#changed(written)
    else if (types.isMap(written) || types.isSet(written)) {
      const [before, after] = [[...written.values()], [...(loaded as Set<unknown>).values()]]
      if (before.length > 0 && after.length === 0) this.#changed(written)
      else this.#compareItems(before, after)
    }
  }

  #compareFields(written: Fields, loaded: Fields): void {
    for (const key of Object.keys(written)) {
      if (written[key] === undefined) continue
      if (key in Object.prototype ? Object.hasOwn(loaded, key) : key in loaded)
        this.#compareAt(key, written[key], loaded[key])
      else if (this.losses.length < LOSSES_MAX) this.losses.push({ path: [...this.#path, key] })
    }
  }

  #compareItems(written: readonly unknown[], loaded: readonly unknown[]): void {
    if (written.length !== loaded.length) return
    const known = this.losses.length
    for (let i = 0; i < written.length; i += 1) this.#compareAt(`${i}`, written[i], loaded[i])
    // A transform may have sorted the items, so a field counts as dropped only if it has become rarer.
    for (const loss of this.losses.splice(known)) {
      const key = loss.path.at(-1)!
      if (loss.value !== undefined || countKey(loaded, key) < countKey(written, key)) this.losses.push(loss)
    }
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

function countKey(value: unknown, key: string, seen = new Set<object>()): number {
  if (!isObject(value) || ArrayBuffer.isView(value) || seen.has(value)) return 0
  seen.add(value)
  const children = types.isMap(value) || types.isSet(value) ? value.values() : Object.values(value)
  let count = Object.hasOwn(value, key) && value[key] !== undefined ? 1 : 0
  for (const child of children) count += countKey(child, key, seen)
  return count
}

function isJsonPrimitive(value: unknown): boolean {
  return typeof value === 'string' || typeof value === 'boolean' || value === null || Number.isFinite(value)
}

function areBigints(written: unknown, loaded: unknown): boolean {
  return typeof written === 'bigint' && typeof loaded === 'bigint'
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
  if (isPlainObject(value)) return 'an object with a method toJSON'
  if (typeof value === 'object') return `an instance of ${value?.constructor?.name}`
  return typeof value === 'number' || value === undefined ? String(value) : `a ${typeof value}`
}

/**
 * Keeps two states from sharing an object. A handler can assign a part of the declared initial object, or of the
 * result of a `state` function. Such a part is *foreign*, and the next capture replaces it with a copy.
 */
import { types } from 'node:util'
import { copyOf, type Fields, isCollection, isCopied, isObject, isPlainObject, mutatorsOf } from './values.js'

const QUICK_DEPTH_MAX = 32

/** The parts of the results of `state` functions. They are not frozen, because the application may change them. */
const lent = new WeakSet<object>()
let hasLent = false
/** The class instances that belong to a state. */
const claimed = new WeakSet<object>()

export function isForeign(value: object): boolean {
  return !Object.isExtensible(value) || (hasLent && lent.has(value))
}

/** Visits each object below `root` once, and enters it unless `visit` returns false. */
function visitObjects(root: object, visit: (part: object) => boolean): void {
  const parts = new Set([root])
  for (const part of parts) {
    if (!visit(part) || ArrayBuffer.isView(part)) continue
    const children = isCollection(part) ? [...part.keys(), ...part.values()] : Object.values(part)
    for (const child of children) if (isObject(child)) parts.add(child)
  }
}

function refuseChange(): never {
  throw new TypeError('the declared initial state is frozen. Modify a copy, such as structuredClone(initial)')
}

export function freezeInitial(initial: object): void {
  visitObjects(initial, (part) => {
    if (!isCopied(part)) return false
    if (isCollection(part))
      for (const name of mutatorsOf(part)) Reflect.defineProperty(part, name, { value: refuseChange })
    // The items of a typed array cannot be frozen.
    if (ArrayBuffer.isView(part)) Object.preventExtensions(part)
    else Object.freeze(part)
    return true
  })
}

export function lend(result: object): void {
  hasLent = true
  visitObjects(result, (part) => isCopied(part) && Boolean(lent.add(part)))
}

/** Records the class instances in `value`, which cannot be copied. Throws if one has been in a state before. */
export function claimInstances(value: unknown, source: string): void {
  const found: object[] = []
  const claim = (part: object, instance: object) => {
    if (!Object.isFrozen(part)) found.push(part)
    if (claimed.has(part))
      throw new TypeError(
        `${source} has returned an instance of ${instance.constructor?.name} that another state has, in whole or in part. skein cannot copy it, so return a new instance each time, or freeze it`,
      )
    // The fields of a class with `toJSON` may include caches and settings that all its instances share.
    return !('toJSON' in part)
  }
  visitObjects({ value }, (part) => {
    if (!isCopied(part)) visitObjects(part, (inner) => claim(inner, part))
    return isCopied(part)
  })
  for (const part of found) claimed.add(part)
}

/** Speed: it keeps no list of the visited objects, so it takes a cycle for a find. */
function mayHaveForeignPart(value: unknown, depth: number): boolean {
  if (!isObject(value)) return false
  if (depth > QUICK_DEPTH_MAX || isForeign(value)) return true
  if (Array.isArray(value)) {
    for (let i = 0; i < value.length; i += 1) if (mayHaveForeignPart(value[i], depth + 1)) return true
  } else if (Symbol.iterator in value && isCollection(value)) {
    for (const key of value.keys()) if (mayHaveForeignPart(key, depth + 1)) return true
    if (types.isMap(value))
      for (const item of value.values()) if (mayHaveForeignPart(item, depth + 1)) return true
  } else if (!ArrayBuffer.isView(value))
    for (const key in value) if (mayHaveForeignPart((value as Fields)[key], depth + 1)) return true
  return false
}

/** Replaces the foreign parts of a state with copies. */
export function copyForeignParts(state: object): void {
  if (!mayHaveForeignPart(state, 0)) return
  const isReplaced = (child: unknown) => isObject(child) && isForeign(child) && isCopied(child)
  const own = (child: unknown) => (isReplaced(child) ? copyOf(child) : child)
  visitObjects(state, (part) => {
    if (isCollection(part)) {
      const entries = [...part.entries()]
      if (!entries.some(([key, item]) => isReplaced(key) || isReplaced(item))) return true
      part.clear()
      for (const [key, item] of entries)
        if (types.isMap(part)) part.set(own(key), own(item))
        else part.add(own(item))
    } else if (
      Array.isArray(part) ||
      isPlainObject(part) ||
      !(ArrayBuffer.isView(part) || 'toJSON' in part)
    ) {
      for (const key of Object.keys(part)) {
        const child = (part as Fields)[key]
        if (isReplaced(child)) Reflect.set(part, key, copyOf(child))
      }
    } else return false
    return true
  })
}

/**
 * Keeps two states from sharing an object. A handler can assign a part of the declared initial object, or of the
 * result of a `state` function. Such a part is *foreign*, and the next capture replaces it with a copy.
 */
import { types } from 'node:util'
import { fieldsOf } from './differences.js'
import { copyOf, isCollection, isCopied, isObject, objectsIn, replaceMutators } from './values.js'

const QUICK_DEPTH_MAX = 32

/** The parts of the results of `state` functions. They are not frozen, because the application may change them. */
const lent = new WeakSet<object>()
let hasLent = false
/** The class instances that belong to a state. */
const claimed = new WeakSet<object>()

export function isForeign(value: object): boolean {
  return !Object.isExtensible(value) || (hasLent && lent.has(value))
}

/** Freezes all that `copyOf` copies. A change of a map or a set throws a `TypeError` with this message. */
export function freeze<T extends object>(root: T, message: string): T {
  const refuse = () => {
    throw new TypeError(message)
  }
  for (const part of objectsIn(root, isCopied)) {
    if (!isCopied(part)) continue
    // `Object.freeze` does not protect the entries.
    if (isCollection(part)) replaceMutators(part, () => refuse)
    // The items of a typed array cannot be frozen.
    if (ArrayBuffer.isView(part)) Object.preventExtensions(part)
    else Object.freeze(part)
  }
  return root
}

export function lend(result: object): void {
  hasLent = true
  objectsIn(result, (part) => isCopied(part) && Boolean(lent.add(part)))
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
  objectsIn({ value }, (part) => {
    if (!isCopied(part)) objectsIn(part, (inner) => claim(inner, part))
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
    for (const key in value) if (mayHaveForeignPart(value[key], depth + 1)) return true
  return false
}

/** Replaces the foreign parts of a state with copies. */
export function copyForeignParts(state: object): void {
  if (!mayHaveForeignPart(state, 0)) return
  const isReplaced = (child: unknown) => isObject(child) && isForeign(child) && isCopied(child)
  const own = (child: unknown) => (isReplaced(child) ? copyOf(child) : child)
  objectsIn(state, (part) => {
    if (isCollection(part)) {
      const entries = [...part.entries()]
      if (!entries.some(([key, item]) => isReplaced(key) || isReplaced(item))) return true
      part.clear()
      for (const [key, item] of entries)
        if (types.isMap(part)) part.set(own(key), own(item))
        else part.add(own(item))
      return true
    }
    const fields = fieldsOf(part)
    for (const [key, child] of Object.entries(fields ?? {}))
      if (isReplaced(child)) Reflect.set(part, key, copyOf(child))
    return fields !== undefined
  })
}

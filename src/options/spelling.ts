/**
 * Detects misspelled option and event names. Unlike `Reader`, it allows unrelated keys, because an
 * application may reuse one object for several calls or keep its own fields in it.
 */
import { InvalidOptionError, unknownOption } from './invalid-option.js'
import { intendedName, nearest } from './nearest.js'

/** Throws `ERR_SKEIN_INVALID_OPTION` if a key is clearly a misspelled option. */
export type Spelling = (options: unknown, prefix?: string) => void

/** The size limit of each check's cache of accepted keys. */
const CACHED_KEYS_MAX = 256

/** `joinCluster` options that resemble `role` and `seed`. They pass if the object has other unknown keys. */
const JOIN_OPTION_NAMES: readonly string[] = ['roles', 'seeds']

/** Creates a check from all option names of `T`. A correct key costs one set lookup. */
export function spellingOf<T>(names: Readonly<Record<keyof T, true>>): Spelling {
  const known = Object.keys(names)
  const harmless = new Set(known)
  const checkKey = (options: Readonly<Record<string, unknown>>, key: string, prefix: string): void => {
    const meant = intendedName(key, known)
    if (meant === undefined) {
      if (harmless.size < CACHED_KEYS_MAX) harmless.add(key)
      return
    }
    // The key is harmless if it has no value, or if the correct option is also set.
    if (options[key] === undefined || options[meant] !== undefined) return
    const hasOtherUnknownKeys = Object.keys(options).some((other) => other !== key && !known.includes(other))
    if (!(hasOtherUnknownKeys && JOIN_OPTION_NAMES.includes(key)))
      throw unknownOption(prefix, key, options[key], meant)
  }
  return (options, prefix = '') => {
    if (typeof options !== 'object') return
    for (const key in options)
      if (!harmless.has(key)) checkKey(options as Record<string, unknown>, key, prefix)
  }
}

/** Throws `ERR_SKEIN_INVALID_OPTION` for an unknown event type. */
export function refuseUnknownEvent(type: unknown, known: readonly string[]): void {
  if (known.includes(type as string)) return
  const near = typeof type === 'string' ? (intendedName(type, known) ?? nearest(type, known)) : undefined
  const expectation = near === undefined ? `one of ${known.join(', ')}` : `${near} (no event has this name)`
  throw new InvalidOptionError('type', type, expectation)
}

/** Like `refuseUnknownEvent`, but allows `error`, to which `once` and `on` of `node:events` subscribe. */
export function refuseUnknownListener(type: unknown, known: readonly string[]): void {
  if (type !== 'error') refuseUnknownEvent(type, known)
}

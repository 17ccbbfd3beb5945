/** Validators for cluster-specific option values: roles, versions, metadata and compatibility settings. */

import { type Check, integer, text } from '../../base/options/checks.js'
import { InvalidOptionError } from '../../base/options/invalid-option.js'
import { CORE_LIMITS } from '../../membership/model/limits.js'
import type { Metadata } from '../../membership/model/model.js'

export const role: Check<string> = text(CORE_LIMITS.roleBytesMax)

export const version = text(CORE_LIMITS.appVersionBytesMax)

/** Accepts a promise unchecked. Its value is validated when it resolves. */
export const appVersion: Check<string | PromiseLike<string>> = (value, path) => {
  const isPromise = typeof (value as Partial<PromiseLike<string>> | null)?.then === 'function'
  return isPromise ? (value as PromiseLike<string>) : version(value, path)
}

/** Validates each key and value of an object, and returns the entries sorted by key. */
function recordOf<T>(key: Check<string>, check: Check<T>): Check<readonly (readonly [string, T])[]> {
  return (value, path) => {
    if (typeof value !== 'object' || value === null || Array.isArray(value))
      throw new InvalidOptionError(path, value, 'an object')
    return Object.entries(value)
      .map(([name, item]) => [key(name, path), check(item, `${path}.${name}`)] as const)
      .sort(([a], [b]) => (a < b ? -1 : 1))
  }
}

/** Unlike a key, a metadata value may be empty. */
const metadataValue: Check<string> = (value, path) =>
  value === '' ? value : text(CORE_LIMITS.metadataValueBytesMax)(value, path)

const metadataPairs = recordOf(text(CORE_LIMITS.metadataKeyBytesMax), metadataValue)

export const metadata: Check<Metadata> = (value, path) => {
  const pairs = metadataPairs(value, path)
  const bytes = pairs.reduce((sum, [key, text]) => sum + Buffer.byteLength(key + text), 0)
  const { metadataPairsMax, metadataBytesMax } = CORE_LIMITS
  if (pairs.length > metadataPairsMax || bytes > metadataBytesMax) {
    const expectation = `at most ${metadataPairsMax} pairs and ${metadataBytesMax} bytes of keys and values`
    throw new InvalidOptionError(path, `${pairs.length} pairs, ${bytes} bytes`, expectation)
  }
  return pairs
}

const counts = recordOf(role, integer(1, CORE_LIMITS.membersMax))
const lines = recordOf(
  text(CORE_LIMITS.configurationLineBytesMax),
  text(CORE_LIMITS.configurationLineBytesMax),
)

export const roleCounts: Check<Readonly<Record<string, number>>> = (value, path) =>
  Object.fromEntries(counts(value, path))

export const compatibility: Check<Readonly<Record<string, string>>> = (value, path) =>
  Object.fromEntries(lines(value, path))

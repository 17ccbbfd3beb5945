/** Reads an options object, rejects unknown keys and records each value's origin in `origins`, if given. */

import { checkOptions, isOptionsObject } from './argument.js'
import type { Check } from './checks.js'
import { refusal, refuseUnknownKeys } from './invalid-option.js'
import type { OptionOrigin } from './types.js'

/** Returns the option names of `T`. The compiler checks that the table is complete. */
export function namesOf<T>(names: Readonly<Record<keyof T, true>>): readonly string[] {
  return Object.keys(names)
}

export class Reader {
  readonly #source: Record<string, unknown>
  readonly #prefix: string
  readonly #origins: Map<string, OptionOrigin> | undefined

  constructor(given: unknown, prefix: string, known: readonly string[], origins?: Map<string, OptionOrigin>) {
    if (prefix === '') this.#source = checkOptions(given, known) as Record<string, unknown>
    else if (isOptionsObject(given)) {
      refuseUnknownKeys(given, known, prefix)
      this.#source = given as Record<string, unknown>
    } else throw refusal(prefix.slice(0, -1), given, 'an object')
    this.#prefix = prefix
    this.#origins = origins
  }

  /** Treats undefined as absent, so that callers can forward optional values. */
  given(key: string): boolean {
    return this.#source[key] !== undefined
  }

  /** Passes a missing value to `check` too, so that the error says what is expected. */
  required<T>(key: string, check: Check<T>): T {
    this.#origins?.set(this.#prefix + key, 'given')
    return check(this.#source[key], this.#prefix + key)
  }

  /** The caller must supply a valid `fallback`: it is not checked. */
  optional<T, U = T>(key: string, check: Check<T>, fallback: U, origin: OptionOrigin = 'default'): T | U {
    if (this.given(key)) return this.required(key, check)
    this.#origins?.set(this.#prefix + key, origin)
    return fallback
  }

  /** Returns a reader for a nested object. A missing object counts as empty. */
  nested(key: string, known: readonly string[]): Reader {
    return new Reader(this.#source[key] ?? {}, `${this.#prefix}${key}.`, known, this.#origins)
  }
}

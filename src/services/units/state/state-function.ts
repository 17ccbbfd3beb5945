/**
 * Calls a `state` function. The instance gets a copy of the result, and no change flows in either direction: the
 * result may be a constant, through which one entity's data would reach another.
 */

import { InvalidOptionError } from '../../../base/options/invalid-option.js'
import type { Logger } from '../../../base/options/types.js'
import { isThenable } from '../../../messaging/bytes.js'
import { textOf } from '../../../messaging/failures.js'
import { DeclaredFields, sourceDigestOf, splitDigests } from './declared-fields.js'
import type { Path } from './differences.js'
import { lend } from './shared-objects.js'
import { invalidState } from './state-format.js'
import { UNCHANGED } from './state-upgrade.js'
import { copyOf, type Fields, isObject } from './values.js'

export class StateFunction {
  /** See `DeclaredFields`. They are those of the first result. */
  objectPaths: readonly Path[] | undefined
  readonly #source: string
  readonly #sourceDigest: string
  /** The digests that all results have had. They show a field that was added outside the function's own text. */
  #common: readonly string[] | undefined

  constructor(
    private readonly compute: (id: string) => unknown,
    private readonly logger: Logger,
  ) {
    this.#source = String(compute)
    this.#sourceDigest = sourceDigestOf(this.#source)
  }

  async call(id: string): Promise<DeclaredFields> {
    const { compute } = this
    const returned = compute(id)
    // Safety: a function may reuse its result, so a synchronous one is copied before any other call.
    const result = checkState(isThenable(returned) ? await returned : returned)
    const fields = new DeclaredFields(copyOf(result), this.#source, result !== returned)
    lend(result)
    this.objectPaths ??= fields.objectPaths
    const digests = new Set(splitDigests(fields.digests))
    this.#common = (this.#common ?? [...digests]).filter((digest) => digests.has(digest))
    return fields
  }

  /** Calls the function for a stored state, unless the `declared` digests of its record cover every known field. */
  async callAgain(
    id: string,
    owner: string,
    declared: string | undefined,
  ): Promise<DeclaredFields | undefined> {
    const known = new Set(splitDigests(declared ?? ''))
    const hasChanged = (this.#common ?? [this.#sourceDigest]).some((digest) => !known.has(digest))
    if (declared !== undefined && hasChanged)
      return this.call(id).catch((error) => {
        const what = `the state function has changed, so skein calls it to find the fields that the stored state of ${owner} lacks. It has failed`
        throw invalidState(`${what}: ${textOf(error)}. ${UNCHANGED} it returns a value for this id`, error)
      })
    if (declared !== undefined && this.#common !== undefined) return undefined
    // Nothing shows that a field is missing, so the stored state must not depend on this call.
    return this.call(id).catch((err) => {
      this.logger.warn(
        { unit: owner, err },
        `the state function has failed, so ${owner} loads as it was stored`,
      )
      return undefined
    })
  }
}

export function checkState(state: unknown): Fields {
  if (isObject(state)) return state
  throw new InvalidOptionError('state', state, 'an object that handlers modify, such as { count: 0 }')
}

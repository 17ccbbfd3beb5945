/**
 * Calls a `state` function. The instance gets a copy of the result, and no change flows in either direction: the
 * result may be a constant, through which one entity's data would reach another.
 */
import { isThenable } from '../../../messaging/bytes.js'
import { needsAction } from '../../../options/default-logger.js'
import { InvalidOptionError } from '../../../options/invalid-option.js'
import type { Logger } from '../../../options/types.js'
import { copyOf, type Fields, isObject } from './values.js'

/** The live states of the declarations that have a function. */
const used = new WeakSet<object>()

export function markAsUsed(state: object): void {
  used.add(state)
}

export class StateFunction {
  #hasWarnedOfSharing = false

  constructor(
    private readonly name: string,
    private readonly compute: (id: string) => unknown,
    private readonly logger: Logger,
  ) {}

  async call(id: string): Promise<object> {
    const { compute } = this
    const returned = compute(id)
    // Safety: a function may reuse its result, so a synchronous one is copied before any other call.
    const result = checkState(isThenable(returned) ? await returned : returned)
    const state = copyOf(result)
    // An instance of a class cannot be copied.
    if (state === result && used.has(result) && !Object.isFrozen(result)) this.#warnOfSharing()
    return state
  }

  #warnOfSharing(): void {
    if (this.#hasWarnedOfSharing) return
    this.#hasWarnedOfSharing = true
    needsAction(this.logger, 'SKEIN_SHARED_STATE', this.name).warn(
      { unit: this.name },
      `the state function of ${this.name} has returned a class instance that has already been a state. skein cannot copy it, so the data of one entity can reach another. Return a new instance each time`,
    )
  }
}

export function checkState(state: unknown): Fields {
  if (isObject(state)) return state
  throw new InvalidOptionError('state', state, 'an object that handlers modify, such as { count: 0 }')
}

/**
 * Calls a `state` function. The instance gets a copy of the result, and no change ever flows back: the result may
 * be a constant, through which one entity's data would reach another.
 *
 * A timer that the function has started holds the result, not the copy. Its changes are forwarded to the state if:
 * - the function is synchronous, and has called the global `setTimeout` or `setInterval`, and
 * - no other instance has got the same object.
 *
 * Any other change of a result may be that of a default or a cached row, so it only causes a warning.
 */

import { types } from 'node:util'
import { isThenable } from '../../../messaging/bytes.js'
import { needsAction } from '../../../options/default-logger.js'
import { InvalidOptionError } from '../../../options/invalid-option.js'
import type { Logger } from '../../../options/types.js'
import { noticingTimers } from '../../../platform/timer-calls.js'
import { isEqual } from './differences.js'
import { copyOf, defineField, type Fields, isObject, isPlainObject, restoreInto } from './values.js'

/** Observes the object that a `state` function has returned. */
export interface ResultWatch {
  /** Applies its new changes to `state`, if they are forwarded. Returns true if it had any. */
  forwardTo(state: object): boolean
}

/** Speed: after this many looks, a result that is not forwarded is compared only once in as many. */
const COMPARISON_STRIDE = 16

/** The objects that a function has returned, or that are live states. True if one has had a second use. */
const isShared = new WeakMap<object, boolean>()

/** The content of each result that is not forwarded. It is freed with the result. */
const originals = new WeakMap<object, object>()

/** Safety: a function may return the live state of another entity, whose changes must not be forwarded. */
export function markAsUsed(object: object): void {
  isShared.set(object, isShared.has(object))
}

export class StateFunction {
  #hasWarned = false
  #hasWarnedOfSharing = false

  constructor(
    private readonly name: string,
    private readonly compute: (id: string) => unknown,
    private readonly logger: Logger,
  ) {}

  async call(id: string): Promise<{ value: object; watch?: ResultWatch }> {
    const { compute } = this
    const { returned, hasStartedTimer } = noticingTimers(() => compute(id))
    const isSync = !isThenable(returned)
    const result = checkState(isSync ? returned : await returned)
    const value = copyOf(result)
    // An instance of a class cannot be copied.
    if (value === result) {
      if (isShared.has(result) && !Object.isFrozen(result)) this.#warnOfSharing()
      return { value }
    }
    markAsUsed(result)
    if (isShared.get(result) || Object.isFrozen(result)) return { value }
    if (!isSync || !hasStartedTimer)
      return this.#hasWarned ? { value } : { value, watch: this.#warningWatch(result) }
    this.#warn('has started a timer, which cannot see the changes of handlers')
    return { value, watch: forwardingWatch(result) }
  }

  #warningWatch(result: object): ResultWatch {
    // Only an object that other code still holds can change.
    const reference = new WeakRef(result)
    originals.set(result, copyOf(result))
    let looks = 0
    return {
      forwardTo: () => {
        if (this.#hasWarned || (++looks > COMPARISON_STRIDE && looks % COMPARISON_STRIDE !== 0)) return false
        const current = reference.deref()
        if (current !== undefined && !isShared.get(current) && !isEqual(current, originals.get(current)))
          this.#warn(
            'has returned an object that was modified later, and that change has not reached the state',
          )
        return false
      },
    }
  }

  #warnOfSharing(): void {
    if (this.#hasWarnedOfSharing) return
    this.#hasWarnedOfSharing = true
    needsAction(this.logger, 'SKEIN_SHARED_STATE', this.name).warn(
      { unit: this.name },
      `the state function of ${this.name} has returned a class instance that has already been a state. skein cannot copy it, so the data of one entity can reach another. Return a new instance each time`,
    )
  }

  #warn(what: string): void {
    if (this.#hasWarned) return
    this.#hasWarned = true
    needsAction(this.logger, 'SKEIN_STATE_FUNCTION', this.name).warn(
      { unit: this.name },
      `the state function of ${this.name} ${what}. The state is a copy of the returned object. If a timer or a listener needs the state, create it in the start hook`,
    )
  }
}

export function checkState(state: unknown): Fields {
  if (isObject(state)) return state
  throw new InvalidOptionError('state', state, 'an object that handlers modify, such as { count: 0 }')
}

function forwardingWatch(result: object): ResultWatch {
  detachNested(result)
  let forwarded = copyOf(result)
  return {
    forwardTo(state) {
      if (isShared.get(result) || isEqual(result, forwarded)) return false
      const before = forwarded
      forwarded = copyOf(result)
      if (isPlainObject(result)) mergeFields(before as Fields, result, state as Fields, new Set())
      else if (isEqual(state, before)) restoreInto(state, copyOf(result))
      return true
    },
  }
}

/** Safety: a nested object may belong to a template or to another entity, so a copy replaces it. */
function detachNested(result: object): void {
  const copies = new Map<unknown, unknown>([[result, result]])
  if (types.isMap(result)) restoreInto(result, copyOf(new Map(result), copies))
  else if (types.isSet(result)) restoreInto(result, copyOf(new Set(result), copies))
  else
    for (const key of Object.keys(result)) {
      const { value } = Object.getOwnPropertyDescriptor(result, key)!
      if (isObject(value)) Reflect.defineProperty(result, key, { value: copyOf(value, copies) })
    }
}

/** Safety: a field that a handler has changed keeps its value, which may have been acknowledged. */
function mergeFields(before: Fields, after: Fields, state: Fields, seen: Set<object>): void {
  if (seen.has(after)) return
  seen.add(after)
  for (const key of new Set([...Object.keys(before), ...Object.keys(after)])) {
    const [old, next, own] = [before, after, state].map((one) =>
      Object.hasOwn(one, key) ? one[key] : undefined,
    )
    if (isPlainObject(old) && isPlainObject(next) && isPlainObject(own)) mergeFields(old, next, own, seen)
    else if (isEqual(old, next) || !isEqual(old, own)) continue
    else if (Object.hasOwn(after, key)) defineField(state, key, copyOf(next))
    else Reflect.deleteProperty(state, key)
  }
}

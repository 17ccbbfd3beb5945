/** Adapts the `handle` of a declaration with a `state`. All instances share the result, as a method. */

import { refuseGenerator } from '../../../base/options/generator.js'
import { InvalidOptionError } from '../../../base/options/invalid-option.js'
import { andThen, type NowOrLater } from '../../../base/platform/now-or-later.js'
import { noteHandler } from '../../../messaging/turns/running-turn.js'
import { wrapHandler } from '../delivery/in-place.js'
import type { Turn } from '../turns/turn.js'
import type { UnitAnswer } from '../unit.js'
import type { TurnResult } from './held-response.js'
import type { LiveState } from './live-state.js'
import { readOnlyTest } from './read-only.js'

export interface HandlerScope<Context> {
  readonly state: LiveState
  readonly context: Context
}

export function typedHandler<Context>(
  handle: (state: object, bytes: Uint8Array, context: Context) => NowOrLater<UnitAnswer>,
): (bytes: Uint8Array, turn: Turn) => NowOrLater<TurnResult> {
  if (typeof handle !== 'function')
    throw new InvalidOptionError(
      'handle',
      handle,
      'dispatch(on(type, (value, state) => response), ...), in the same options as state',
    )
  refuseGenerator(handle, 'handle')
  noteHandler(handle)
  const readsOnly = readOnlyTest(handle)
  return wrapHandler(
    handle,
    (inner) =>
      function (this: HandlerScope<Context>, borrowed: Uint8Array, turn: Turn) {
        const { state, context } = this
        const isReadOnly = readsOnly(borrowed)
        const prepared = state.prepare(isReadOnly)
        const bytes = prepared instanceof Promise ? new Uint8Array(borrowed) : borrowed
        return andThen(prepared, (value) =>
          state.respond(turn, () => inner(value, bytes, context), isReadOnly),
        )
      },
  )
}

/** Resolves the deadline and the cancellation of a call from its options, its message type and its `parent`. */

import { SkeinError } from '../../base/errors.js'
import { isHandlerContext } from '../../base/options/argument.js'
import { redacted, refusal } from '../../base/options/invalid-option.js'
import { forgetAbort, whenAborted } from '../../base/options/signals.js'
import { type CallOptions, copyOptions } from '../call-options.js'
import { callTimeout } from '../check-options.js'
import { about } from '../failures.js'
import { MESSAGING_LIMITS } from '../limits.js'
import { CURRENT_TURN, TIME_LEFT } from '../message-context.js'
import type { ParentContext } from '../types.js'

interface Parent extends ParentContext {
  readonly [TIME_LEFT]?: () => number
  readonly [CURRENT_TURN]?: { readonly request: Parent | undefined }
}

/** What a message type declares for its calls. */
export interface CallDefaults {
  readonly topic: string
  readonly timeoutMs?: number | undefined
  readonly idempotent?: boolean | undefined
}

/**
 * Applies the defaults of a message type, makes `timeoutMs` a valid delay for a timer, and replaces `parent` with
 * the `timeoutMs` and `signal` that it stands for. Validate the options first. Throws `ERR_SKEIN_TIMEOUT` if no
 * time is left.
 */
export function resolveCall<Options extends CallOptions>(
  options: Options,
  to: string | CallDefaults,
): Options {
  const type: CallDefaults = typeof to === 'string' ? { topic: to } : to
  const { topic } = type
  const givenMs = options.timeoutMs ?? type.timeoutMs
  const timeoutMs = givenMs === undefined ? undefined : callTimeout(givenMs, 'timeoutMs')
  if (timeoutMs === 0) throw expired(topic, 'its timeoutMs is 0')
  const idempotent = options.idempotent ?? type.idempotent
  const isResolved = timeoutMs === options.timeoutMs && idempotent === options.idempotent
  if (isResolved && (options.parent === undefined || options.parent === null)) return options
  const parent = parentOf(options.parent)
  const own = copyOptions<CallOptions>(options)
  own.parent = undefined
  own.timeoutMs = timeoutMs
  own.idempotent = idempotent
  if (parent === undefined) return own as Options
  const leftMs = timeLeftOf(parent)
  if (leftMs <= 0) throw expired(topic, 'the deadline of its parent has passed')
  if (Number.isFinite(leftMs))
    own.timeoutMs = Math.min(leftMs, own.timeoutMs ?? MESSAGING_LIMITS.timeoutMsMax)
  const { signal } = parent
  own.signal = own.signal ? (new EitherSignal(own.signal, signal) as unknown as AbortSignal) : signal
  return own as Options
}

/**
 * Validates the option `parent`, and returns the context to follow. The context of a unit or entity stands for
 * the request that it is handling, if any.
 */
export function parentOf(given: Parent | undefined): Parent | undefined {
  if (given === undefined || given === null) return undefined
  if (!isHandlerContext(given) || typeof given.signal?.addEventListener !== 'function')
    throw refusal(
      'parent',
      redacted(given),
      "a handler's context, which the handler gets after the value. For a lock, pass { signal }. In a subscriber, omit parent",
    )
  return given[CURRENT_TURN] === undefined ? given : given[CURRENT_TURN].request
}

/** The whole milliseconds until the parent's caller has certainly timed out. It can be negative or infinite. */
export function timeLeftOf(parent: Parent): number {
  return Math.ceil(parent[TIME_LEFT]?.() ?? parent.remainingMs?.() ?? Number.POSITIVE_INFINITY)
}

function expired(topic: string, why: string): SkeinError {
  const text = `${JSON.stringify(topic)} was not sent, because ${why}`
  return about(new SkeinError('ERR_SKEIN_TIMEOUT', text), undefined, topic, false)
}

/**
 * The part of a signal that `whenAborted` uses. Unlike `AbortSignal.any`, it accepts polyfills, and leaves nothing
 * on a long-lived signal when the call has ended.
 */
class EitherSignal {
  readonly #signals: readonly AbortSignal[]
  #fire = () => {}

  constructor(...signals: AbortSignal[]) {
    this.#signals = signals
  }

  get aborted(): boolean {
    return this.#signals.some(({ aborted }) => aborted)
  }

  get reason(): unknown {
    return this.#signals.find(({ aborted }) => aborted)?.reason
  }

  addEventListener(_type: 'abort', listener: () => void): void {
    this.#fire = () => listener.call(this)
    for (const signal of this.#signals) whenAborted(signal, this.#fire)
  }

  removeEventListener(): void {
    for (const signal of this.#signals) forgetAbort(signal, this.#fire)
  }
}

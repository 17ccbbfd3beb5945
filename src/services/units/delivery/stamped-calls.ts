/** Makes and repeats the attempts of a message that has a [stamp](stamp.ts), on members and clients. */
import { isSkeinError, SkeinError } from '../../../base/errors.js'
import { InvalidOptionError } from '../../../base/options/invalid-option.js'
import type { ShellClock } from '../../../base/time/clock.js'
import { backoffMs } from '../../../base/time/delays.js'
import type { Payload } from '../../../messaging/bytes.js'
import type { MessageType } from '../../../messaging/codecs/message-type.js'
import { about, type RequestDeclined } from '../../../messaging/failures.js'
import type { MessageHeaders, StoredContext } from '../../../messaging/headers.js'
import { textOfAddressee, topicOf } from '../unit-names.js'
import * as errors from './errors.js'
import { DELIVERY_LIMITS } from './limits.js'
import { PendingMessage, type Recipient } from './pending-message.js'
import { cutIn, declined, reasonIn, type Stamp, verdictOf } from './stamp.js'

export interface AttemptOptions {
  readonly timeoutMs?: number | undefined
  readonly idempotent?: boolean | undefined
  readonly signal?: AbortSignal | undefined
  readonly headers?: MessageHeaders | undefined
}

/** The part of `UnitMessages` that makes attempts. */
export interface Courier {
  readonly clock: ShellClock
  submit(message: PendingMessage, payload: unknown, options?: AttemptOptions): void
  /** Waits, but no longer than until the signal aborts or the node closes. */
  pause(ms: number, signal?: AbortSignal): Promise<void>
}

export interface StampedCall {
  readonly to: Recipient
  readonly type: MessageType | undefined
  readonly payload: Payload
  readonly key: string | undefined
  /** Defined once the async context of its handler is gone. */
  readonly storedContext?: StoredContext | undefined
  /** Covers all attempts so far. */
  maybeHandled: boolean
}

export interface Stamper {
  /** Called as an attempt leaves. */
  stamp(isResend: boolean): Stamp | RequestDeclined
  /** E13: the recipient has taken a later cut. */
  takeCut?(cut: number): void
}

/** Sends the message once. The buffer may resend it to another owner. */
export function attempt(
  courier: Courier,
  call: StampedCall,
  stamper: Stamper,
  options: AttemptOptions,
  isOneWay = false,
): Promise<Uint8Array> {
  const startMs = courier.clock.nowMs()
  return new Promise((resolve, reject) => {
    const onFailed = (error: unknown, maybeHandled: boolean) => {
      const isBehind = verdictOf(error) === 'cut'
      // That verdict replaces the response of a stored message, so the next attempt finds its receipt.
      call.maybeHandled ||= maybeHandled || isBehind
      if (!isBehind) return reject(error)
      stamper.takeCut?.(cutIn(error as Error))
      const timeoutMs =
        options.timeoutMs && Math.max(1, Math.floor(startMs + options.timeoutMs - courier.clock.nowMs()))
      resolve(attempt(courier, call, stamper, { ...options, timeoutMs }, isOneWay))
    }
    const message = new PendingMessage(call.to, call.type, resolve, onFailed, isOneWay, call.storedContext)
    message.stamp = (keepsReceipts) => {
      const isResend = message.maybeHandled || call.maybeHandled
      if (keepsReceipts) return stamper.stamp(isResend)
      // E16: an owner without the mark may have a receipt, which it does not read.
      const mustWait = keepsReceipts === undefined && (isResend || call.key !== undefined)
      return mustWait
        ? declined('later', 'its owner must be upgraded to keep receipts')
        : declined('noReceipts')
    }
    courier.submit(message, call.payload, options)
  })
}

/** Repeats the request after a lost connection, owner or save, until its deadline. */
export async function untilAnswered(
  courier: Courier,
  call: StampedCall,
  stamper: Stamper,
  { timeoutMs, signal, headers }: AttemptOptions & { readonly timeoutMs: number },
): Promise<Uint8Array> {
  const { clock } = courier
  const deadlineMs = clock.nowMs() + timeoutMs
  for (let retries = 0; ; retries += 1) {
    try {
      return await attempt(courier, call, stamper, { timeoutMs, signal, headers, idempotent: true })
    } catch (error) {
      const leftMs = () => Math.floor(deadlineMs - clock.nowMs())
      const isRepeated = isTransient(error) && leftMs() > 0
      if (isRepeated) await courier.pause(Math.min(leftMs(), retryPauseMs(retries)), signal)
      timeoutMs = leftMs()
      if (!isRepeated || timeoutMs <= 0) throw finalError(call, error)
    }
  }
}

export function retryPauseMs(retries: number): number {
  return backoffMs(DELIVERY_LIMITS.retryMinMs, DELIVERY_LIMITS.retryMaxMs, retries)
}

export function isTransient(error: unknown): boolean {
  if (verdictOf(error) === 'later' || isSkeinError(error, 'ERR_SKEIN_UNREACHABLE')) return true
  // The handler would leave the same invalid state again.
  const { code } = ((error as Error | undefined)?.cause ?? {}) as { code?: unknown }
  return errors.failedStepOf(error) === 'save' && code !== 'ERR_SKEIN_INVALID_STATE'
}

function finalError({ to, type, maybeHandled }: StampedCall, error: unknown): unknown {
  if (!isSkeinError(error)) return error
  if (verdictOf(error) !== 'later') return Object.assign(error, { maybeHandled })
  const text = `${textOfAddressee(to)} did not answer before the deadline: ${reasonIn(error)}. Try again later`
  const code = maybeHandled ? 'ERR_SKEIN_TIMEOUT' : 'ERR_SKEIN_UNREACHABLE'
  return about(
    new SkeinError(code, text, { retryable: true }),
    error.peer,
    type?.topic ?? topicOf(to),
    maybeHandled,
  )
}

/** E11: a request with a key, from anywhere but the outbox of a unit. */
export function requestWithKey(
  courier: Courier,
  call: StampedCall & { readonly key: string },
  options: AttemptOptions & { readonly timeoutMs: number },
): Promise<Uint8Array> {
  const { key, to, type } = call
  const stamp = (isResend: boolean): Stamp => ({
    kind: 'keyed',
    isResend,
    cut: 0,
    from: '',
    number: '',
    after: '',
    key,
    parking: '',
  })
  return untilAnswered(courier, call, { stamp }, options).catch((error) => {
    if (verdictOf(error) !== 'noReceipts') throw error
    const need = `a recipient that saves each message, but ${textOfAddressee(to)} has no state, or has autoSave: false`
    const refusal = new InvalidOptionError('idempotencyKey', key, need)
    throw about(refusal, undefined, type?.topic ?? topicOf(to), call.maybeHandled)
  })
}

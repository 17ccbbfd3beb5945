/**
 * Repeats a request to an arbiter's store until a server answers, all have failed permanently, or the
 * deadline passes.
 *
 * A slow attempt is not cancelled when the next one starts. So a slow server has the whole deadline, and a
 * silent server or a dead connection costs only a part of it.
 */
import { setMaxListeners } from 'node:events'
import { forgetAbort, whenAborted } from '../../base/options/signals.js'
import { backoffMs } from '../../base/time/delays.js'
import type { ErrorFactory } from '../../discovery/discovery.js'
import { FailedAttempt } from '../../discovery/http.js'
import { ARBITER_LIMITS } from './limits.js'

export interface RepeatableRequest<T> {
  readonly timeoutMs: number
  readonly errors: ErrorFactory
  /** The number of equivalent servers. The attempts go to them in turn. */
  readonly servers: number
  attempt(server: number, signal: AbortSignal): Promise<T | FailedAttempt>
  /** Gets the last failure of each server, or undefined for a server that has not responded. */
  explain(failures: readonly (FailedAttempt | undefined)[]): Error
}

export interface Answer<T> {
  readonly value: T
  /** Another attempt may have taken effect too. */
  readonly mayBeRepeated: boolean
}

/** The request must be safe to repeat. */
export function untilAnswered<T>(
  request: RepeatableRequest<T>,
  signal: AbortSignal | undefined,
): Promise<Answer<T>> {
  if (signal?.aborted) return Promise.reject(request.errors.aborted(signal))
  return new Promise((resolve, reject) => new Attempts(request, signal, resolve, reject).start())
}

class Attempts<T> {
  readonly #controller = new AbortController()
  readonly #failures: (FailedAttempt | undefined)[]
  readonly #deadlineMs: number
  readonly #deadlineTimer: NodeJS.Timeout
  #nextAttemptTimer: NodeJS.Timeout | undefined
  #startedCount = 0
  #inFlightCount = 0
  #mayBeApplied = false

  constructor(
    private readonly request: RepeatableRequest<T>,
    private readonly signal: AbortSignal | undefined,
    private readonly resolve: (answer: Answer<T>) => void,
    private readonly reject: (error: unknown) => void,
  ) {
    setMaxListeners(0, this.#controller.signal)
    this.#failures = Array.from({ length: request.servers })
    this.#deadlineMs = performance.now() + request.timeoutMs
    this.#deadlineTimer = setTimeout(() => this.#fail(request.explain(this.#failures)), request.timeoutMs)
    whenAborted(signal, this.#abort)
  }

  /** Starts an attempt, and schedules the next one in case this one gets no response. */
  start(): void {
    const { servers, timeoutMs } = this.request
    const { silenceMs, silentAttemptsMin } = ARBITER_LIMITS
    const server = this.#startedCount++ % servers
    const shareMs = timeoutMs / Math.max(servers, silentAttemptsMin)
    this.#startAfter(backoffMs(silenceMs, shareMs, Math.floor(this.#inFlightCount / servers)))
    this.#inFlightCount += 1
    this.request.attempt(server, this.#controller.signal).then(
      (outcome) => this.#receive(server, outcome),
      (error) => this.#fail(error),
    )
  }

  #receive(server: number, outcome: T | FailedAttempt): void {
    if (this.#controller.signal.aborted) return
    this.#inFlightCount -= 1
    if (!(outcome instanceof FailedAttempt)) {
      this.#end()
      return this.resolve({ value: outcome, mayBeRepeated: this.#mayBeApplied || this.#inFlightCount > 0 })
    }
    this.#failures[server] = outcome
    this.#mayBeApplied ||= outcome.mayBeApplied
    const { retryMinMs, retryMaxMs } = ARBITER_LIMITS
    const rounds = Math.floor(this.#startedCount / this.request.servers)
    const waitMs = Math.max(outcome.retryAfterMs, backoffMs(retryMinMs, retryMaxMs, rounds))
    const isPermanent = this.#failures.every((failure) => failure?.isTransient === false)
    const isTooLate = this.#inFlightCount === 0 && performance.now() + waitMs >= this.#deadlineMs
    if (isPermanent || isTooLate) this.#fail(this.request.explain(this.#failures))
    else this.#startAfter(waitMs)
  }

  #startAfter(waitMs: number): void {
    clearTimeout(this.#nextAttemptTimer)
    if (performance.now() + waitMs < this.#deadlineMs)
      this.#nextAttemptTimer = setTimeout(() => this.start(), Math.ceil(waitMs))
  }

  /** A caller with a shorter deadline still learns why the attempts failed. */
  readonly #abort = (): void => {
    const error = this.request.errors.aborted(this.signal as AbortSignal)
    const last = this.#failures.findLast((failure) => failure !== undefined)
    if (last !== undefined) error.message += ` after a failed attempt: ${last.detail}`
    this.#fail(error)
  }

  #fail(error: unknown): void {
    this.#end()
    this.reject(error)
  }

  #end(): void {
    clearTimeout(this.#nextAttemptTimer)
    clearTimeout(this.#deadlineTimer)
    forgetAbort(this.signal, this.#abort)
    this.#controller.abort()
  }
}

/** Implements `until` and the promise form of `once`, with timeouts, abort signals and rejection on close. */

import type { ClusterState } from '../core/model/model.js'
import { SkeinError } from '../errors.js'
import { abortSignal, integer } from '../options/checks.js'
import { synchronous } from '../options/predicate.js'
import { Reader } from '../options/reader.js'
import { forgetAbort, whenAborted } from '../options/signals.js'
import { refuseUnknownEvent } from '../options/spelling.js'
import type { ShellClock } from '../time/clock.js'
import { queueMicrotask } from '../time/unfaked.js'
import type { EventOf, ShellEventType } from './events/events.js'
import type { EventHub } from './events/hub.js'
import { EVENT_TYPES } from './events/types.js'
import { RUNTIME_LIMITS } from './limits.js'

export interface WaitOptions {
  /** Rejects with `ERR_SKEIN_TIMEOUT` after this many milliseconds. Default: no timeout. */
  readonly timeoutMs?: number | undefined
  /** Rejects with `ERR_SKEIN_ABORTED` when aborted. */
  readonly signal?: AbortSignal | undefined
}

/** Subscribes to a condition, and returns a function that unsubscribes. */
type Subscribe<T> = (resolve: (value: T) => void, reject: (error: unknown) => void) => () => void

const timeoutCheck = integer(0, RUNTIME_LIMITS.timerDelayMaxMs)

export class Waits {
  readonly #hub: EventHub
  readonly #clock: ShellClock
  readonly #state: () => ClusterState
  readonly #closeHandlers = new Set<(closed: EventOf<'closed'>) => void>()
  #closed: EventOf<'closed'> | undefined

  constructor(hub: EventHub, clock: ShellClock, state: () => ClusterState) {
    this.#hub = hub
    this.#clock = clock
    this.#state = state
    hub.on('closed', (closed) => {
      this.#closed = closed
      // Defer the rejections, so that waits for this event or the final state resolve first.
      queueMicrotask(() => {
        for (const onClosed of [...this.#closeHandlers]) onClosed(closed)
      })
    })
  }

  async until(predicate: (state: ClusterState) => unknown, options: WaitOptions): Promise<ClusterState> {
    const holds = synchronous(predicate, 'predicate')
    return this.#wait('the state that until() asks for', options, (resolve, reject) => {
      const check = (): void => {
        try {
          const state = this.#state()
          if (holds(state)) resolve(state)
        } catch (error) {
          reject(error)
        }
      }
      check()
      return this.#hub.onChange(check)
    })
  }

  async once<T extends ShellEventType>(type: T, options: WaitOptions): Promise<EventOf<T>> {
    refuseUnknownEvent(type, EVENT_TYPES)
    return this.#wait<EventOf<T>>(`the event ${type}`, options, (resolve) => {
      if (type === 'closed' && this.#closed !== undefined) resolve(this.#closed as EventOf<T>)
      this.#hub.on(type, resolve)
      return () => this.#hub.off(type, resolve)
    })
  }

  #wait<T>(what: string, options: WaitOptions, subscribe: Subscribe<T>): Promise<T> {
    const reader = new Reader(options, '', ['timeoutMs', 'signal'], new Map())
    const timeoutMs = reader.optional('timeoutMs', timeoutCheck, undefined)
    const signal = reader.optional('signal', abortSignal, undefined)
    const cleanups: (() => void)[] = []
    const waited = new Promise<T>((resolve, reject) => {
      const onAbort = () => reject(abortError(what, signal?.reason))
      if (signal?.aborted === true) return onAbort()
      cleanups.push(subscribe(resolve, reject))
      const onClosed = (closed: EventOf<'closed'>) => reject(closedError(what, closed))
      if (this.#closed !== undefined) return onClosed(this.#closed)
      this.#closeHandlers.add(onClosed)
      whenAborted(signal, onAbort)
      const timer =
        timeoutMs === undefined
          ? undefined
          : this.#clock.schedule(timeoutMs, () => reject(timeoutError(what, timeoutMs, this.#state())))
      cleanups.push(() => {
        this.#closeHandlers.delete(onClosed)
        forgetAbort(signal, onAbort)
        timer?.cancel()
      })
    })
    return waited.finally(() => {
      for (const cleanup of cleanups) cleanup()
    })
  }
}

function timeoutError(what: string, timeoutMs: number, { members, unreachable }: ClusterState): SkeinError {
  const up = members.filter(({ status }) => status === 'up').length
  return new SkeinError(
    'ERR_SKEIN_TIMEOUT',
    `${what} did not occur within ${timeoutMs} ms. The node is still running; of ${members.length} member(s) ${up} are up and ${unreachable.length} unreachable`,
    { retryable: true },
  )
}

function abortError(what: string, cause: unknown): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_ABORTED',
    `the wait for ${what} was aborted by its signal; the node is still running`,
    {
      cause,
    },
  )
}

function closedError(what: string, { reason }: EventOf<'closed'>): SkeinError {
  return new SkeinError('ERR_SKEIN_CLOSED', `this node has ended (${reason}) before ${what} occurred`)
}

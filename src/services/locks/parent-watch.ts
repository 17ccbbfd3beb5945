/** The option `parent` of locks and elections, which follow a handler for longer than one call. */

import { forgetAbort, whenAborted } from '../../base/options/signals.js'
import type { ShellClock } from '../../base/time/clock.js'
import { MESSAGING_LIMITS } from '../../messaging/limits.js'
import { timeLeftOf } from '../../messaging/requests/parent.js'
import type { ParentContext } from '../../messaging/types.js'

export interface ParentEnd {
  readonly code: 'ERR_SKEIN_TIMEOUT' | 'ERR_SKEIN_ABORTED'
  readonly why: string
}

const EXPIRED: ParentEnd = { code: 'ERR_SKEIN_TIMEOUT', why: 'the deadline of its parent has passed' }
const CANCELED: ParentEnd = { code: 'ERR_SKEIN_ABORTED', why: 'its parent was canceled' }

/** Returns why the parent has ended, or undefined while its caller waits. */
export function endOf(parent: ParentContext | undefined): ParentEnd | undefined {
  if (parent === undefined) return undefined
  if (timeLeftOf(parent) <= 0) return EXPIRED
  return parent.signal.aborted ? CANCELED : undefined
}

/** Calls `onEnd` once, when a parent that has not ended yet does so. Returns a function that stops watching. */
export function watchParent(
  parent: ParentContext,
  clock: ShellClock,
  onEnd: (end: ParentEnd) => void,
): () => void {
  const end = (): void => {
    stop()
    onEnd(endOf(parent) ?? EXPIRED)
  }
  // The signal of a handler that has returned no longer aborts at the deadline.
  const leftMs = timeLeftOf(parent)
  const timer = leftMs <= MESSAGING_LIMITS.timeoutMsMax ? clock.schedule(leftMs, end) : undefined
  const { signal } = parent
  const stop = (): void => {
    timer?.cancel()
    forgetAbort(signal, end)
  }
  whenAborted(signal, end)
  return stop
}

/** Waits on an injected clock, and the delay before a retry. */

import type { ShellClock } from './clock.js'

type Timers = Pick<ShellClock, 'schedule'>

export function sleep(clock: Timers, ms: number): Promise<void> {
  return new Promise((resolve) => void clock.schedule(ms, resolve))
}

/** Settles like `task`, or resolves with undefined after `ms`. To reject instead, use `withTimeout`. */
export async function waitAtMost<T>(task: PromiseLike<T>, clock: Timers, ms: number): Promise<T | undefined> {
  let timer: { cancel(): void } | undefined
  const late = new Promise<undefined>((resolve) => {
    timer = clock.schedule(ms, () => resolve(undefined))
  })
  try {
    return await Promise.race([task, late])
  } finally {
    timer?.cancel()
  }
}

/** Like `waitAtMost`, but waits for another `ms` each time that `mustWait` holds. */
export async function waitWhile<T>(
  task: Promise<T>,
  clock: Timers,
  ms: number,
  mustWait: () => boolean,
): Promise<T | undefined> {
  const ended = task.then((result) => ({ result }))
  for (;;) {
    const outcome = await waitAtMost(ended, clock, ms)
    if (outcome || !mustWait()) return outcome?.result
  }
}

/** `firstMs`, doubled for each earlier retry, up to `maxMs`. */
export function backoffMs(firstMs: number, maxMs: number, retries: number): number {
  // The bound keeps the factor finite: zero times infinity is not a number.
  return Math.min(maxMs, firstMs * 2 ** Math.min(retries, 32))
}

// Applies a timeout to a promise, using an injected clock.

import type { ShellClock } from './clock.js'

/** Rejects with `error()` if `task` takes longer than `ms`. The task is not cancelled. */
export async function withTimeout<T>(
  task: Promise<T>,
  clock: ShellClock,
  ms: number,
  error: () => Error,
): Promise<T> {
  let timer: { cancel(): void } | undefined
  const late = new Promise<never>((_resolve, reject) => {
    timer = clock.schedule(ms, () => reject(error()))
  })
  return Promise.race([task, late]).finally(() => timer?.cancel())
}

/** Waits for a condition in real time. */
import { setTimeout as sleep } from 'node:timers/promises'

/** Only catches a hang, so it allows for a heavily loaded machine. */
export const WAIT_MS = 60_000

interface WaitOptions {
  /** Describes the condition, or the state at the timeout. Default: the source of `holds`. */
  readonly what?: string | (() => string)
  readonly timeoutMs?: number
  readonly intervalMs?: number
}

export async function waitFor(
  holds: () => boolean | Promise<boolean>,
  { what = String(holds), timeoutMs = WAIT_MS, intervalMs = 5 }: WaitOptions = {},
): Promise<void> {
  const untilMs = performance.now() + timeoutMs
  while (!(await holds())) {
    if (performance.now() > untilMs)
      throw new Error(`not within ${timeoutMs} ms: ${typeof what === 'string' ? what : what()}`)
    await sleep(intervalMs)
  }
}

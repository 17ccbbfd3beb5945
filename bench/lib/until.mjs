// Polling for benchmarks that wait on other processes.
import { setTimeout as sleep } from 'node:timers/promises'

const TIMEOUT_MS = 120_000
const POLL_MS = 20

/** Waits until `condition` returns true. `what` names it in the timeout error. */
export async function until(condition, what = String(condition)) {
  for (const endMs = performance.now() + TIMEOUT_MS; !(await condition()); await sleep(POLL_MS))
    if (performance.now() > endMs)
      throw new Error(`Timed out after ${TIMEOUT_MS / 1000} s waiting for ${what}`)
}

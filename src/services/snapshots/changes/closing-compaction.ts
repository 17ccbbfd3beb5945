/**
 * Leaves the `dataDir` in a form that earlier releases can open (P5). No data depends on its success.
 * Rule numbers refer to docs/internals/rules.md.
 */
import type { ServiceRuntime } from '../../../cluster/service-runtime.js'
import { SNAPSHOT_LIMITS } from '../limits.js'
import type { LoggedBackend } from './logged-backend.js'

/** The rest of a shutdown's time is for the compactions that have begun. */
const DEADLINE_SHARE = 0.9

/** Returns the function to call once the node has closed. It never rejects. */
export function closingCompaction(
  { clock, shutdown, logger }: Pick<ServiceRuntime, 'clock' | 'shutdown' | 'logger'>,
  disk: Pick<LoggedBackend, 'compactAll'>,
  dataDir: string,
): () => Promise<void> {
  let deadlineMs: number | undefined
  shutdown.add('stopTakingWork', (_signal, timeoutMs) => {
    deadlineMs = clock.nowMs() + DEADLINE_SHARE * timeoutMs
  })
  return async () => {
    const { closingMs, abruptClosingMs } = SNAPSHOT_LIMITS
    const limitMs =
      deadlineMs === undefined ? abruptClosingMs : Math.min(closingMs, deadlineMs - clock.nowMs())
    const text = `${dataDir} was not fully compacted. Nothing is lost, but run "skein compact" on it before you start a release before 0.4.0`
    try {
      if (!(await disk.compactAll(limitMs))) logger.warn({}, text)
    } catch (err) {
      logger.warn({ err }, text)
    }
  }
}

/** The dates and uids of a test cluster without a `startDateMs`. */
import { type NodeSources, systemSources } from '../../cluster/lifecycle/sources.js'
import { TEST_LIMITS } from './options.js'

/** Fake timers replace `performance.now` and `process.hrtime`, but not this clock. */
const uptimeMs = (): number => process.uptime() * 1000

/**
 * Alarms follow virtual time. Uids and fencing tokens follow `Date.now()`, and continue at real speed if fake
 * timers stop or rewind it: a new lock table waits for the date to pass its predecessor's tokens.
 */
export function hostSources(virtualMs: () => number): NodeSources {
  const createdAtMs = Date.now()
  let offsetMs: number = TEST_LIMITS.dateMinMs
  const dateMs = (): number => {
    offsetMs = Math.max(offsetMs, Date.now() - uptimeMs())
    return Math.floor(offsetMs + uptimeMs())
  }
  return {
    ...systemSources,
    dateMs,
    alarmDateMs: () => createdAtMs + virtualMs(),
    nextUid: (cluster, { above, aheadMs = 0 } = {}) =>
      systemSources.nextUid(cluster, { above, aheadMs: aheadMs + dateMs() - Date.now() }),
  }
}

/** Detects CPU contention from other programs, which distorts live timings. */

const SPIN_MS = 200
/** On an idle machine, a busy loop gets at least this share of a core. */
const QUIET_SHARE = 0.85

/** Measures the share of a core available to this process. Takes 0.2 s. */
export function coreShare(): number {
  const before = process.cpuUsage()
  const startedMs = performance.now()
  while (performance.now() < startedMs + SPIN_MS) {
    // Spin to measure how much CPU time the scheduler grants.
  }
  const { user, system } = process.cpuUsage(before)
  return Math.min(1, (user + system) / 1000 / (performance.now() - startedMs))
}

/** Returns the result parameter that marks an overloaded machine, or an empty object. */
export function loadFlag(share: number): Readonly<Record<string, string>> {
  if (share >= QUIET_SHARE) return {}
  return { machine: `overloaded: a program gets ${Math.round(100 * share)} % of a core` }
}

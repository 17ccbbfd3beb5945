/**
 * The live engine (C in `docs/lab/accuracy.md`): injects real faults into live processes. Runs one
 * cluster at a time to avoid CPU contention.
 */
import { mix } from '../../../base/hash.js'
import { createRandom } from '../../../base/time/random.js'
import type { Engine } from '../result.js'
import { FULL_RUNS, QUICK_RUNS } from './runs.js'

const SPIN_MS = 200
/** On an idle machine, a busy loop gets at least this share of a core. */
const QUIET_SHARE = 0.85

export const liveEngine: Engine = async ({ quick, seed, scenarios, detectors }, reporter) => {
  if (detectors !== undefined && !detectors.includes('skein')) return
  const runs = (quick ? QUICK_RUNS : FULL_RUNS).filter(({ row: { scenario } }) =>
    scenarios === undefined ? true : scenarios.includes(scenario),
  )
  for (const [i, run] of runs.entries()) {
    const onProgress = (share: number): void =>
      reporter.progress((i + share) / runs.length, `${run.row.scenario}: ${run.doing}`)
    onProgress(0)
    const shareBefore = coreShare()
    const results = await run.measure(createRandom(mix(seed ^ mix(i))), onProgress)
    const flag = loadFlag(Math.min(shareBefore, coreShare()))
    for (const result of results)
      reporter.result({ ...result, parameters: { ...result.parameters, ...flag } })
  }
  reporter.progress(1, 'live processes')
}

/** Measures the share of a core available to this process, to detect other programs. Takes 0.2 s. */
function coreShare(): number {
  const before = process.cpuUsage()
  const startedMs = performance.now()
  while (performance.now() < startedMs + SPIN_MS) {
    // Spin to measure how much CPU time the scheduler grants.
  }
  const { user, system } = process.cpuUsage(before)
  return Math.min(1, (user + system) / 1000 / (performance.now() - startedMs))
}

/** Returns the result parameter that marks an overloaded machine, or an empty object. */
function loadFlag(share: number): Readonly<Record<string, string>> {
  if (share >= QUIET_SHARE) return {}
  return { machine: `overloaded: a program gets ${Math.round(100 * share)} % of a core` }
}

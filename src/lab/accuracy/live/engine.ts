/** Engine C: injects real faults into live processes. Runs one cluster at a time to avoid CPU contention. */
import { mix } from '../../../core/model/hash.js'
import { createRandom } from '../../../time/random.js'
import type { Engine } from '../result.js'
import { coreShare, loadFlag } from './machine-load.js'
import { FULL_RUNS, QUICK_RUNS } from './runs.js'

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

/** Load scenarios that starve the nodes of CPU. No member should become unreachable. */

import { withCpuHogs } from '../live/cpu-hogs.js'
import { CpuQuota } from '../live/cpu-quota.js'
import { allUp, type LoadTest } from './load-test.js'
import type { ViewResult } from './result.js'
import type { Of } from './scenarios.js'

/** How long the idle CPU use is measured before a quota applies. */
export const NEED_MS = 10_000

/** Runs busy processes next to the nodes. Convergence is timed from their end. */
export function hogs(test: LoadTest, { count, forMs }: Of<'hogs'>): Promise<ViewResult> {
  const { cluster } = test
  return test.measure(async () => {
    await cluster.expect(() => allUp(cluster.uids))
    await withCpuHogs(count, forMs, () => test.endure('starved', [], forMs))
    return { atMs: cluster.time.nowMs() }
  })
}

/** Limits the total CPU time of the nodes. Convergence is timed from the end of the quota. */
export function quota(test: LoadTest, { share, forMs }: Of<'quota'>): Promise<ViewResult> {
  const { cluster } = test
  return test.measure(async () => {
    await test.sleep(NEED_MS)
    const costs = (await cluster.collect()).map(({ collected }) => collected.costs)
    const cores = costs.reduce((sum, { cpuMs, elapsedMs }) => sum + cpuMs / elapsedMs, 0)
    await cluster.begin()
    await cluster.expect(() => allUp(cluster.uids))
    const limited = new CpuQuota(
      cluster.hosts.map(({ process }) => process.pid!),
      share * cores,
    )
    try {
      await test.endure('starved', [], forMs)
    } finally {
      limited.close()
    }
    const [needed, given] = [cores, share * cores].map((part) => `${(100 * part).toFixed(1)} %`)
    return { atMs: cluster.time.nowMs(), remark: `the nodes had ${given} of a core, and needed ${needed}` }
  })
}
